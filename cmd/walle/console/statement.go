package console

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Limits of the SQL page.
const (
	statementTimeout = 30 * time.Second
	maxResultRows    = 1000    // of all statements together
	maxResultBytes   = 4 << 20 // also of all statements together
	// Coloured JSON is many times larger as HTML, so the rows after this many bytes are shown as plain text.
	maxColouredBytes = 256 << 10
	// A row can be opened if one of its values is larger than this, or has several lines.
	plainBytes = 80
)

// result is the answer to one statement.
type result struct {
	Columns []column
	Rows    []resultRow
	Tag     string
	Cut     bool   // the result has more rows than are shown
	Undone  string // the outcome of the statement's change, unless it is committed; see script.go
}

// resultRow is a row of a result. Line shows it on one line. Whole has the full values, and is set only if Line may
// cut them.
type resultRow struct{ Line, Whole []field }

// results is the answers to the statements of the SQL page.
type results struct {
	List []result
	Took time.Duration

	rows, bytes int
}

// runStatement runs the text of the SQL page in a session that is closed afterwards, so that a claim does not outlast
// the request.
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
		r.List[0].Tag = "" // the query has a tag only if it ended before the cancellation, so never show it
		return nil
	}
	return err
}

// add reads the answer to a statement. It calls full for each row that exceeds the page's limits.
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
