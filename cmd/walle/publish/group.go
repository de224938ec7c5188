package publish

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/replication"
)

// group is the rows of one transaction, which become consecutive entries.
type group struct {
	size int64
	last int64 // the id of its last entry; in a shared stream, COMMIT tells it

	// With a claim, the term distinguishes these entries from any others with the same ids.
	term replication.Term

	// In a shared stream, only the values identify the entries, and only if the role may read the stream.
	search     appender.Group // the rows are added only when a search is needed, which is rare
	rows       [][][]byte     // as the stream returns them, in binary format
	identified bool           // the stream refuses a second entry with the values of a row

	fields []pgconn.FieldDescription // the columns of the rows; nil for a stream of bytes
}

// inBinary is for results that must not depend on the settings of a session.
var inBinary = []int16{pgtype.BinaryFormatCode}

func bigint(value []byte) int64 { return int64(binary.BigEndian.Uint64(value)) }

// stage begins a transaction, and inserts rows. In a shared stream, an unanswered COMMIT is resolved by searching for
// the rows' values. So the INSERTs return all columns, even those that the rows omit, since another program's entry may
// differ only in those. That RETURNING fails if a column was renamed, or changed its type between two INSERTs. stage
// then reads the columns again, and retries once.
func (w *writer) stage(ctx context.Context, rows []row) (group, error) {
	g, err := w.stageOnce(ctx, rows)
	if code := client.Code(err); code != "42703" && code != "0A000" {
		return g, err
	}
	if _, err := w.Conn.Exec(ctx, "ROLLBACK"); err != nil {
		return g, err
	}
	now, err := findTarget(ctx, w.Conn, w.target.name)
	if err != nil {
		return g, err
	}
	w.target.current = now.declared
	return w.stageOnce(ctx, rows)
}

func (w *writer) stageOnce(ctx context.Context, rows []row) (group, error) {
	batch := w.Begin()
	g := group{size: int64(len(rows))}
	g.search = appender.Group{Writer: w.Writer, Columns: sqlList(w.knownBeforeCommit(w.target.current, rows))}
	var returning string
	switch {
	case !w.Stream.Shared: // only the last row has to return its entry
		w.target.queueInserts(batch, rows[:len(rows)-1], "")
		rows, returning = rows[len(rows)-1:], " RETURNING entry_id, term"
	case w.Stream.CanRead:
		batch.ExecParams("SELECT coalesce(max(entry_id), 0) FROM "+w.Quoted(), nil, nil, nil, inBinary)
		if g.rows = w.target.storedAsSent(rows); g.rows == nil {
			returning = " RETURNING " + g.search.Columns
		}
	}
	inserts := w.target.queueInserts(batch, rows, returning)
	results, err := w.Conn.PgConn().ExecBatch(ctx, batch).ReadAll()
	if err != nil {
		return group{}, err
	}
	first, last := len(results)-inserts, results[len(results)-1]
	switch {
	case !w.Stream.Shared:
		g.last, g.term = bigint(last.Rows[0][0]), replication.Term(bigint(last.Rows[0][1]))
	case w.Stream.CanRead:
		g.search.After = max(w.done.Last, bigint(results[first-1].Rows[0][0]))
		g.identified = w.Stream.Key != "" && allGive(rows, w.Stream.Key) && (w.Stream.Unique || allGive(rows, "version"))
		for _, result := range results[first:] {
			g.rows = append(g.rows, result.Rows...)
		}
		g.fields = last.FieldDescriptions
	}
	return g, nil
}

// knownBeforeCommit filters columns down to those whose values a shared stream can return before the commit.
func (w *writer) knownBeforeCommit(columns []string, rows []row) []string {
	if w.Stream.Key == "" || w.target.unversioned || allGive(rows, "version") {
		return columns
	}
	return slices.DeleteFunc(slices.Clone(columns), func(column string) bool { return column == "version" })
}

// allGive reports whether each row has a value for a column.
func allGive(rows []row, column string) bool {
	return !slices.ContainsFunc(rows, func(r row) bool { return r[column] == nil })
}

// checkTypes returns an error if a column has been widened since a group was staged. A search may then have missed the
// group, because queries return its values in another form.
func (w *writer) checkTypes(ctx context.Context, g group) error {
	now, err := w.Conn.PgConn().Prepare(ctx, "", "SELECT "+g.search.Columns+" FROM "+w.Quoted(), nil)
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

// find looks for the group of an earlier session, and sets its last id. If it is not found, it never will be.
func (w *writer) find(ctx context.Context, g *group) (found bool, err error) {
	if _, err := w.Conn.Exec(ctx, "SET read_consistency = 'linearizable'"); err != nil {
		return false, err
	}
	if w.Stream.Shared {
		g.last, err = w.findShared(ctx, *g)
		found = g.last > 0
	} else {
		found, err = w.Stream.Has(ctx, appender.Span{First: g.last, Last: g.last, Term: g.term}, w.Count)
	}
	if err == nil {
		_, err = w.Conn.Exec(ctx, "RESET read_consistency")
	}
	return found, err
}

// findShared returns the last entry of a group, or 0.
func (w *writer) findShared(ctx context.Context, g group) (last int64, err error) {
	if !w.Stream.CanRead || g.rows == nil {
		return 0, appender.ErrCannotRead
	}
	for _, values := range g.rows {
		g.search.Add(values)
	}
	last, err = w.Find(ctx, g.search)
	switch {
	case err == nil && last == 0:
		return 0, w.checkTypes(ctx, g)
	case last > 0 && !g.identified:
		return 0, errors.New(appender.Ambiguity(last-g.size+1, last))
	}
	return last, err
}
