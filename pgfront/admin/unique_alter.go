package admin

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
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
	if err := e.tightening.allow(errKeyNeedsEmpty(e.stream)); err != nil {
		return err
	}
	added := e.schema.FurtherKey(len(e.schema.Keys))
	added.NotValid, e.tightening.keys = true, append(e.tightening.keys, added.Number)
	for _, position := range e.schema.PrimaryColumns() {
		if err := e.setNotNull(position-1, true); err != nil {
			return err
		}
	}
	return nil
}

func errKeyNeedsEmpty(table string) *pgerror.Error {
	return pgerror.Unsupported("adding a unique key to a table that has had rows").
		WithDetail("Table \"%s\" has not got the key, and does not refuse its duplicates.", table).
		WithHint("Create another table with the key, and fill it with INSERT … SELECT. Of a dump, load the whole schema before the data.")
}

// changeKey is DROP CONSTRAINT or VALIDATE CONSTRAINT.
func (e *columnsEdit) changeKey(k state.FurtherKey, verb sql.ColumnVerb) {
	if verb == sql.DropCheck {
		k.Dropped = true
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
	if k, isKey := d.Schema.KeyNamed(index); isKey && k.Constraint != state.NotUnique {
		return pgerror.Newf(pgerrcode.DependentObjectsStillExist, "cannot drop index %s because constraint %[1]s on table %s requires it", index, d.Name).
			WithHint("Use %s.", dropKeyText(d.Name, k))
	}
	return nil
}

func dropUniqueIndex(ctx context.Context, s Session, d state.Desc, number int) error {
	return changeSame(ctx, s, d, func(schema *state.Schema) error {
		schema.FurtherKey(number).Dropped = true
		return nil
	})
}
