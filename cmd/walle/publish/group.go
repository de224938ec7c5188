package publish

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/doubt"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// group is the rows of one transaction, which become consecutive entries. COMMIT is sent only after the answer to the
// INSERT. So a session that has died while the input was quiet leaves no doubt, and one that dies later leaves enough
// to find the rows by.
type group struct {
	size int64
	last int64 // the id of its last entry; in a shared stream, COMMIT tells it

	// With a claim, the term tells these entries from any others with their ids.
	term int64

	// A shared stream has only the values, and only if the role may read it.
	writer     doubt.Writer
	columns    string     // those that are compared, as a list in SQL
	rows       [][][]byte // as the stream returns them, in binary format
	after      int64      // an entry that was there before the group
	identified bool       // the stream refuses a second entry with the values of a row

	fields []pgconn.FieldDescription // of rows; nil for a stream of bytes
}

// inBinary is for results that must not depend on the settings of a session.
var inBinary = []int16{pgtype.BinaryFormatCode}

func bigint(value []byte) int64 { return int64(binary.BigEndian.Uint64(value)) }

// stage begins a transaction, and inserts rows. In a shared stream it also asks for the columns that the rows leave out,
// because another program's entry may differ only in those. So it tries again if a column has been renamed.
func (w *writer) stage(ctx context.Context, rows []row) (group, error) {
	g, err := w.stageOnce(ctx, rows)
	if client.Code(err) != "42703" {
		return g, err
	}
	if _, err := w.conn.Exec(ctx, "ROLLBACK"); err != nil {
		return g, err
	}
	now, err := findTarget(ctx, w.conn, w.target.name)
	if err != nil {
		return g, err
	}
	w.target.current = now.declared
	return w.stageOnce(ctx, rows)
}

func (w *writer) stageOnce(ctx context.Context, rows []row) (group, error) {
	var batch pgconn.Batch
	begin := []string{"BEGIN ISOLATION LEVEL READ COMMITTED"}
	if w.stream.shared {
		begin = w.name.Begin(w.stream.id)
	}
	for _, statement := range begin {
		batch.ExecParams(statement, nil, nil, nil, nil)
	}
	columns := w.target.columnsOf(rows)
	insert, values, formats := w.target.statement(columns, rows)
	g := group{size: int64(len(rows)), writer: w.name, columns: sqlList(w.knownBeforeCommit(w.target.current, rows))}
	switch {
	case !w.stream.shared:
		insert += " RETURNING entry_id, term"
	case w.stream.canRead:
		batch.ExecParams("SELECT coalesce(max(entry_id), 0) FROM "+stream.SQL(w.target.name), nil, nil, nil, inBinary)
		if w.target.holdsBytes() && len(w.target.current) == 1 && len(columns) == 1 && len(values) == len(rows) {
			g.rows = slices.Collect(slices.Chunk(values, 1)) // they are stored as they are sent
		} else {
			insert += " RETURNING " + g.columns
		}
	}
	batch.ExecParams(insert, values, nil, formats, inBinary)
	results, err := w.conn.PgConn().ExecBatch(ctx, &batch).ReadAll()
	if err != nil {
		return group{}, err
	}
	returned := results[len(results)-1].Rows
	switch {
	case !w.stream.shared:
		g.last, g.term = bigint(returned[g.size-1][0]), bigint(returned[g.size-1][1])
	case w.stream.canRead:
		g.after = max(w.done.Last, bigint(results[len(results)-2].Rows[0][0]))
		g.identified = w.stream.key != "" && allGive(rows, w.stream.key) && (w.stream.unique || allGive(rows, "version"))
		g.rows, g.fields = append(g.rows, returned...), results[len(results)-1].FieldDescriptions
	}
	return g, nil
}

// knownBeforeCommit returns those of the columns whose values a shared stream can return in a transaction block.
func (w *writer) knownBeforeCommit(columns []string, rows []row) []string {
	if w.stream.key == "" || allGive(rows, "version") {
		return columns
	}
	return slices.DeleteFunc(slices.Clone(columns), func(column string) bool { return column == "version" })
}

