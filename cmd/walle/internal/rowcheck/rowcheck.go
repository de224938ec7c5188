// Package rowcheck tests rows against the CHECK constraints of a stream, without appending them. A node evaluates the
// conditions in a query, so the test needs no claim and no privilege, and draws no number from a counter.
//
// To test it: go test ./cmd/walle
package rowcheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// One query tests at most batchRows rows. A batch ends earlier if its values reach batchBytes.
const (
	batchRows  = 500
	batchBytes = 1 << 20
)

// A Checker collects rows, and tests them in batches. It uses its connection only within Add and Flush.
type Checker struct {
	conn   *pgx.Conn
	format int16
	full   *pgconn.StatementDescription // the query for batchRows rows, once it is prepared

	names      []string // of the checks
	conditions []string
	read       []column // the given columns that the checks read
	defaults   []string // the other columns that the checks read, as items of a select list

	labels []string // the labels of the rows that are yet to be tested
	values [][]byte // the values of those rows, one for each column in read
	size   int      // of values, in bytes
}

type column struct {
	number     int16
	name, typ  string
	expression string // the column's default
	counter    bool
	given      int // the column's index among the values of a row, or -1
}

// A Violation is a row that the stream would refuse.
type Violation struct {
	Row    string // the row's label
	Reason string
}

func (v *Violation) Error() string { return v.Row + ": " + v.Reason }

// New returns a Checker for rows that have values for the given columns, in one of pgx's formats. It returns nil if
// there is nothing to test. A check that depends on a number from the table's counter is not tested here, only by the
// append itself.
func New(ctx context.Context, conn *pgx.Conn, stream string, given []string, format int16) (*Checker, error) {
	relation := pgx.Identifier{"public", stream}.Sanitize()
	columns, err := readColumns(ctx, conn, relation, given)
	if err != nil {
		return nil, err
	}
	c := &Checker{conn: conn, format: format}
	var name, condition string
	var numbers, needed []int16
	rows, _ := conn.Query(ctx, `SELECT conname, pg_get_expr(conbin, conrelid), conkey FROM pg_constraint
		WHERE conrelid = to_regclass($1) AND contype = 'c' ORDER BY conname`, relation)
	_, err = pgx.ForEachRow(rows, []any{&name, &condition, &numbers}, func() error {
		drawn := func(c column) bool { return c.counter && c.given < 0 && slices.Contains(numbers, c.number) }
		if !slices.ContainsFunc(columns, drawn) {
			c.names, c.conditions, needed = append(c.names, name), append(c.conditions, condition), append(needed, numbers...)
		}
		return nil
	})
	if err != nil || c.names == nil {
		return nil, err
	}
	for _, column := range columns {
		switch {
		case !slices.Contains(needed, column.number):
		case column.given >= 0:
			c.read = append(c.read, column)
		default:
			c.defaults = append(c.defaults, fmt.Sprintf("(%s)::%s AS %s", column.expression, column.typ, column.quoted()))
		}
	}
	return c, nil
}

func (c column) quoted() string { return pgx.Identifier{c.name}.Sanitize() }

func readColumns(ctx context.Context, conn *pgx.Conn, relation string, given []string) ([]column, error) {
	rows, _ := conn.Query(ctx, `SELECT attnum, attname, format_type(atttypid, atttypmod), attidentity <> '',
			coalesce((SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum), 'NULL')
		FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, relation)
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (c column, err error) {
		err = row.Scan(&c.number, &c.name, &c.typ, &c.counter, &c.expression)
		c.counter, c.given = c.counter || strings.HasPrefix(c.expression, "nextval("), slices.Index(given, c.name)
		return c, err
	})
}

// Add adds a copy of a row, in which nil means null. It may return a *Violation, possibly for an earlier row.
func (c *Checker) Add(ctx context.Context, label string, row [][]byte) error {
	c.labels = append(c.labels, label)
	for _, column := range c.read {
		c.values = append(c.values, bytes.Clone(row[column.given]))
		c.size += len(row[column.given])
	}
	if len(c.labels) < batchRows && c.size < batchBytes && len(c.values)+len(c.read) <= math.MaxUint16 {
		return nil
	}
	return c.Flush(ctx)
}

// Flush tests the remaining rows, and returns a *Violation for the first one that fails.
func (c *Checker) Flush(ctx context.Context) error {
	labels, values := c.labels, c.values
	c.labels, c.values, c.size = labels[:0], values[:0], 0
	if len(labels) == 0 {
		return nil
	}
	return c.test(ctx, labels, values)
}

func (c *Checker) test(ctx context.Context, labels []string, values [][]byte) error {
	result := c.run(ctx, len(labels), values)
	refusal, ok := errors.AsType[*pgconn.PgError](result.Err)
	switch aboutValues := ok && strings.HasPrefix(refusal.Code, "22"); {
	case aboutValues && len(labels) == 1:
		return &Violation{labels[0], "a check constraint cannot be evaluated: " + refusal.Message}
	case aboutValues: // an error such as a division by zero does not name its row, so bisect
		half := len(labels) / 2
		if err := c.test(ctx, labels[:half], values[:half*len(c.read)]); err != nil {
			return err
		}
		return c.test(ctx, labels[half:], values[half*len(c.read):])
	case result.Err != nil || len(result.Rows) == 0:
		return result.Err
	}
	var row, check int
	if _, err := fmt.Sscan(string(bytes.Join(result.Rows[0], []byte(" "))), &row, &check); err != nil {
		return err
	}
	return &Violation{labels[row], fmt.Sprintf("the row violates check constraint %q", c.names[check])}
}

// run tests a batch of rows. It prepares the query for a full batch only once, since a node takes much longer to plan
// that query than to run it.
func (c *Checker) run(ctx context.Context, rows int, values [][]byte) *pgconn.Result {
	formats := []int16{c.format}
	if rows < batchRows {
		return c.conn.PgConn().ExecParams(ctx, c.query(rows), values, nil, formats, nil).Read()
	}
	if c.full == nil {
		query := c.query(rows)
		full, err := c.conn.Prepare(ctx, query, query) // pgx derives a name from the text
		if err != nil {
			return &pgconn.Result{Err: err}
		}
		c.full = full
	}
	return c.conn.PgConn().ExecPrepared(ctx, c.full.Name, values, formats, nil).Read()
}

// query returns SQL that finds the index of the first failing row, and the index of its first false check. The two
// results are named entry_id and term, since no declared column can have these names.
func (c *Checker) query(rows int) string {
	var b strings.Builder
	b.WriteString("SELECT * FROM (SELECT entry_id, CASE")
	for i, condition := range c.conditions {
		fmt.Fprintf(&b, " WHEN NOT (%s) THEN %d", condition, i)
	}
	b.WriteString(" END AS term FROM (VALUES ")
	for row := range rows {
		if row > 0 {
			b.WriteString(",")
		}
		fmt.Fprintf(&b, "(%d", row)
		for i, column := range c.read {
			fmt.Fprintf(&b, ",$%d::%s", row*len(c.read)+i+1, column.typ)
		}
		b.WriteString(")")
	}
	b.WriteString(") given (entry_id")
	for _, column := range c.read {
		b.WriteString(", " + column.quoted())
	}
	fmt.Fprintf(&b, "), (SELECT %s) defaults) tested WHERE term IS NOT NULL ORDER BY entry_id LIMIT 1", strings.Join(c.defaults, ", "))
	return b.String()
}
