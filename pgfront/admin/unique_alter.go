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

// createUniqueIndex runs CREATE UNIQUE INDEX, which is equivalent to ADD UNIQUE.
func createUniqueIndex(ctx context.Context, s Session, stmt *sql.CreateIndex, d state.Desc) error {
	if k, isKey := d.Schema.KeyNamed(stmt.Name); isKey && !k.NotValid {
		// Return early, so that a program's startup does not add a catalog entry each time.
		return skipIf(s, stmt.IfNotExists, errRelationExists(stmt.Name))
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
	case isKey && existing.NotValid && !a.IfNotExists:
		return errRelationExists(name).WithDetail("That key is not valid: the statement that has added it was interrupted.").
			WithHint("To finish it, run %s.", validateKeyText(e.stream, existing))
	case exists && !a.IfNotExists:
		return errRelationExists(name)
	case exists:
		e.notices = append(e.notices, pgerror.Newf(pgerrcode.DuplicateTable, "relation \"%s\" already exists, skipping", name))
		if isKey {
			return e.validateKey(existing)
		}
		return nil
	case name == "" && e.countEqualKeys(a.Key) >= equalKeysMax:
		e.notices = append(e.notices, pgerror.Newf(pgerrcode.DuplicateObject,
			"relation \"%s\" already has %d equal unique keys, skipping", e.stream, equalKeysMax))
		return nil
	}
	if err := declareKey(e.session, e.stream, e.schema, a.Key); err != nil {
		return err
	}
	return e.validateKey(e.schema.FurtherKey(len(e.schema.Keys)))
}

// equalKeysMax limits how many identical keys a table can get from statements that give no name. Sequelize adds its
// keys again each time a program starts, and PostgreSQL keeps all the copies. A limit of one would be wrong: a
// migration that adds a key and then drops the old one would silently leave none.
const equalKeysMax = 2

// countEqualKeys counts the valid keys that equal the stated key in everything but the name.
func (e *columnsEdit) countEqualKeys(def sql.UniqueKey) (count int) {
	kind, _ := kindAndName(e.stream, def)
	for _, k := range e.schema.ValidKeys() {
		if k.Constraint == kind && slices.Equal(k.ColumnNames(), def.Columns) && slices.Equal(k.Orders, def.Orders) && !def.NullsEqual {
			count++
		}
	}
	return count
}

// validateKey marks a key as valid. The statement then checks the existing rows, unless commit.Unproven finds that
// unnecessary.
func (e *columnsEdit) validateKey(k state.FurtherKey) error {
	k.NotValid, k.Building = false, false
	for i := 0; k.Constraint == state.PrimaryKey && i < len(k.Columns); i++ {
		if err := e.setNotNull(k.Columns[i] - 1); err != nil {
			return err
		}
	}
	return nil
}

// hasTwin reports whether another valid key has the same columns as k.
func hasTwin(k state.FurtherKey, among []state.FurtherKey) bool {
	return slices.ContainsFunc(among, func(o state.FurtherKey) bool {
		return o.Number != k.Number && !o.NotValid && slices.Equal(o.Columns, k.Columns)
	})
}

// changeKey is DROP CONSTRAINT or VALIDATE CONSTRAINT.
func (e *columnsEdit) changeKey(k state.FurtherKey, a sql.ColumnAction) error {
	if a.Verb != sql.DropCheck {
		return e.validateKey(k)
	}
	k.Drop()
	if !a.Cascade && !k.NotValid {
		e.lostKeys = append(e.lostKeys, k)
	}
	return nil
}

// checkLostKeys refuses to drop a key that could not be added again: see errRowsMissing.
func (e *columnsEdit) checkLostKeys(ctx context.Context) error {
	i := slices.IndexFunc(e.lostKeys, func(k state.FurtherKey) bool {
		isDropped := func(position int) bool { return e.schema.Columns[position-1].Dropped }
		return !hasTwin(k, e.schema.FurtherKeys()) && !slices.ContainsFunc(k.Columns, isDropped)
	})
	if i < 0 {
		return nil
	}
	d, _ := e.session.Snapshot().Stream(e.stream)
	if state.IsProvisional(d.ID) {
		return nil
	}
	b, err := e.session.Cluster().Engine.Latest(ctx, d.ID, d.Config)
	if err != nil || (b.First <= 1 && len(d.Lost()) == 0) {
		return d.Ref().Named(err)
	}
	return pgerror.Newf(pgerrcode.DependentObjectsStillExist, "table \"%s\" would lose the unique key \"%s\" for good", e.stream, e.lostKeys[i].Name).
		WithDetail("A key cannot be added to a table with trimmed or abandoned rows.").
		WithHint("To drop it anyway, add CASCADE. To replace it by a key on the same columns, add that one first.")
}

// dropKeysOn drops the further keys (the unique keys other than the main one) that include a column, as PostgreSQL does
// when that column is dropped.
func (e *columnsEdit) dropKeysOn(column int) {
	for _, k := range e.schema.FurtherKeys() {
		if slices.Contains(k.Columns, column+1) {
			k.Drop()
			e.notices = append(e.notices, pgerror.Newf(pgerrcode.SuccessfulCompletion,
				"unique key \"%s\" is dropped with column \"%s\"", k.Name, e.schema.Columns[column].Name))
		}
	}
}

func validateKeyText(table string, k state.FurtherKey) string {
	if k.Constraint == state.NotUnique {
		return "the statement with IF NOT EXISTS"
	}
	return "ALTER TABLE " + quote.Name(table) + " VALIDATE CONSTRAINT " + quote.Name(k.Name)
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

// maybeDropKey returns the action that drops an index of d, if that index belongs to a key.
func maybeDropKey(d state.Desc, index string, cascade bool) (drop sql.ColumnAction, isKey bool) {
	k, isKey := d.ListedSchema().KeyNamed(index)
	if isKey {
		drop = sql.ColumnAction{Verb: sql.DropCheck, Key: sql.UniqueKey{Index: true}, Cascade: cascade}
		drop.Name = d.Schema.FurtherKey(k.Number).Name
	}
	return drop, isKey
}
