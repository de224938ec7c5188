package load

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/load/table"
)

// uniqueKey is a unique key of a table.
type uniqueKey struct {
	Name    string
	Numbers []int16 // of its columns
}

func readKeys(ctx context.Context, conn *pgx.Conn, stream string) ([]uniqueKey, error) {
	rows, _ := conn.Query(ctx, `SELECT relname, string_to_array(indkey::text, ' ')::int2[]
		FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid WHERE indrelid = to_regclass($1) AND indisunique AND indisvalid ORDER BY 1`,
		pgx.Identifier{"public", stream}.Sanitize())
	return pgx.CollectRows(rows, pgx.RowToStructByPos[uniqueKey])
}

// target returns the key as the target of ON CONFLICT, or "" if one of the key's columns is not among the given
// columns. The node then generates that column's value.
func (k uniqueKey) target(given []table.Column) string {
	var names []string
	for _, number := range k.Numbers {
		i := slices.IndexFunc(given, func(c table.Column) bool { return c.Number == number })
		if i < 0 {
			return ""
		}
		names = append(names, pgx.Identifier{given[i].Name}.Sanitize())
	}
	return "(" + strings.Join(names, ", ") + ")"
}

// isGeneratedKey reports whether an error is about a key that the node has generated. The row is then not necessarily a
// duplicate: if earlier rows supplied their own numbers, the table's counter may generate one of those numbers again.
func isGeneratedKey(err error, keys []uniqueKey, given []table.Column) bool {
	violated, ok := violatedKey(err, keys)
	return ok && violated.target(given) == ""
}

func violatedKey(err error, keys []uniqueKey) (uniqueKey, bool) {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == codeOtherData {
		for _, k := range keys {
			if k.Name == refusal.ConstraintName {
				return k, true
			}
		}
	}
	return uniqueKey{}, false
}

func hasUniqueKey(columns []table.Column) bool {
	return slices.ContainsFunc(columns, func(c table.Column) bool { return c.Unique })
}

// markUnique sets Unique on one column of each key that would catch any row that is sent twice. A key with a nullable
// column cannot do that. A key also catches nothing if the load leaves out its generated column, and generated columns
// are the only ones that a load may leave out. So if a key has a generated column, Unique is set on that column, and
// disappears with it.
func markUnique(keys []uniqueKey, columns []table.Column) {
	for _, key := range keys {
		var generated, others []*table.Column
		for i, c := range columns {
			switch {
			case !c.NotNull || !slices.Contains(key.Numbers, c.Number):
			case c.Generated:
				generated = append(generated, &columns[i])
			default:
				others = append(others, &columns[i])
			}
		}
		if all := slices.Concat(generated, others); len(all) == len(key.Numbers) && len(generated) <= 1 {
			all[0].Unique = true
		}
	}
}
