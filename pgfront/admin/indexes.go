package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// CreateIndex runs CREATE INDEX. It returns once the catalog has the index, which the members then build.
func CreateIndex(ctx context.Context, s Session, stmt *sql.CreateIndex) error {
	if restatesIndex(s, stmt) {
		warnUnconfirmed(s)
		return nil
	}
	d, err := s.FindStream(ctx, stmt, stmt.Stream, 0)
	if err != nil {
		return err
	}
	if err := s.MustOwn(d); err != nil {
		return err
	}
	if stmt.Unique != nil {
		return createUniqueIndex(ctx, s, stmt, d)
	}
	if err := checkStoredFunctions(ctx, s, append(slices.Clip(stmt.Values), stmt.Where)...); err != nil {
		return err
	}
	parts, err := s.Cluster().Indexes.Define(ctx, s.Planner(), stmt, d)
	if err != nil {
		return sql.Located(stmt, err)
	}
	taken := func(name string) bool { return isRelation(s, name) }
	var columns []string
	for _, value := range stmt.Values {
		columns = append(columns, syntax.ColumnName(value))
	}
	for {
		name := stmt.Name
		if name == "" {
			name = state.FreeName(pgcatalog.IndexName(d.Name, columns...), taken)
		} else if taken(name) {
			return skipIf(s, stmt.IfNotExists, errRelationExists(name))
		}
		for i := range parts {
			parts[i].Name = name
		}
		if parts.HasLabels() {
			if err := s.Cluster().Catalog.Versions.RequiresLabels(ctx); err != nil {
				return err
			}
		}
		// The catalog checks this too, but its entry must stay small.
		if err := slices.Concat(d.Indexes, parts).Check(); err != nil {
			return engine.Named(err, d.Name)
		}
		created := &state.IndexCreated{ID: d.ID, Named: d.Name, Index: parts[0], More: parts[1:]}
		err := s.Statements().ChangeIndexes(ctx, d.Name, created)
		if engine.KindOf(err) != engine.KindExists { // otherwise another statement has just taken the name
			return err
		}
	}
}

// skipIf returns err. If the parameter skips is true, as it is for IF EXISTS and IF NOT EXISTS, skipIf sends err as a
// notice instead.
func skipIf(s Session, skips bool, err *pgerror.Error) error {
	if !skips {
		return err
	}
	if err.Code == pgerrcode.UndefinedObject {
		err.Code = pgerrcode.SuccessfulCompletion
	}
	err.Message += ", skipping"
	s.Notice("NOTICE", err)
	return nil
}

// DropIndex runs DROP INDEX. It checks all names before it drops the first index.
func DropIndex(ctx context.Context, s Session, stmt *sql.DropIndex) error {
	now, err := refresh(ctx, s)
	if err != nil {
		return err
	}
	var names []string
	for _, qualified := range stmt.Indexes {
		name, err := s.StreamName(stmt, qualified)
		switch d, ok := now.StreamOfIndex(name); {
		case isNoStream(err):
			err = skipIf(s, stmt.IfExists, errUndefinedIndex(name))
		case err != nil, slices.Contains(names, name):
		case ok && s.Sees(&d):
			names, err = append(names, name), cmp.Or(s.MustOwn(d), mustBeNoConstraint(d, name))
		default:
			err = errNoIndex(s, name, stmt.IfExists)
		}
		if err != nil {
			return err
		}
	}
	if err := checkKeyDrops(ctx, s, now, names, stmt.Cascade); err != nil {
		return err
	}
	for _, name := range names {
		d, _ := now.StreamOfIndex(name)
		if drop, isKey := maybeDropKey(d, name, stmt.Cascade); isKey {
			err = redefineColumns(ctx, s, d.Name, []sql.ColumnAction{drop})
		} else {
			err = s.Statements().ChangeIndexes(ctx, d.Name, &state.IndexDropped{ID: d.ID, Name: name})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkKeyDrops returns the error that dropping the indexes one after the other would run into, without dropping any.
func checkKeyDrops(ctx context.Context, s Session, now *state.Snapshot, indexes []string, cascade bool) error {
	drops := make(map[string][]sql.ColumnAction) // by table
	for _, name := range indexes {
		d, _ := now.StreamOfIndex(name)
		if drop, isKey := maybeDropKey(d, name, cascade); isKey {
			drops[d.Name] = append(drops[d.Name], drop)
		}
	}
	for _, table := range slices.Sorted(maps.Keys(drops)) {
		d, _ := now.Stream(table)
		e := columnsEdit{session: s, stream: table}
		_, err := state.Redefined(d, func(schema *state.Schema) error { return e.applyAll(ctx, schema, drops[table]) })
		if err != nil {
			return explainColumns(table, err)
		}
	}
	return nil
}

func errNoIndex(s Session, name string, ifExists bool) error {
	switch r := findVisibleRelation(s, name); r.kind {
	case streamRelation:
		return pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not an index", name).WithHint("Use DROP STREAM to remove a stream.")
	case builtInIndex:
		return pgerror.Newf(pgerrcode.DependentObjectsStillExist, "cannot drop index %s because stream %s requires it", name, r.stream.Name).
			WithHint("Only the indexes of CREATE INDEX can be dropped.")
	}
	return skipIf(s, ifExists, errUndefinedIndex(name))
}

func errUndefinedIndex(name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.UndefinedObject, "index \"%s\" does not exist", name)
}

// AlterIndex runs ALTER INDEX with storage options. It only checks the name and the owner, and changes nothing. For
// RENAME TO, see RenameRelation.
func AlterIndex(ctx context.Context, s Session, stmt *sql.AlterIndex) error {
	name, err := s.StreamName(stmt, stmt.Index)
	if err != nil {
		return skipMissingRelation(s, stmt.IfExists, stmt.Index.Name, err)
	}
	if _, err := refresh(ctx, s); err != nil {
		return err
	}
	r := findVisibleRelation(s, name)
	if r.kind != createdIndex && r.kind != builtInIndex {
		return skipIf(s, stmt.IfExists, pgerror.Newf(pgerrcode.UndefinedTable, "index \"%s\" does not exist", name))
	}
	return s.MustOwn(r.stream)
}
