package admin

import (
	"cmp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/pgname"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// readKeys adds the unique keys, and the column version if needed, to the request for a new stream. The options must
// have been read already.
func readKeys(s Session, req *state.CreateRequest, stmt *sql.CreateStream) error {
	var further []sql.UniqueKey
	own := []string{ownKey(req.Schema, stmt)}
	for _, key := range stmt.Unique {
		if stmt.Table && !slices.Equal(key.Columns, own) {
			further = addDistinct(further, key)
		} else if err := setUnique(req, key); err != nil {
			return pgerror.At(err, key.Location)
		}
	}
	// PostgreSQL checks the primary key first.
	if i := slices.IndexFunc(further, func(k sql.UniqueKey) bool { return k.Primary }); i > 0 {
		further = slices.Concat(further[i:i+1], further[:i], further[i+1:])
	}
	schema := req.Schema
	if _, keyed := schema.KeyIndex(); keyed && req.Shared {
		if err := addVersion(schema); err != nil {
			return err
		}
		nameMainKey(s, req)
	}
	for _, key := range further {
		if err := declareKey(s, req.Name, schema, key); err != nil {
			return pgerror.At(err, key.Location)
		}
		for _, position := range schema.PrimaryColumns() {
			schema.Columns[position-1].NotNull = true
		}
	}
	return nil
}

// ownKey returns the column that becomes a new table's main key (Schema.Key), or "". That is the column named by the
// option key, or else the primary key's column, or else the column that all unique constraints are on. Any other
// unique key is called a further key.
func ownKey(schema *state.Schema, stmt *sql.CreateStream) string {
	if key, keyed := schema.KeyIndex(); keyed {
		return schema.Columns[key].Name
	}
	for _, key := range stmt.Unique {
		i := schema.Index(key.Columns[0])
		if i < 0 || len(key.Columns) > 1 || rowcodec.CheckKey(schema.Columns[i]) != nil {
			continue
		}
		isOnly := !slices.ContainsFunc(stmt.Unique, func(other sql.UniqueKey) bool { return !slices.Equal(other.Columns, key.Columns) })
		if key.Primary || (isOnly && !stmt.Columns[i].Nullable) {
			return key.Columns[0]
		}
	}
	return ""
}

// addDistinct merges constraints on the same columns, as PostgreSQL does within CREATE TABLE.
func addDistinct(list []sql.UniqueKey, key sql.UniqueKey) []sql.UniqueKey {
	for i, k := range list {
		if slices.Equal(k.Columns, key.Columns) && k.NullsEqual == key.NullsEqual && !(k.Primary && key.Primary) {
			list[i].Name, list[i].Primary = mergedName(k.Name, key), k.Primary || key.Primary
			return list
		}
	}
	return append(list, key)
}

// mergedName returns the name of a key after another constraint on the same columns is merged into it. As in PostgreSQL,
// the name of the primary key wins, and otherwise the first name that is stated.
func mergedName(earlier string, key sql.UniqueKey) string {
	if key.Primary {
		return cmp.Or(key.Name, earlier)
	}
	return cmp.Or(earlier, key.Name)
}

// setUnique makes the column of a constraint the key of a new stream.
func setUnique(req *state.CreateRequest, key sql.UniqueKey) error {
	schema, i := req.Schema, req.Schema.Index(key.Columns[0])
	kind, name := kindAndName(req.Name, key)
	switch {
	case !req.Shared:
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "%s is not supported for streams with one writer", kind).
			WithHint("Add WITH (writers = 'any'). Or leave it out: entries are unique by entry_id. " +
				"To find them by a column, add WITH (key = 'column').")
	case len(key.Columns) > 1:
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "a unique key of several columns is not supported for streams").
			WithHint("Use CREATE TABLE. In a shared stream, each pair of a key and a version is unique without a constraint.")
	case i < 0:
		return errNoKeyColumn(key.Columns[0])
	case key.Primary && schema.Unique == state.PrimaryKey:
		return errSecondPrimaryKey(req.Name)
	case schema.Key != 0 && schema.Key != i+1:
		return pgerror.Unsupported("%s on a column other than the key", kind).
			WithDetail("A stream has one key, which is \"%s\".", schema.Columns[schema.Key-1].Name).
			WithHint("Use CREATE TABLE, which takes several unique keys.")
	case key.Name != "" && schema.Table:
		schema.KeyName = mergedName(schema.KeyName, key)
	case key.Name != "" && key.Name != name:
		return pgerror.Unsupported("choosing the name of a constraint").
			WithHint("Leave it out. The constraint is called %s, and follows renames.", quote.Name(name))
	}
	schema.Key, schema.Columns[i].NotNull = i+1, true
	if schema.Unique != state.PrimaryKey { // as in PostgreSQL, a primary key absorbs UNIQUE on the same column
		schema.Unique = kind
	}
	return nil
}

