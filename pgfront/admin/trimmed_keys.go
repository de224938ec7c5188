package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// checkExpiringKeys returns an error if a statement gives the option expiring_keys to a stream on which it has no effect.
// A table can get its key later, and keeps the option when it loses the key. Its printed definition has to run either way.
func checkExpiringKeys(given state.Switch, schema *state.Schema) error {
	if _, versioned := schema.VersionIndex(); given != state.On || versioned || schema.IsTable() || (schema != nil && len(schema.Keys) > 0) {
		return nil
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "option \"expiring_keys\" needs a shared stream with a key").
		WithDetail("Other streams have neither versions nor unique keys.").WithHint("Leave the option out.")
}

// warnRetainedKeys tells the owner of a shared stream what the options that a statement has set mean for its keys.
func warnRetainedKeys(ctx context.Context, s Session, d state.Desc, set state.Options) {
	switch {
	case d.CutsHistories() && exposesKeys(set):
		warning := errTrimmedKeys(d)
		warning.Detail += " " + s.Cluster().Health.Expiries.Of(ctx, d).Consequence()
		s.Hazards().Warn(hazard.ForgottenKeys, warning)
	case d.Schema.HasUniqueKey() && d.ExpiringKeys != state.On && hasLimit(set.Retention): // the usual way to bound retries
		s.Notice("NOTICE", errKeysForgotten(pgerrcode.SuccessfulCompletion, d.Name))
	}
}

func hasLimit(r state.Retention) bool { return r.Age > 0 || r.Bytes > 0 }

// exposesKeys reports whether a change of options may be what makes a stream cut the histories of its keys.
func exposesKeys(change state.Options) bool {
	return hasLimit(change.Retention) || change.ExpiringKeys == state.Off
}

// WarnTrimmedKeys warns that a shared stream with a key forgets the versions of the entries that it loses.
func WarnTrimmedKeys(s Session, d state.Desc) {
	if warning := errTrimmedKeys(d); warning != nil {
		s.Hazards().Warn(hazard.ForgottenKeys, warning)
	}
}

// errTrimmedKeys returns nil unless the stream has versions, and its owner has not accepted their loss.
func errTrimmedKeys(d state.Desc) *pgerror.Error {
	switch _, versioned := d.Schema.VersionIndex(); {
	case d.ExpiringKeys == state.On:
	case d.Schema.IsUnique(), !versioned && d.Schema.HasFurtherKeys():
		return errKeysForgotten(pgerrcode.Warning, d.Name).
			WithHint("Keep entries for longer than clients retry, and confirm that with the option expiring_keys = true.")
	case versioned:
		return pgerror.Newf(pgerrcode.Warning,
			"trimming stream \"%s\" cuts the histories of its keys", d.Name).
			WithDetail("A key loses its first entries. One that has lost all starts again at version 1, " +
				"and ON CONFLICT no longer skips it.").
			WithHint("If programs compute state from a key's entries, keep them all: set no retention, and do not trim. " +
				"Otherwise give the stream the option expiring_keys = true.")
	}
	return nil
}

func errKeysForgotten(code, stream string) *pgerror.Error {
	return pgerror.Newf(code, "a key of stream \"%s\" is unique only while its entry is kept", stream).
		WithDetail("Once the entry is trimmed, a row with the same key is appended again.").
		WithHint("Keep entries for longer than clients retry.")
}
