// Package query runs the statements of walle sql -c and -f. It reads the protocol's messages itself, because a statement may
// be of any kind: several in one string, a COPY in either direction, or a tail that never ends.
//
// To test it: go test ./cmd/walle/query
package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/internal/plural"
)

// Run runs statements in turn until one fails. A COPY FROM STDIN reads from the given io.Reader. When ctx ends, the
// running statement is cancelled, and Run still waits for its outcome. The function begin is called before each
// statement.
//
// Only the first statement is retried, as client.Mover does, and only if it failed before it had any effect or output.
// A later statement may rely on the session's settings, claims or transaction.
func Run(ctx context.Context, session *client.Mover, statements []Statement, in io.Reader, p output.Printer,
	begin func(Statement)) error {
	for _, statement := range statements {
		if strings.HasPrefix(strings.TrimSpace(statement.Text), `\`) {
			return errors.New("backslash commands need psql: walle sql -- -c '…'")
		}
	}
	stdin := &input{reader: interrupt.Reader(ctx, in), typed: terminal.IsInput(in)}
	lines := output.NewLineBuffer(p.Out)
	for i, statement := range statements {
		if ctx.Err() != nil {
			return statement.locate(interrupt.Err)
		}
		begin(statement)
		repeatable := i == 0 && !mayFollow.MatchString(statement.Text)
		var e *exchange
		var err error
		_ = session.Do(ctx, func() error {
			e = &exchange{conn: session.PgConn(), in: stdin, printer: p, lines: lines, record: output.Record{Types: session.TypeMap()}}
			err = e.run(ctx, statement.Text)
			if !repeatable || e.begun || ctx.Err() != nil {
				return nil
			}
			return err
		})
		if err = cmp.Or(err, e.endTable()); err != nil {
			return statement.locate(err)
		}
	}
	if session.PgConn().TxStatus() != 'I' {
		return errors.New("the transaction was not committed, and is rolled back; end the statements with COMMIT")
	}
	return nil
}

// mayFollow matches every statement that may contain a tail. Such a statement is not retried, because a tail that
// starts at the stream's end would skip the entries appended between the two attempts.
var mayFollow = regexp.MustCompile(`(?i)\btail\b`)

// exchange is one Query message and its answers.
type exchange struct {
	conn    *pgconn.PgConn
	in      *input
	printer output.Printer
	lines   output.LineBuffer // buffers rows that are not printed as a table, while more rows are arriving

	refusal error // the error that the node returned
	begun   bool  // part of the statement has had an effect, or has produced output
	ready   bool  // the last answer has come

	// The state of the current result:
	record  output.Record
	table   *output.Table // nil unless it has rows to print as a table
	rows    int
	open    bool // more rows may come
	copying bool // to the standard output
}

func (e *exchange) run(ctx context.Context, statement string) error {
	interrupted, ctx := ctx, context.WithoutCancel(ctx)
	// A second signal kills the process.
	defer context.AfterFunc(interrupted, func() { _ = e.conn.CancelRequest(ctx) })()
	err := e.send(&pgproto3.Query{String: statement})
	for err == nil && !e.ready {
		// Watch for a closed pipe only while rows arrive, so that it cancels no statement that has nothing to print
		// yet.
		if e.open {
			err = e.printer.WhileRead(ctx, e.receiveRows)
		} else {
			err = e.receive(ctx)
		}
	}
	return cmp.Or(err, e.refusal)
}

func (e *exchange) receiveRows(ctx context.Context) (err error) {
	for err == nil && e.open {
		err = e.receive(ctx)
		if e.conn.Frontend().ReadBufferLen() == 0 {
			err = cmp.Or(err, e.lines.Flush())
		}
	}
	return cmp.Or(err, e.lines.Flush())
}

// explain adds an error's context, which names the line of a COPY.
func explain(err *pgconn.PgError) error {
	if err.Where == "" {
		return err
	}
	return fmt.Errorf("%w\nCONTEXT: %s", err, err.Where)
}

// send may be called by any goroutine, because it writes a whole message at once.
func (e *exchange) send(msg pgproto3.FrontendMessage) error {
	encoded, err := msg.Encode(nil)
	if err == nil {
		_, err = e.conn.Conn().Write(encoded)
	}
	return err
}

// receive handles one message.
func (e *exchange) receive(ctx context.Context) error {
	msg, err := e.conn.ReceiveMessage(ctx)
	if err != nil {
		return err
	}
	e.begun = e.begun || showsProgress(msg)
	switch msg := msg.(type) {
	case *pgproto3.ReadyForQuery:
		e.ready = true
	case *pgproto3.ErrorResponse:
		e.open, e.refusal = false, explain(pgconn.ErrorResponseToPgError(msg))
	case *pgproto3.RowDescription:
		e.open = true
		e.describe(msg)
	case *pgproto3.DataRow:
		e.record.Values = msg.Values
		e.rows++
		if e.table == nil {
			return output.Printer{Out: e.lines}.Object(e.record)
		}
		return e.table.Add(e.record.Cells()...)
	case *pgproto3.CopyOutResponse:
		e.open, e.copying = true, true
	case *pgproto3.CopyData:
		return e.copyOut(msg.Data)
	case *pgproto3.CopyInResponse:
		go e.in.copyIn(e.send) // after an error it may wait for input until the program exits
	case *pgproto3.CommandComplete:
		return e.complete(string(msg.CommandTag))
	}
	return nil
}

// showsProgress reports whether a statement cannot simply be sent again after this message.
func showsProgress(msg pgproto3.BackendMessage) bool {
	switch msg := msg.(type) {
	case *pgproto3.DataRow, *pgproto3.CopyData, *pgproto3.CopyInResponse, *pgproto3.CommandComplete:
		return true
	case *pgproto3.ErrorResponse:
		// The error has machine-readable facts, such as that part of a batch was appended.
		return msg.DataTypeName != ""
	}
	return false
}

func (e *exchange) describe(msg *pgproto3.RowDescription) {
	e.record.Fields = make([]pgconn.FieldDescription, len(msg.Fields))
	for i, f := range msg.Fields {
		e.record.Fields[i] = pgconn.FieldDescription{Name: string(f.Name), DataTypeOID: f.DataTypeOID}
	}
	if !e.printer.JSON {
		e.table = e.printer.LiveTable(e.record.Columns()...)
	}
}

func (e *exchange) endTable() (err error) {
	if e.table != nil {
		err = e.table.Flush()
	}
	e.table = nil
	return err
}

// complete ends a result. Rows and copied data get no tag, so that a pipe receives nothing else.
func (e *exchange) complete(tag string) error {
	hadTable, rows, copying := e.table != nil, e.rows, e.copying
	e.rows, e.open, e.copying = 0, false, false
	switch err := e.endTable(); {
	case err != nil, e.printer.JSON, copying, hadTable && !e.printer.Terminal:
		return err
	case hadTable:
		return e.printer.Line(output.Faint, "("+plural.Count(rows, "row", "rows")+")")
	}
	return e.printer.Line(output.Plain, tag)
}

// copyOut prints a row of COPY: on a terminal without control characters, except for tabs between its fields.
func (e *exchange) copyOut(row []byte) error {
	if e.printer.Terminal {
		fields := bytes.Split(bytes.TrimSuffix(row, []byte("\n")), []byte("\t"))
		for i, field := range fields {
			fields[i] = []byte(output.Escape(string(field)))
		}
		row = append(bytes.Join(fields, []byte("\t")), '\n')
	}
	_, err := e.lines.Write(row)
	return err
}