// kindAndName returns the constraint of a key, and the name that PostgreSQL derives for it.
func kindAndName(table string, key sql.UniqueKey) (state.Uniqueness, string) {
	switch {
	case key.Primary:
		return state.PrimaryKey, pgname.PrimaryKey(table)
	case key.Index:
		return state.NotUnique, pgcatalog.IndexName(table, key.Columns...)
	}
	return state.Unique, pgname.Unique(table, strings.Join(key.Columns, "_"))
}

// declareKey adds a further key, that is, a unique key other than the main one, to a table's schema.
func declareKey(s Session, table string, schema *state.Schema, def sql.UniqueKey) error {
	switch {
	case def.NullsEqual:
		return pgerror.Unsupported("NULLS NOT DISTINCT").WithHint("Leave it out, and declare the columns NOT NULL.")
	case def.Primary && schema.PrimaryColumns() != nil:
		return errSecondPrimaryKey(table)
	case len(def.Columns) > state.PartsMax:
		return pgerror.Newf(pgerrcode.TooManyColumns, "cannot use more than %d columns in an index", state.PartsMax)
	case schema.CheckIndex(def.Name) >= 0:
		return errConstraintExists(table, def.Name)
	case def.Name != "" && (def.Name == table || hasConstraint(table, schema, def.Name)):
		return errRelationExists(def.Name)
	}
	kind, derived := kindAndName(table, def)
	isTaken := func(name string) bool {
		return hasConstraint(table, schema, name) || isOtherRelation(s, table, name)
	}
	key := state.UniqueKey{Name: cmp.Or(def.Name, state.FreeName(derived, isTaken)), Constraint: kind, Orders: def.Orders}
	for _, column := range def.Columns {
		position := schema.Index(column) + 1
		switch {
		case position == 0 || schema.IsSystem(column):
			return errNoKeyColumn(column)
		case slices.Contains(key.Columns, position) && !def.Index:
			return pgerror.Newf(pgerrcode.DuplicateColumn, "column \"%s\" appears twice in %s constraint", column, strings.ToLower(string(kind)))
		}
		key.Columns = append(key.Columns, position)
	}
	schema.Keys = append(schema.Keys, key)
	return explainColumns("", state.Ref{Name: table}.Named(schema.Check()))
}

// isOtherRelation is isRelation, except for the further keys of one table, which the statement may drop or restate.
func isOtherRelation(s Session, table, name string) bool {
	exists := isRelation(s, name)
	d, _ := s.Snapshot().Stream(table)
	_, isOwn := d.Schema.KeyNamed(name)
	return exists && !isOwn
}

// hasConstraint reports whether a check or any key of a table has the given name.
func hasConstraint(table string, schema *state.Schema, name string) bool {
	_, isFurther := schema.KeyNamed(name)
	return isFurther || schema.CheckIndex(name) >= 0 || name == schema.OwnKeyName(table)
}

func errConstraintExists(table, name string) error {
	return pgerror.Newf(pgerrcode.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists", name, table)
}

func errNoKeyColumn(name string) error {
	return pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" named in key does not exist", name).
		WithHint("A key consists of declared columns.")
}

func errSecondPrimaryKey(table string) error {
	return pgerror.Newf(pgerrcode.InvalidTableDefinition, "multiple primary keys for table \"%s\" are not allowed", table)
}
