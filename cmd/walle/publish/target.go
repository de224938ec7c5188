package publish

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/stream"
)

// target is the stream that gets the entries.
type target struct {
	name     string
	declared []string          // the columns besides entry_id, term and appended_at, in their order
	types    map[string]uint32 // the types of the declared columns
	current  []string          // like declared, but read again after a column was renamed

	inputFormat string // --format; "" if the columns decide

	unversioned bool // the stream is a table without versions, so a column named version is an ordinary one
}

// findTarget looks up the stream's columns. It reads the catalog rather than the stream, because the role may lack
// SELECT.
func findTarget(ctx context.Context, conn *pgx.Conn, name string) (*target, error) {
	t := &target{name: name, types: make(map[string]uint32)}
	rows, _ := conn.Query(ctx, `SELECT attname::text, atttypid FROM pg_attribute
		WHERE attrelid = $1::text::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, stream.SQL(name))
	var column string
	var oid uint32
	isTable := true
	_, err := pgx.ForEachRow(rows, []any{&column, &oid}, func() error {
		if column == "entry_id" || column == "term" || column == "appended_at" {
			isTable = false
			return nil
		}
		t.declared, t.types[column] = append(t.declared, column), oid
		return nil
	})
	if err == nil && isTable {
		err = t.findVersion(ctx, conn)
	}
	t.current = t.declared
	return t, err
}

// findVersion adds the column "version" if the table has the option "key", because pg_attribute omits that column.
func (t *target) findVersion(ctx context.Context, conn *pgx.Conn) error {
	const query = "SELECT count(key) = count(key_constraint) FROM walle.streams WHERE name = $1"
	if err := conn.QueryRow(ctx, query, t.name).Scan(&t.unversioned); err != nil || t.unversioned {
		return err
	}
	t.declared, t.types["version"] = append([]string{"version"}, t.declared...), pgtype.Int8OID
	return nil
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

// storedAsSent returns the values of rows if a query would return the same bytes, and otherwise nil.
func (t *target) storedAsSent(rows []row) (values [][][]byte) {
	if !t.holdsBytes() || len(t.current) > 1 || !allGive(rows, "data") {
		return nil
	}
	for _, r := range rows {
		values = append(values, [][]byte{r["data"]})
	}
	return values
}

// insertValues is how many values one INSERT has, unless a single row has more.
const insertValues = 200

// queueInserts adds INSERTs for rows to a batch, and returns how many it added. A node takes longer to parse and plan
// a value than to store it. So the rows are split among short statements, and most of those reuse the previous
// statement's plan.
func (t *target) queueInserts(batch *pgconn.Batch, rows []row, returning string) (inserts int) {
	columns := t.columnsOf(rows)
	var previous string
	for part := range slices.Chunk(rows, max(insertValues/len(columns), 1)) {
		insert, values, formats := t.statement(columns, part)
		if insert == previous {
			batch.ExecPrepared("", values, formats, inBinary)
		} else {
			batch.ExecParams(insert+returning, values, nil, formats, inBinary)
		}
		previous = insert
		inserts++
	}
	return inserts
}

// statement returns an INSERT with a parameter for each value.
func (t *target) statement(columns []string, rows []row) (statement string, values [][]byte, formats []int16) {
	text := fmt.Appendf(nil, "INSERT INTO %s (%s) VALUES ", stream.SQL(t.name), sqlList(columns))
	formatOf := make([]int16, len(columns))
	for i, column := range columns {
		formatOf[i] = t.format(column)
	}
	values, formats = make([][]byte, 0, len(rows)*len(columns)), make([]int16, 0, len(rows)*len(columns))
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
