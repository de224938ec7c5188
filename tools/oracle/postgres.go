package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// An answer is what a client sees: the columns' types and the rows as text, or an error.
type answer struct {
	types    []uint32
	rows     []string
	code     string // SQLSTATE, empty if there was no error
	text     string // the error's message
	warnings []string
}

// shownLength is how much of an answer is printed.
const shownLength = 2000

func (a answer) String() string {
	if a.code != "" {
		return a.code + ": " + a.text
	}
	rows := strings.Join(a.rows, "; ")
	if len(rows) > shownLength {
		rows = rows[:shownLength] + "…"
	}
	return strings.Join(append([]string{fmt.Sprintf("%v %s", a.types, rows)}, a.warnings...), "; WARNING: ")
}

// isRefused reports whether the answer says that a feature is not supported.
func (a answer) isRefused() bool {
	return a.code == "0A000" && strings.HasSuffix(a.text, "is not supported")
}

// isTooLarge reports whether the answer says that PostgreSQL cannot build a value of more than 1 GB.
func (a answer) isTooLarge() bool {
	return a.code == "XX000" && strings.HasPrefix(a.text, "invalid memory alloc request size")
}

// rowText formats a row for answer.rows.
func rowText(values []*string) string {
	list := make([]string, len(values))
	for i, v := range values {
		list[i] = "NULL"
		if v != nil {
			list[i] = fmt.Sprintf("%q", *v)
		}
	}
	return strings.Join(list, ", ")
}

// A postgres is one connection to PostgreSQL or to WALLE.
type postgres struct {
	conn     *pgconn.PgConn
	warnings []string // the warnings of the current statement
}

// settings are the settings that both sides start with.
var settings = [][2]string{
	{"timezone", "America/New_York"}, {"datestyle", "ISO, MDY"}, {"intervalstyle", "postgres"}, {"bytea_output", "hex"},
	{"extra_float_digits", "1"},
}

// connect connects to PostgreSQL, and makes the tables that stand for streams.
func connect(ctx context.Context, dsn string) (*postgres, error) {
	setup := []string{"set jit = off"}
	for _, table := range streams {
		setup = append(setup, table.create()...)
	}
	return dial(ctx, dsn, setup...)
}

// dial connects to PostgreSQL or to WALLE with the campaign's settings, and runs some statements.
func dial(ctx context.Context, dsn string, statements ...string) (*postgres, error) {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	p := &postgres{}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { p.warnings = append(p.warnings, n.Message) }
	if p.conn, err = pgconn.ConnectConfig(ctx, config); err != nil {
		return nil, err
	}
	setup := []string{"set client_min_messages = error", "set statement_timeout = '2s'", "set work_mem = '64MB'"}
	for _, s := range settings {
		setup = append(setup, fmt.Sprintf("set %s = '%s'", s[0], s[1]))
	}
	if _, err := p.conn.Exec(ctx, strings.Join(append(setup, statements...), ";")).ReadAll(); err != nil {
		return nil, fmt.Errorf("setup: %w", err)
	}
	return p, nil
}

// ask runs one statement in the extended protocol, with parameters and results in text.
func (p *postgres) ask(ctx context.Context, sql string, args ...string) (answer, error) {
	return p.askTyped(ctx, sql, parameters(args), nil)
}

// askBound is like ask, for a statement that may use two parameters of type bigint: $1 is 5, and $2 is null.
func (p *postgres) askBound(ctx context.Context, sql string) (answer, error) {
	return p.askTyped(ctx, sql, [][]byte{[]byte("5"), nil}, []uint32{pgtype.Int8OID, pgtype.Int8OID})
}

func (p *postgres) askTyped(ctx context.Context, sql string, args [][]byte, types []uint32) (answer, error) {
	p.warnings = nil
	res := p.conn.ExecParams(ctx, sql, args, types, nil, nil)
	var out answer
	for res.NextRow() {
		var row []*string
		for _, v := range res.Values() {
			if v == nil {
				row = append(row, nil)
				continue
			}
			s := string(v)
			row = append(row, &s)
		}
		out.rows = append(out.rows, rowText(row))
	}
	for _, f := range res.FieldDescriptions() {
		out.types = append(out.types, f.DataTypeOID)
	}
	_, err := res.Close()
	out.warnings = p.warnings
	if failed, ok := errors.AsType[*pgconn.PgError](err); ok {
		return answer{code: failed.Code, text: failed.Message}, nil
	}
	return out, err
}

// rows runs a helper query that is not part of the comparison. Values are text, with nil for null.
func (p *postgres) rows(ctx context.Context, sql string, args ...string) ([][][]byte, error) {
	res := p.conn.ExecParams(ctx, sql, parameters(args), nil, nil, nil).Read()
	return res.Rows, res.Err
}

func parameters(args []string) (values [][]byte) {
	for _, a := range args {
		values = append(values, []byte(a))
	}
	return values
}
