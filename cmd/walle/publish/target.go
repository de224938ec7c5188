package publish

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/stream"
)

// target is the stream that gets the entries.
type target struct {
	name     string
	declared []string          // the columns besides entry_id, term and appended_at, in their order
	types    map[string]uint32 // of these
	current  []string          // like declared, but read again after a column was renamed
	input    reading
}

// hiddenVersion selects the version of a table with the option key, which pg_attribute leaves out.
const hiddenVersion = `SELECT 'version', 'bigint'::regtype::oid, 0 FROM pg_class
	WHERE oid = $1::text::regclass AND reloptions[1] LIKE 'key=%'`

// findTarget reads the catalog, and not the stream, because the role may lack SELECT.
func findTarget(ctx context.Context, conn *pgx.Conn, name string) (*target, error) {
	t := &target{name: name, types: make(map[string]uint32)}
	rows, _ := conn.Query(ctx, `SELECT attname::text, atttypid, attnum FROM pg_attribute
		WHERE attrelid = $1::text::regclass AND `+stream.IsDeclared+` UNION ALL `+hiddenVersion+` ORDER BY 3`, stream.SQL(name))
	var column string
	var oid uint32
	_, err := pgx.ForEachRow(rows, []any{&column, &oid, nil}, func() error {
		t.declared, t.types[column] = append(t.declared, column), oid
		return nil
	})
	t.current = t.declared
	return t, err
}

// columnsOf lists the columns that an INSERT of rows has to name.
func (t *target) columnsOf(rows []row) []string {
	named := make(map[string]bool)
	for _, r := range rows {
		for column := range r {
			named[column] = true
		}
	}
	if len(named) == 0 { // the list cannot be empty
		return t.current[:1]
	}
	return slices.Sorted(maps.Keys(named))
}

// statement returns an INSERT with a parameter for each value.
func (t *target) statement(columns []string, rows []row) (statement string, values [][]byte, formats []int16) {
	text := fmt.Appendf(nil, "INSERT INTO %s (%s) VALUES ", stream.SQL(t.name), sqlList(columns))
	formatOf := make([]int16, len(columns))
	for i, column := range columns {
		formatOf[i] = t.format(column)
	}
	values = make([][]byte, 0, len(rows)*len(columns))
	for _, r := range rows {
		text = append(text, '(')
		for i, column := range columns {
			if value, ok := r[column]; ok {
				values, formats = append(values, value), append(formats, formatOf[i])
				text = strconv.AppendInt(append(text, '$'), int64(len(values)), 10)
			} else {
				text = append(text, "DEFAULT"...)
			}
			text = append(text, ',')
		}
		text = append(text[:len(text)-1], "),"...)
	}
	return string(text[:len(text)-1]), values, formats
}

func sqlList(columns []string) string {
	quoted := make([]string, len(columns))
	for i, column := range columns {
		quoted[i] = pgx.Identifier{column}.Sanitize()
	}
	return strings.Join(quoted, ", ")
}

// format returns the format of a column's parameters.
func (t *target) format(column string) int16 {
	if t.takesBytes() && t.isBytea(column) {
		return pgtype.BinaryFormatCode
	}
	return pgtype.TextFormatCode
}
