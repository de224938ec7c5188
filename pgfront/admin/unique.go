package admin

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/pgcatalog"
	"github.com/walle-log/walle/pgfront/sql"
)

// setUnique makes the column of a constraint the key of a new stream, whose options have been read.
func setUnique(req *state.CreateRequest, key sql.UniqueKey) error {
	schema, i := req.Schema, req.Schema.Index(key.Column)
	kind, name := state.Unique, pgcatalog.UniqueName(req.Name, key.Column)
	if key.Primary {
		kind, name = state.PrimaryKey, pgcatalog.PrimaryKeyName(req.Name)
	}
	switch {
	case !req.Shared:
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "%s is not supported for streams with one writer", kind).
			WithHint("Add WITH (writers = 'any'). Or leave it out: entries are unique by entry_id. " +
				"To find them by a column, add WITH (key = 'column').")
	case i < 0:
		return pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" named in key does not exist", key.Column).
			WithHint("The key is one of the declared columns.")
	case key.Primary && schema.Unique == state.PrimaryKey:
		return pgerror.Newf(pgerrcode.InvalidTableDefinition,
			"multiple primary keys for table \"%s\" are not allowed", req.Name)
	case schema.Key != 0 && schema.Key != i+1:
		return pgerror.Unsupported("%s on a column other than the key", kind).
			WithDetail("A stream has one key, which is \"%s\".", schema.Columns[schema.Key-1].Name).
			WithHint("Keep the constraint on one column, and use CREATE INDEX for the other. A serial column needs no constraint.")
	case key.Name != "" && key.Name != name && schema.Table:
		schema.KeyName = key.Name
	case key.Name != "" && key.Name != name:
		return pgerror.Unsupported("choosing the name of a constraint").
			WithHint("Leave it out. The constraint is called %s, and follows renames.", quote.Name(name))
	}
	schema.Key, schema.Columns[i].NotNull = i+1, true
	if schema.Unique != state.PrimaryKey { // as in PostgreSQL, it absorbs UNIQUE
		schema.Unique = kind
	}
	return nil
}
