package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// row is the declared columns of an entry.
type row struct {
	columns []pgconn.FieldDescription
	values  [][]byte
	scanned *positions // shared by all rows of its Client
}

// epoch is 2000-01-01, from which PostgreSQL counts, in microseconds since 1970.
const epoch = 946_684_800_000_000

func timestamp(value []byte) time.Time { return time.UnixMicro(epoch + bigint(value)) }

// entryOf copies a row that begins with all columns of a stream.
func (c *conn) entryOf(columns []pgconn.FieldDescription, values [][]byte) Entry {
	e := Entry{Time: timestamp(values[2])}
	e.Entry, e.Term = bigint(values[0]), bigint(values[1])
	if holdsBytes(columns[systemColumns:]) {
		e.Data = slices.Clone(values[systemColumns])
	} else {
		e.row = &row{columns[systemColumns:], cloneRow(values[systemColumns:len(columns)]), &c.client.scanned}
		if beginsWithBytes(e.row.columns) {
			e.Data = e.row.values[0]
		}
	}
	return e
}

// scan runs a query that returns all columns of a stream. If visit fails, the connection is unusable.
func (c *conn) scan(sql string, visit func(Entry) error, args ...any) error {
	c.send(sql, args...)
	_, err := c.eachRow(func(columns []pgconn.FieldDescription, v [][]byte) error { return visit(c.entryOf(columns, v)) })
	return err
}

// complete adds what a scanned row does not say about itself: its stream, and whether its first column is the version.
func (e *Entry) complete(stream int64, versioned bool) {
	e.Stream = stream
	if versioned {
		e.Version = bigint(e.row.values[0])
		e.row.columns, e.row.values = e.row.columns[1:], e.row.values[1:]
	}
}

// size estimates the bytes that an entry takes in memory.
func (e Entry) size() int {
	_, values := e.Raw()
	bytes := 160 + 24*len(values)
	for _, v := range values {
		bytes += len(v)
	}
	return bytes
}

// typeMaps is a pool, because a pgtype.Map is not safe for concurrent use.
var typeMaps = sync.Pool{New: func() any { return pgtype.NewMap() }}

// holdsBytes reports whether these are the columns of a stream that was created without a column list.
func holdsBytes(columns []pgconn.FieldDescription) bool {
	return len(columns) == 1 && beginsWithBytes(columns)
}

// beginsWithBytes is like holdsBytes, but also accepts a stream that began with the same column as a stream of bytes,
// and has since gained more columns.
func beginsWithBytes(columns []pgconn.FieldDescription) bool {
	return len(columns) > 0 && columns[0].Name == "data" && columns[0].DataTypeOID == pgtype.ByteaOID
}

func columnList(columns []pgconn.FieldDescription) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = pgx.Identifier{c.Name}.Sanitize()
	}
	return strings.Join(names, ", ")
}

// Scan copies the entry's declared columns into dest, in their order, as pgx does for a row. A nil skips a column.
// There may be more columns than destinations, so a reader keeps working when one is added. Scan fails if this
// Client has scanned the same number of columns before, and one of those has since been dropped, because the
// destinations would now get other columns.
func (e Entry) Scan(dest ...any) error {
	columns, values := e.Raw()
	if len(dest) > len(columns) {
		return fmt.Errorf("%d destinations for the columns %s", len(dest), columnList(columns))
	}
	if e.row != nil {
		e.row.scanned.note(columns[:len(dest)])
		if err := e.row.scanned.check(columns[:len(dest)]); err != nil {
			return err
		}
	}
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	return pgx.ScanRow(types, columns[:len(dest)], values[:len(dest)], dest...)
}

// Raw returns the entry's declared columns, and their values in the format that each column names. A nil value is null.
// Do not change either slice.
func (e Entry) Raw() (columns []pgconn.FieldDescription, values [][]byte) {
	if e.row != nil {
		return e.row.columns, e.row.values
	}
	data := pgconn.FieldDescription{Name: "data", DataTypeOID: pgtype.ByteaOID, Format: pgtype.BinaryFormatCode}
	return []pgconn.FieldDescription{data}, [][]byte{e.Data}
}

// AppendRow is Append for a stream with columns. It takes the values of the declared columns in their order, in any form
// that pgx accepts as a parameter. Columns without a value get their defaults.
func (c *Claim) AppendRow(ctx context.Context, values ...any) (Position, error) {
	at, err := c.appendRow(ctx, values)
	if errors.Is(err, errTooManyValues) || isUnencodable(err) || hasCode(err, codeNoColumn, codeOutOfRange) {
		// A column may have been added, widened, renamed or dropped.
		err = c.candidate.client.ask(ctx, c.stream, func(conn *conn) error {
			columns, err := c.stream.columns(conn)
			if err == nil {
				c.columns.Store(&columns)
			}
			return err
		})
		if err == nil {
			return c.appendRow(ctx, values)
		}
	}
	return at, err
}

var errTooManyValues = errors.New("more values than columns")

func (c *Claim) appendRow(ctx context.Context, values []any) (Position, error) {
	columns := *c.columns.Load()
	switch {
	case len(values) == 0:
		return Position{}, errors.New("a row needs at least one value")
	case len(values) > len(columns):
		return Position{}, fmt.Errorf("%w: stream %q has %s", errTooManyValues, string(c.stream), columnList(columns))
	}
	p := &Pending{columns: columns[:len(values)], cost: entryOverhead, done: make(chan struct{})}
	written := &c.candidate.client.written
	err := written.check(p.columns)
	if err != nil {
		return Position{}, err
	}
	if p.values, err = encodeRow(columns, values); err != nil {
		return Position{}, err
	}
	for _, text := range p.values {
		p.cost += int64(len(text))
	}
	if err := c.enqueue(ctx, p); err != nil {
		return Position{}, err
	}
	at, err := p.Wait(ctx)
	if err == nil {
		written.note(p.columns)
	}
	return at, err
}

// unencodable is the error for a value that does not fit the type which its column had when the client last asked.
type unencodable struct{ error }

func (e unencodable) Unwrap() error { return e.error }

func isUnencodable(err error) bool {
	_, ok := errors.AsType[unencodable](err)
	return ok
}

// encodeRow returns the values of the first columns as text.
func encodeRow(columns []pgconn.FieldDescription, values []any) (texts [][]byte, err error) {
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)
	texts = make([][]byte, len(values))
	for i, v := range values {
		if v == Default {
			return nil, fmt.Errorf("column %q: only Publish takes Default", columns[i].Name)
		}
		if id, ok := v.([]byte); ok && len(id) == 16 && columns[i].DataTypeOID == pgtype.UUIDOID { // pgx would treat a []byte as text
			v = [16]byte(id)
		}
		if texts[i], err = types.Encode(columns[i].DataTypeOID, pgtype.TextFormatCode, v, []byte{}); err != nil {
			return nil, unencodable{fmt.Errorf("column %q: %w", columns[i].Name, err)}
		}
	}
	return texts, nil
}
