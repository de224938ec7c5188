package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// target is the stream that gets the entries.
type target struct {
	conn     *pgx.Conn
	name     string
	declared []string          // the columns besides entry_id, term and appended_at, in their order
	types    map[string]uint32 // of these
	sharedID string            // the stream_id of a shared stream, otherwise ""
	input    reading
	done     receipt
}

// findTarget reads the catalog, and not the stream, because the role may lack SELECT.
func findTarget(ctx context.Context, conn *pgx.Conn, name string) (*target, error) {
	t := &target{conn: conn, name: name, types: make(map[string]uint32), done: receipt{Stream: name}}
	rows, _ := conn.Query(ctx, `SELECT attname::text, atttypid FROM pg_attribute
		WHERE attrelid = $1::text::regclass AND attnum > 3 ORDER BY attnum`, stream.SQL(name))
	var column string
	var oid uint32
	_, err := pgx.ForEachRow(rows, []any{&column, &oid}, func() error {
		t.declared, t.types[column] = append(t.declared, column), oid
		return nil
	})
	return t, err
}

// claim makes the session the stream's writer. The end of the session releases it.
func (t *target) claim(ctx context.Context, wait time.Duration) error {
	mode := "WAIT"
	if wait < time.Millisecond {
		mode = "NOWAIT"
	}
	if _, err := t.conn.Exec(ctx, fmt.Sprintf("SET lock_timeout = %d", wait.Milliseconds())); err != nil {
		return err
	}
	_, err := t.conn.Exec(ctx, "CLAIM STREAM "+stream.SQL(t.name)+" "+mode+" WITH (writer = 'walle append')")
	switch {
	case client.Code(err) == "55P03" && mode == "WAIT":
		return t.claim(ctx, 0) // its error names the writer, or the lack of a majority
	case client.Code(err) == "42809": // a shared stream needs no claim
		const query = "SELECT stream_id::text FROM walle.streams WHERE name = $1"
		return t.conn.QueryRow(ctx, query, t.name).Scan(&t.sharedID)
	case ctx.Err() != nil:
		return errInterrupted
	}
	return err
}

var (
	errInterrupted = errors.New("interrupted")
	errUnknown     = errors.New("the outcome is unknown")
)

// insert appends rows atomically. It waits for the outcome even if ctx ends. Unless the error is errUnknown, the rows
// are not in the stream.
func (t *target) insert(ctx context.Context, rows []row) error {
	statement, values, formats := t.statement(rows)
	var batch pgconn.Batch
	if t.sharedID != "" { // without a claim, nothing else keeps the rows from the next stream of the name
		batch.ExecParams("SELECT set_config('shared_stream_id', $1, true)", [][]byte{[]byte(t.sharedID)}, nil, nil, nil)
	}
	batch.ExecParams(statement, values, nil, formats, nil)
	results, err := t.conn.PgConn().ExecBatch(context.WithoutCancel(ctx), &batch).ReadAll()
	if err != nil {
		if t.conn.IsClosed() || client.Code(err) == "08007" {
			return fmt.Errorf("%w, so check with walle tail before you append again: %w", errUnknown, err)
		}
		if t.sharedID != "" && client.Code(err) == "40001" {
			return fmt.Errorf("the name %q has passed to another stream", t.name)
		}
		return err
	}
	for _, returned := range results[len(results)-1].Rows {
		id, _ := strconv.ParseInt(string(returned[0]), 10, 64) // it is a bigint
		t.done.Entries, t.done.First, t.done.Last = t.done.Entries+1, cmp.Or(t.done.First, id), id
	}
	return nil
}

// statement returns an INSERT with a parameter for each value.
func (t *target) statement(rows []row) (statement string, values [][]byte, formats []int16) {
	named := map[string]bool{t.declared[0]: true} // the list cannot be empty
	for _, r := range rows {
		for column := range r {
			named[column] = true
		}
	}
	columns := slices.Sorted(maps.Keys(named))
	var tuples []string
	for _, r := range rows {
		items := slices.Repeat([]string{"DEFAULT"}, len(columns))
		for i, column := range columns {
			if value, ok := r[column]; ok {
				values, formats = append(values, value), append(formats, t.format(column))
				items[i] = "$" + strconv.Itoa(len(values))
			}
		}
		tuples = append(tuples, "("+strings.Join(items, ", ")+")")
	}
	for i, column := range columns {
		columns[i] = pgx.Identifier{column}.Sanitize()
	}
	return fmt.Sprintf("INSERT INTO %s (%s) VALUES %s RETURNING entry_id",
		stream.SQL(t.name), strings.Join(columns, ", "), strings.Join(tuples, ", ")), values, formats
}

// format returns the format of a column's parameters.
func (t *target) format(column string) int16 {
	if t.takesBytes() && t.isBytea(column) {
		return pgtype.BinaryFormatCode
	}
	return pgtype.TextFormatCode
}
