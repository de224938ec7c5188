package admin

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// createUniqueIndex is ADD UNIQUE in other words.
func createUniqueIndex(ctx context.Context, s Session, stmt *sql.CreateIndex, d state.Desc) error {
	if k, isKey := d.Schema.KeyNamed(stmt.Name); isKey && !k.NotValid {
		return skipIf(s, stmt.IfNotExists, errRelationExists(stmt.Name)) // without an entry in the catalog at each start of a program
	}
	if !d.Schema.IsTable() {
		return errKeyOfStream("CREATE UNIQUE INDEX")
	}
	add := sql.ColumnAction{Verb: sql.AddKey, Key: *stmt.Unique, ColumnDef: sql.ColumnDef{IfNotExists: stmt.IfNotExists}}
	return redefineColumns(ctx, s, d.Name, []sql.ColumnAction{add})
}

func errKeyOfStream(what string) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported, "%s is not supported for streams", what).
		WithHint("Use CREATE TABLE, or declare one column UNIQUE in CREATE STREAM … WITH (writers = 'any').")
}

func (e *columnsEdit) addKey(a sql.ColumnAction) error {
	name := a.Key.Name
	existing, isKey := e.schema.KeyNamed(name)
	switch exists := isKey || (name != "" && isOtherRelation(e.session, e.stream, name)); {
	case !e.schema.Table:
		return errKeyOfStream("adding UNIQUE or PRIMARY KEY")
	case exists && !a.IfNotExists:
		return errRelationExists(name)
	case exists:
		e.notices = append(e.notices, pgerror.Newf(pgerrcode.DuplicateTable, "relation \"%s\" already exists, skipping", name))
		if isKey && existing.NotValid { // its own statement is still running, or was interrupted
			e.tightening.awaited = append(e.tightening.awaited, existing.Number)
		}
		return nil
	}
	if err := declareKey(e.session, e.stream, e.schema, a.Key); err != nil {
		return err
	}
	if added := e.schema.FurtherKey(len(e.schema.Keys)); !hasTwin(added, e.droppedKeys) && !hasTwin(added, e.schema.FurtherKeys()) {
		if err := e.tightening.allow(errKeyNeedsEmpty(e.stream)); err != nil {
			return err
		}
		added.NotValid, e.tightening.keys = true, append(e.tightening.keys, added.Number)
	}
	for _, position := range e.schema.PrimaryColumns() {
		if err := e.setNotNull(position-1, true); err != nil {
			return err
		}
	}
	return nil
}

// hasTwin reports whether another valid key has the columns of k. The rows then satisfy k, and its index exists.
func hasTwin(k state.FurtherKey, among []state.FurtherKey) bool {
	return slices.ContainsFunc(among, func(o state.FurtherKey) bool {
		return o.Number != k.Number && !o.NotValid && slices.Equal(o.Columns, k.Columns)
	})
}

func errKeyNeedsEmpty(table string) *pgerror.Error {
	return pgerror.Unsupported("adding a unique key to a table that has had rows").
		WithDetail("Table \"%s\" has only the keys that it had before.", table).
		WithHint("Create another table with the key, fill it with INSERT … SELECT, and move any counter past the rows with setval(). " +
			sql.HintImport)
}

// errKeyLost returns a warning if the statement drops a key that cannot be added again, and otherwise nil.
func (e *columnsEdit) errKeyLost() *pgerror.Error {
	for _, k := range e.droppedKeys {
		if !e.tightening.isEmpty && !hasTwin(k, e.schema.FurtherKeys()) {
			return pgerror.Newf(pgerrcode.Warning, "table \"%s\" loses the unique key \"%s\" for good", e.stream, k.Name).
				WithDetail("A key cannot be added to a table that has had rows.").
				WithHint("To replace a key by one on the same columns, add the new one first, or in the same statement.")
		}
	}
	return nil
}

// changeKey is DROP CONSTRAINT or VALIDATE CONSTRAINT.
func (e *columnsEdit) changeKey(k state.FurtherKey, verb sql.ColumnVerb) {
	if verb == sql.DropCheck {
		k.Dropped, e.droppedKeys = true, append(e.droppedKeys, k)
	} else if k.NotValid {
		e.tightening.awaited = append(e.tightening.awaited, k.Number)
	}
}

// mustBeInNoKey refuses to drop a column of a further key. PostgreSQL would drop the key too, but here it could never be
// added again.
func (e *columnsEdit) mustBeInNoKey(column int) error {
	for _, k := range e.schema.FurtherKeys() {
		if slices.Contains(k.Columns, column+1) {
			return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot drop column \"%s\", a part of the unique key \"%s\"",
				e.schema.Columns[column].Name, k.Name).WithHint("Drop the key first: %s.", dropKeyText(e.stream, k))
		}
	}
	return nil
}

func dropKeyText(table string, k state.FurtherKey) string {
	if k.Constraint == state.NotUnique {
		return "DROP INDEX " + quote.Name(k.Name)
	}
	return "ALTER TABLE " + quote.Name(table) + " DROP CONSTRAINT " + quote.Name(k.Name)
}

// mustBeNoConstraint returns an error if an index of d belongs to a constraint.
func mustBeNoConstraint(d state.Desc, index string) error {
	if k, isKey := d.ListedSchema().KeyNamed(index); isKey && k.Constraint != state.NotUnique {
		return pgerror.Newf(pgerrcode.DependentObjectsStillExist, "cannot drop index %s because constraint %[1]s on table %s requires it", index, d.Name).
			WithHint("Use %s.", dropKeyText(d.Name, d.Schema.FurtherKey(k.Number)))
	}
	return nil
}

func dropUniqueIndex(ctx context.Context, s Session, d state.Desc, number int) error {
	drop := sql.ColumnAction{Verb: sql.DropCheck, Key: sql.UniqueKey{Index: true}}
	drop.Name = d.Schema.FurtherKey(number).Name
	return redefineColumns(ctx, s, d.Name, []sql.ColumnAction{drop})
}
