package admin

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// warnRetainedKeys tells the owner of a shared stream what the limits that a statement has set mean for its keys.
func warnRetainedKeys(s Session, d state.Desc, set state.Retention) {
	switch {
	case set.Age <= 0 && set.Bytes <= 0:
	case d.Schema.IsUnique(): // that is the usual way to bound the time for retries
		s.Notice("NOTICE", errKeysForgotten(pgerrcode.SuccessfulCompletion, d.Name))
	default:
		WarnTrimmedKeys(s, d)
	}
}

// WarnTrimmedKeys warns that a shared stream with a key forgets the versions of the entries that it loses.
func WarnTrimmedKeys(s Session, d state.Desc) {
	if warning := errTrimmedKeys(d); warning != nil {
		s.Hazards().Warn(hazard.ForgottenKeys, warning)
	}
}

// errTrimmedKeys returns nil unless the stream has versions.
func errTrimmedKeys(d state.Desc) *pgerror.Error {
	switch _, versioned := d.Schema.VersionIndex(); {
	case d.Schema.IsUnique():
		return errKeysForgotten(pgerrcode.Warning, d.Name)
	case versioned:
		return pgerror.Newf(pgerrcode.Warning,
			"trimming stream \"%s\" cuts the histories of its keys", d.Name).
			WithDetail("A key loses its first entries. One that has lost all starts again at version 1, " +
				"and ON CONFLICT no longer skips it.").
			WithHint("If programs compute state from a key's entries, keep them all: set no retention, and do not trim.")
	}
	return nil
}

func errKeysForgotten(code, stream string) *pgerror.Error {
	return pgerror.Newf(code, "a key of stream \"%s\" is unique only while its entry is kept", stream).
		WithDetail("Once the entry is trimmed, a row with the same key is appended again.").
		WithHint("Keep entries for longer than clients retry.")
}
