package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// A key whose entries have all been trimmed starts again at version 1. So a stream with several versions per key can
// be trimmed, or get a new retention, only if it has the option expiring_keys. A stream from a release before this
// rule keeps its existing retention.

// checkExpiringKeys returns an error if a statement gives the option expiring_keys to a stream on which it has no
// effect. A table always accepts the option, because it can gain or lose its key later, and its printed definition
// must run either way.
func checkExpiringKeys(given state.Switch, schema *state.Schema) error {
	if _, versioned := schema.VersionIndex(); given != state.On || versioned || schema.IsTable() || (schema != nil && len(schema.Keys) > 0) {
		return nil
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "option \"expiring_keys\" needs a shared stream with a key").
		WithDetail("Other streams have neither versions nor unique keys.").WithHint("Leave the option out.")
}

// checkNewHistories returns an error if a request would create a stream whose retention could delete old versions of
// its keys.
func checkNewHistories(ctx context.Context, s Session, req state.CreateRequest) error {
	refusal := checkHistories(state.Desc{Name: req.Name, Schema: req.Schema}, req.Options)
	if refusal == nil {
		return nil
	}
	_, _, err := s.Cluster().Catalog.Names.Stream(ctx, req.Name)
	if _, exists := s.Snapshot().Stream(req.Name); exists || err != nil {
		return err
	}
	return refusal
}

// checkHistories returns an error if a change of options would let a retention delete old versions of the stream's
// keys.
func checkHistories(d state.Desc, change state.Options) error {
	next, limits := d, change.Retention
	next.Retention = state.Retention{Age: cmp.Or(limits.Age, d.Retention.Age), Bytes: cmp.Or(limits.Bytes, d.Retention.Bytes)}
	next.ExpiringKeys = cmp.Or(change.ExpiringKeys, d.ExpiringKeys)
	if !next.CutsHistories() {
		return nil
	}
	refusal := errVersionsReissued(pgerrcode.InvalidParameterValue, "a retention", d.Name)
	switch {
	case limits.Age > 0 && limits.Age != d.Retention.Age, limits.Bytes > 0 && limits.Bytes != d.Retention.Bytes:
		return refusal.WithHint("If no program needs the whole history of a key, also give the option expiring_keys = true.")
	case d.ExpiringKeys == state.On:
		return refusal.WithHint("Reset retention and retention_bytes first.")
	}
	return nil
}

func errVersionsReissued(code, what, stream string) *pgerror.Error {
	return pgerror.Newf(code, "%s of stream \"%s\" needs the option expiring_keys", what, stream).
		WithDetail("Its keys have versions. A key that has lost all its entries starts again at version 1, " +
			"and ON CONFLICT no longer skips its rows.")
}

// cutRestored removes the option restored from an ALTER STREAM … SET, and returns its value. A restore or a recovery
// uses the option to give a stream its previous retention back, which checkHistories might otherwise refuse.
func cutRestored(stmt *sql.AlterStream) (rest sql.AlterAction, restored bool, err error) {
	set, _ := stmt.Action.(sql.SetOptions)
	i := slices.IndexFunc(set.Options, func(o sql.Option) bool { return o.Name == "restored" })
	if i < 0 {
		return stmt.Action, false, nil
	}
	restored, err = flagOption(stmt, set.Options[i])
	return sql.SetOptions{Options: slices.Concat(set.Options[:i], set.Options[i+1:])}, restored, err
}

// noticeUniqueKeys tells the owner of a stream with a unique key what a new limit means for that key.
func noticeUniqueKeys(s Session, d state.Desc, set state.Options) {
	if d.Schema.HasUniqueKey() && d.ExpiringKeys != state.On && hasLimit(set.Retention) {
		s.Notice("NOTICE", pgerror.Newf(pgerrcode.SuccessfulCompletion, "a key of stream \"%s\" is unique only while its entry is kept", d.Name).
			WithDetail("Once the entry is trimmed, a row with the same key is appended again.").
			WithHint("Keep entries for longer than clients retry."))
	}
}

func hasLimit(r state.Retention) bool { return r.Age > 0 || r.Bytes > 0 }
