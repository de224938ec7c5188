package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/appender"
	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/query/copyformat"
)

// form has the statements that send lines to a stream of bytes, or rows to a stream with columns.
type form interface {
	// queueFirst adds the INSERT of a line, which returns entry_id and term in binary format.
	queueFirst(b *pgconn.Batch, id int64, line []byte)
	copyStatement() string
	// confirm returns an error if the lines that were just sent may have gone into other columns.
	confirm(ctx context.Context, conn *pgx.Conn) error
	// appendRow appends a line as a row of COPY's binary format.
	appendRow(buf, line []byte) []byte
	// repeat sends the lines again, as an exact retry of existing entries. The parameter first is the id of the first
	// of those entries.
	repeat(ctx context.Context, conn *pgx.Conn, first int64, lines [][]byte) error
	// columnList names the columns that a line fills.
	columnList() string
	// stored calls the function use with the values that a query would return for each line, in binary format. It
	// appends nothing.
	stored(ctx context.Context, conn *pgx.Conn, lines [][]byte, use func(values [][]byte)) error
}

var inBinary = []int16{pgx.BinaryFormatCode}

func bigint(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

type byteForm struct{ stream string }

func (f byteForm) queueFirst(b *pgconn.Batch, id int64, line []byte) {
	b.ExecParams("INSERT INTO "+f.stream+" (entry_id, data) VALUES ($1, $2) RETURNING entry_id, term",
		[][]byte{bigint(id), line}, nil, inBinary, inBinary)
}

func (f byteForm) copyStatement() string {
	return "COPY " + f.stream + " (data) FROM STDIN (FORMAT binary)"
}

func (byteForm) appendRow(buf, line []byte) []byte {
	buf = binary.BigEndian.AppendUint16(buf, 1) // columns
	return append(binary.BigEndian.AppendUint32(buf, uint32(len(line))), line...)
}

func (f byteForm) repeat(ctx context.Context, conn *pgx.Conn, first int64, lines [][]byte) error {
	_, err := conn.Exec(ctx, "INSERT INTO "+f.stream+` (entry_id, data) SELECT $1::bigint + n - 1, line
		FROM unnest($2::bytea[]) WITH ORDINALITY AS lines (line, n) ON CONFLICT DO NOTHING`, first, lines)
	return err
}

func (byteForm) confirm(context.Context, *pgx.Conn) error { return nil }

func (byteForm) columnList() string { return "data" }

func (byteForm) stored(_ context.Context, _ *pgx.Conn, lines [][]byte, use func([][]byte)) error {
	for i := range lines {
		use(lines[i : i+1])
	}
	return nil
}

// rowForm is the form for a stream with columns. It sends values by position rather than by name, so that values still
// reach the right columns if two columns swap their names during the load.
type rowForm struct {
	stream    string
	columns   []table.Column // the stream's columns, as the session has found them
	generates bool           // the stream has generated columns, so the statements must list their columns
}

// newRowForm returns the form for a stream. The parameter made lists the columns for which the rows were converted.
// newRowForm fails unless the stream's columns still begin with these.
func newRowForm(ctx context.Context, conn *pgx.Conn, stream string, made []table.Column) (rowForm, error) {
	columns, err := readColumns(ctx, conn, stream)
	if err != nil {
		return rowForm{}, err
	}
	generates := slices.ContainsFunc(columns, isGenerated)
	columns = withoutOmitted(columns, made)
	same := func(a, b table.Column) bool { return a.Number == b.Number && a.Type == b.Type && a.Typmod == b.Typmod }
	if len(columns) < len(made) || !slices.EqualFunc(columns[:len(made)], made, same) {
		return rowForm{}, fmt.Errorf("stream %s has other columns than when the command began", stream)
	}
	for i := range made { // a converted row omits trailing values that equal the old defaults, so keep those defaults
		columns[i].Default = made[i].Default
	}
	return rowForm{pgx.Identifier{stream}.Sanitize(), columns, generates}, nil
}

// insert returns an INSERT up to its VALUES.
func (f rowForm) insert() string {
	if f.generates {
		return "INSERT INTO " + f.stream + " (" + f.columnList() + ") OVERRIDING SYSTEM VALUE"
	}
	return "INSERT INTO " + f.stream
}

// digest returns a hash of everything that determines how a line is stored.
func (f rowForm) digest() uint64 {
	var columns [][]byte
	for _, c := range f.columns {
		columns = append(columns, fmt.Appendf(nil, "%d %d %d %t %s", c.Number, c.Type, c.Typmod, c.Default == nil, c.Default))
	}
	return newDigest().with(columns).sum()
}

func (f rowForm) queueFirst(b *pgconn.Batch, _ int64, row []byte) {
	b.ExecParams(f.insert()+" VALUES ("+parameters(len(f.columns))+") RETURNING entry_id, term",
		table.Values(row, f.columns), nil, inBinary, inBinary)
}

func (f rowForm) copyStatement() string {
	if f.generates {
		return "COPY " + f.stream + " (" + f.columnList() + ") FROM STDIN (FORMAT binary)"
	}
	return "COPY " + f.stream + " FROM STDIN (FORMAT binary)"
}

// confirm checks that no column was dropped. Values are sent by position. So if as many columns were added as dropped,
// the node has put values into the wrong columns without an error.
func (f rowForm) confirm(ctx context.Context, conn *pgx.Conn) error {
	rows, _ := conn.Query(ctx, "SELECT attnum FROM pg_attribute WHERE attrelid = to_regclass($1) AND attisdropped", "public."+f.stream)
	dropped, err := pgx.CollectRows(rows, pgx.RowTo[int16])
	for _, c := range f.columns {
		if slices.Contains(dropped, c.Number) {
			return appender.LostError(fmt.Sprintf("column %q has been dropped", c.Name))
		}
	}
	return err
}

func (f rowForm) appendRow(buf, row []byte) []byte { return table.AppendCopyRow(buf, row, f.columns) }

func (f rowForm) columnList() string {
	var names []string
	for _, c := range f.columns {
		names = append(names, pgx.Identifier{c.Name}.Sanitize())
	}
	return strings.Join(names, ", ")
}

// stored asks the node how it would store the rows, since the node rounds numbers and rewrites jsonb.
func (f rowForm) stored(ctx context.Context, conn *pgx.Conn, rows [][]byte, use func([][]byte)) error {
	insert, err := conn.PgConn().Prepare(ctx, "stored", fmt.Sprintf("%s VALUES (%s) RETURNING %s",
		f.insert(), parameters(len(f.columns)), f.columnList()), nil)
	if err != nil {
		return err
	}
	b := new(pgconn.Batch)
	b.ExecParams("BEGIN", nil, nil, nil, nil)
	b.ExecParams("SET CONSTRAINTS ALL DEFERRED", nil, nil, nil, nil) // the keys may exist
	for _, row := range rows {
		b.ExecPrepared(insert.Name, table.Values(row, f.columns), inBinary, inBinary)
	}
	b.ExecParams("ROLLBACK", nil, nil, nil, nil)
	b.ExecParams("DEALLOCATE stored", nil, nil, nil, nil)
	results := conn.PgConn().ExecBatch(ctx, b)
	for results.NextResult() {
		r := results.ResultReader()
		for r.NextRow() {
			use(r.Values())
		}
		_, _ = r.Close() // results has the error
	}
	return results.Close()
}

func (f rowForm) repeat(ctx context.Context, conn *pgx.Conn, first int64, rows [][]byte) error {
	insert, err := conn.PgConn().Prepare(ctx, "", fmt.Sprintf(
		"INSERT INTO %s (%s, entry_id) VALUES (%s) ON CONFLICT DO NOTHING",
		f.stream, f.columnList(), parameters(len(f.columns)+1)), nil)
	if err != nil {
		return err
	}
	b := new(pgconn.Batch)
	for i, row := range rows {
		b.ExecPrepared(insert.Name, append(table.Values(row, f.columns), bigint(first+int64(i))), inBinary, nil)
	}
	return conn.PgConn().ExecBatch(ctx, b).Close()
}

// parameters returns "$1, $2, …".
func parameters(n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprint("$", i+1)
	}
	return strings.Join(list, ", ")
}

// copyInput presents lines as the input of COPY … (FORMAT binary). pgx's CopyFrom is not used, because it needs the
// privilege SELECT.
type copyInput struct {
	form   form
	lines  [][]byte
	buf    []byte // nil before the header
	unread []byte // the end of buf
}

func (in *copyInput) Read(p []byte) (int, error) {
	if len(in.unread) == 0 {
		if len(in.lines) == 0 {
			return 0, io.EOF
		}
		in.fill(len(p))
	}
	n := copy(p, in.unread)
	in.unread = in.unread[n:]
	return n, nil
}

// fill encodes as many of the next lines as are likely to fit into size bytes, and at least one.
func (in *copyInput) fill(size int) {
	buf := in.buf[:0]
	if buf == nil {
		buf = append(buf, copyformat.BinaryHeader...)
	}
	for more := true; more; more = len(in.lines) > 0 && len(buf)+len(in.lines[0])+64 < size {
		buf, in.lines = in.form.appendRow(buf, in.lines[0]), in.lines[1:]
	}
	if len(in.lines) == 0 {
		buf = append(buf, copyformat.BinaryTrailer...)
	}
	in.buf, in.unread = buf, buf
}
