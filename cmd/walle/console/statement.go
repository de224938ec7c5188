package console

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
)

// Limits of the SQL page.
const (
	statementTimeout = 30 * time.Second
	maxResultRows    = 1000    // of all statements together
	maxResultBytes   = 4 << 20 // the same
	// JSON in colours is many times larger, so the rows after this many bytes are plain text.
	maxColouredBytes = 256 << 10
	// A row can be opened if one of its values is larger than this, or has several lines.
	plainBytes = 80
)

// result is the answer to one statement.
type result struct {
	Columns []column
	Rows    []resultRow
	Tag     string
	Cut     bool   // it has more rows
	Undone  string // says what has become of an INSERT's rows, unless they are committed
}

// resultRow is a row on one line, and its whole values unless that line shows them.
type resultRow struct{ Line, Whole []field }

// results is the answers to the statements of the SQL page.
type results struct {
	List []result
	Took time.Duration

	rows, bytes int
}

// runStatement runs the text of the SQL page, in a session that ends with it. So a claim does not outlast the request.
func runStatement(ctx context.Context, s *session, q params) (any, error) {
	s.spoiled = true
	run := (*results).query
	if q.Get("write") == "on" {
		run = (*results).script
	}
	var r results
	began := time.Now()
	err := run(&r, ctx, s, q.Get("sql"))
	r.Took = time.Since(began).Round(100 * time.Microsecond)
	return r, err
}

// query runs one statement that only reads, and stops it when the page is full.
func (r *results) query(ctx context.Context, s *session, sql string) error {
	if err := checkReadOnly(sql); err != nil {
		return err
	}
	if err := s.exec(ctx, "BEGIN READ ONLY; "+s.setConsistency()); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	err := r.add(s.conn.PgConn().ExecParams(ctx, sql, nil, nil, nil, nil), stop)
	if len(r.List) > 0 && r.List[0].Cut {
		return nil
	}
	return err
}

// script runs any statements. It reads all their rows, because to stop early would cancel those that follow.
func (r *results) script(ctx context.Context, s *session, sql string) error {
	if commandOf(sql) == "COPY" {
		return &problem{Title: "The console cannot run COPY", Hint: "Use Export on a stream's page, walle load, or psql."}
	}
	if err := s.exec(ctx, "SET read_consistency = 'default'; SET default_transaction_read_only = off"); err != nil {
		return err
	}
	answers := s.conn.PgConn().Exec(ctx, sql)
	for answers.NextResult() {
		_ = r.add(answers.ResultReader(), func() {}) // Close returns it again
	}
	err := answers.Close()
	if refusal, answered := errors.AsType[*pgconn.PgError](err); answered {
		r.noteFailure(refusal)
		return problemOf(err) // pool.read does not repeat this kind of error: earlier statements may have taken effect
	}
	if err != nil {
		markInserts(r.afterLast("COMMIT"), perhapsRolledBack)
		return &problem{
			Title: "The outcome is unknown", Detail: "The node has not answered: " + err.Error() + ".",
			Hint: "Check whether the statements took effect before you run them again.",
		}
	}
	if s.conn.PgConn().TxStatus() != 'I' {
		markInserts(r.afterLast("COMMIT"), perhapsRolledBack) // a statement such as CLAIM commits the rows before it
		markInserts(r.afterLast("COMMIT", "BEGIN", "START TRANSACTION"), rolledBack)
		return &problem{
			Title: "The transaction was rolled back", Hint: "Each run is a session of its own. End it with COMMIT.",
		}
	}
	return nil
}

// An INSERT gets its tag before its rows are committed, so the end of the run decides what the tag means.
const (
	rolledBack        = "was rolled back"
	perhapsRolledBack = "may have been rolled back"
)

// noteFailure marks the INSERTs that an error has undone. Its fact batch_appended says which have stayed.
func (r *results) noteFailure(e *pgconn.PgError) {
	switch facts := strings.Fields(e.DataTypeName); {
	case slices.Contains(facts, "batch_appended=all"):
	case slices.Contains(facts, "batch_appended=some"), pghost.NodeFailed(e):
		markInserts(r.afterLast("COMMIT"), perhapsRolledBack)
	default:
		markInserts(r.afterLast("COMMIT"), rolledBack)
	}
}

// afterLast returns the results after the last one that has one of these tags, or else all.
func (r *results) afterLast(tags ...string) []result {
	for i, answer := range slices.Backward(r.List) {
		if slices.Contains(tags, answer.Tag) {
			return r.List[i+1:]
		}
	}
	return r.List
}

func markInserts(list []result, undone string) {
	for i := range list {
		if strings.HasPrefix(list[i].Tag, "INSERT") {
			list[i].Undone = undone
		}
	}
}

// add reads the answer to a statement. It calls full for each row that it has no room for.
func (r *results) add(rows *pgconn.ResultReader, full func()) error {
	var answer result
	for _, f := range rows.FieldDescriptions() {
		answer.Columns = append(answer.Columns, column{Name: f.Name, OID: f.DataTypeOID})
	}
	for rows.NextRow() {
		if r.rows >= maxResultRows || r.bytes >= maxResultBytes {
			answer.Cut = true
			full()
			continue
		}
		answer.Rows = append(answer.Rows, r.format(answer.Columns, rows.Values()))
	}
	tag, err := rows.Close()
	answer.Tag = tag.String()
	if err == nil || answer.Rows != nil {
		r.List = append(r.List, answer)
	}
	return err
}

// format returns a row for the page, and counts it towards the limits.
func (r *results) format(columns []column, sent [][]byte) resultRow {
	view := ""
	if r.bytes > maxColouredBytes {
		view = "text"
	}
	row := resultRow{Line: display{view: view, maxBytes: previewBytes, oneLine: true}.fields(columns, sent)}
	if slices.ContainsFunc(sent, func(v []byte) bool { return len(v) > plainBytes || bytes.ContainsRune(v, '\n') }) {
		row.Whole = display{view: view, maxBytes: valueBytes}.fields(columns, sent)
	}
	r.rows++
	for _, v := range sent {
		r.bytes += min(len(v), valueBytes) + len("<td></td>")
	}
	return row
}