// allGive reports whether each row has a value for a column.
func allGive(rows []row, column string) bool {
	return !slices.ContainsFunc(rows, func(r row) bool { return r[column] == nil })
}

// commit returns the group also with an error, which leaves it in doubt unless it is a refusal.
func (w *writer) commit(ctx context.Context, g group) (group, error) {
	if !w.stream.shared {
		return g, w.conn.PgConn().Exec(ctx, "COMMIT").Close()
	}
	results, err := w.conn.PgConn().Exec(ctx, "COMMIT; SELECT lastval()").ReadAll()
	switch {
	case err == nil:
		g.last, err = strconv.ParseInt(string(results[1].Rows[0][0]), 10, 64)
	case len(results) > 0 && results[0].Err == nil: // the SQLSTATE is not that of the COMMIT
		err = fmt.Errorf("find the ids of the entries: %v", err)
	}
	return g, err
}

// isRefusal reports whether the error of a COMMIT shows that its rows will never be in the stream.
func isRefusal(err error) bool {
	told, ok := errors.AsType[*pgconn.PgError](err)
	return ok && told.Severity == "ERROR" && told.Code != "57P01" &&
		!strings.HasPrefix(told.Code, "08") && !strings.HasPrefix(told.Code, "XX")
}

// checkTypes returns an error if a column has been widened since a group was staged. A search may then have missed the
// group, because queries return its values in another form.
func (w *writer) checkTypes(ctx context.Context, g group) error {
	now, err := w.conn.PgConn().Prepare(ctx, "", "SELECT "+g.columns+" FROM "+stream.SQL(w.target.name), nil)
	if err != nil {
		return err
	}
	for i, then := range g.fields {
		if f := now.Fields[i]; f.DataTypeOID != then.DataTypeOID || f.TypeModifier != then.TypeModifier {
			return fmt.Errorf("the type of column %q has changed meanwhile", f.Name)
		}
	}
	return nil
}

var errCannotRead = errors.New("the role needs the privilege SELECT to find out")

// find looks for the group of an earlier session, and returns it with its ids. If it is not found, it never will be.
func (w *writer) find(ctx context.Context, g group) (_ group, found bool, err error) {
	switch {
	case !w.stream.shared && w.claim.tail < g.last:
		return g, false, nil
	case !w.stream.shared && w.claim.term == g.term+1: // no other writer has come between
		return g, true, nil
	case !w.stream.canRead, w.stream.shared && g.rows == nil:
		return g, false, errCannotRead
	}
	if _, err := w.conn.Exec(ctx, "SET read_consistency = 'linearizable'"); err != nil {
		return g, false, err
	}
	if w.stream.shared {
		g.last, err = w.findShared(ctx, g)
		found = g.last > 0
		if err == nil && !found {
			err = w.checkTypes(ctx, g)
		}
	} else {
		query := "SELECT term = $2 FROM " + stream.SQL(w.target.name) + " WHERE entry_id = $1"
		err = w.conn.QueryRow(ctx, query, g.last, g.term).Scan(&found)
	}
	if err == nil {
		_, err = w.conn.Exec(ctx, "RESET read_consistency")
	}
	return g, found, err
}

// findShared returns the last entry of a group, or 0.
func (w *writer) findShared(ctx context.Context, g group) (last int64, err error) {
	lost := doubt.Group{Writer: g.writer, Stream: stream.SQL(w.target.name), Columns: g.columns, After: g.after}
	for _, values := range g.rows {
		lost.Add(values)
	}
	last, err = lost.Find(ctx, w.conn)
	if err == nil && last == 0 && g.writer == "" { // an older cluster can only wait for the rows to expire
		if _, err = w.conn.Exec(ctx, "SETTLE STREAM "+lost.Stream); err == nil {
			last, err = lost.Find(ctx, w.conn)
		}
	}
	if last > 0 && !g.identified {
		return 0, errors.New(doubt.Ambiguity(last-g.size+1, last))
	}
	return last, err
}
