package work

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	walle "github.com/walle-log/walle/client"
	"github.com/walle-log/walle/cmd/walle/internal/row"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/quote"
)

// input builds the command's input. That is the entry as walle tail writes it into a pipe, except that a single value
// has no line ending. The columns at the worker's start decide the format, so ALTER STREAM does not change it while
// the worker runs.
type input struct {
	names []string // --columns
	whole bool     // --json
	warn  func(string)

	mu      sync.Mutex                // guards what follows
	columns []pgconn.FieldDescription // the columns that the command expects; nil until they are known
	warned  bool

	described []pgconn.FieldDescription // all declared columns at the start; nil after the first entry
	ids       uint16                    // how many system columns precede the declared ones
}

// describe asks the cluster for the stream's columns. A failed query is no error here: Work then reports the cause or
// waits, and the columns of the first entry apply.
func (in *input) describe(ctx context.Context, conn *pgx.Conn, consumer, createOn string) error {
	const query = `SELECT name, writers = 'any' AND key IS NOT NULL FROM walle.streams
		WHERE name = coalesce((SELECT stream FROM walle.consumers WHERE name = $1), $2)`
	defer conn.Exec(ctx, "ROLLBACK")
	if _, err := conn.Exec(ctx, "BEGIN; SET LOCAL walle_client.tables_as_streams = on"); err != nil { // as Work sees them
		return nil
	}
	var name string
	var versioned bool
	if conn.QueryRow(ctx, query, consumer, createOn).Scan(&name, &versioned) != nil {
		return nil
	}
	all, err := conn.Prepare(ctx, "", "SELECT * FROM "+stream.SQL(name))
	if err != nil {
		return nil
	}
	declared := row.Row{Fields: all.Fields, Values: make([][]byte, len(all.Fields))}.Declared().Fields
	if versioned && declared[0].Name == "version" {
		declared = declared[1:]
	}
	in.described, in.ids = slices.Clone(declared), uint16(len(all.Fields)-len(declared))
	if len(in.names) == 0 && !versioned { // with its version, an entry is always JSON
		if err := in.checkForm(ctx, conn, name, declared); err != nil {
			return err
		}
	}
	return in.expect(declared)
}

// checkForm fails if ALTER STREAM has changed whether the input would be a single value or JSON. The command may have
// been written for either, so the user has to choose.
func (in *input) checkForm(ctx context.Context, conn *pgx.Conn, name string, declared []pgconn.FieldDescription) error {
	const query = `SELECT count(*) FILTER (WHERE atthasmissing), count(*) FILTER (WHERE attisdropped)
		FROM pg_attribute WHERE attrelid = $1::text::regclass`
	var added, dropped int
	if err := conn.QueryRow(ctx, query, stream.SQL(name)).Scan(&added, &dropped); err != nil {
		return err
	}
	var names []string
	for _, c := range declared {
		names = append(names, c.Name)
	}
	switch first := quote.Word(names[0]); {
	case in.whole && declared[0].DataTypeOID != pgtype.ByteaOID: // the input is JSON with any number of columns
	case len(names) > 1 && len(names)-added <= 1:
		return fmt.Errorf("stream %s has gained columns, so the command may expect either one value or JSON. Add "+
			"--columns %s for the value, or --columns %s", name, first, quote.Word(strings.Join(names, ",")))
	case len(names) == 1 && dropped > 0:
		return fmt.Errorf("stream %s has lost columns, so the command may expect either one value or JSON. Add "+
			"--columns %s for the value, and also --json for an entry as JSON", name, first)
	}
	return nil
}

// renumberLocked adapts the expected column numbers to those of the first entry. The method describe has numbered a
// table's columns as those of a stream, after the system columns. Work asks for the same numbering by a setting at
// login, but a connection pooler may drop that setting. The numbers in the entries are then lower by in.ids.
func (in *input) renumberLocked(declared []pgconn.FieldDescription) {
	isRenumbered := func(c pgconn.FieldDescription) bool {
		c.TableAttributeNumber += in.ids
		i := indexOf(in.described, c)
		return i >= 0 && in.described[i].Name == c.Name
	}
	if slices.ContainsFunc(declared, isRenumbered) {
		for i := range in.columns {
			in.columns[i].TableAttributeNumber -= in.ids
		}
	}
	in.described = nil
}

func (in *input) expect(declared []pgconn.FieldDescription) error {
	var named []pgconn.FieldDescription
	for _, name := range in.names {
		i := slices.IndexFunc(declared, func(c pgconn.FieldDescription) bool { return c.Name == name })
		if i < 0 {
			return fmt.Errorf("--columns: the stream declares no column %q; walle stream show lists its columns", name)
		}
		named = append(named, declared[i])
	}
	in.columns = named
	if named == nil {
		in.columns = declared
	}
	return nil
}

func (in *input) of(e walle.Entry) ([]byte, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	declared, values := e.Raw()
	if in.described != nil {
		in.renumberLocked(declared)
	}
	if in.columns == nil {
		if err := in.expect(declared); err != nil {
			return nil, err
		}
	}
	r, named := systemColumnsOf(e, in.whole || len(in.names) == 0), len(in.names) > 0
	single := len(r.Declared().Fields)+len(in.columns) == 1
	// JSON can gain and lose members, so its columns need not be fixed. The exception is a bytea as the only column,
	// which walle tail --json encodes differently.
	fixed := named || single && (!in.whole || in.columns[0].DataTypeOID == pgtype.ByteaOID)
	for _, c := range in.columns {
		if i := indexOf(declared, c); i >= 0 {
			c.DataTypeOID = declared[i].DataTypeOID
			r.Fields, r.Values = append(r.Fields, c), append(r.Values, values[i])
		} else if fixed {
			return nil, fmt.Errorf("column %q, which the command reads, was dropped: start it again with other --columns", c.Name)
		}
	}
	for i, c := range declared {
		switch {
		case named || indexOf(in.columns, c) >= 0:
		case fixed:
			in.warnOfLocked(c)
		default:
			r.Fields, r.Values = append(r.Fields, c), append(r.Values, values[i])
		}
	}
	return in.encode(r, single), nil
}

// encode returns the command's input for a row. single says that the command expects only one declared column.
func (in *input) encode(r row.Row, single bool) []byte {
	switch {
	case in.whole && single:
		return r.AppendEntry(nil)
	case in.whole:
		return r.AppendObject(nil)
	case single:
		value, _ := r.Declared().Line() // the value may contain line breaks here
		return value
	}
	return r.Declared().AppendObject(nil)
}

func (in *input) warnOfLocked(added pgconn.FieldDescription) {
	if !in.warned {
		in.warned = true
		in.warn(fmt.Sprintf("the command does not get the new column %q. To keep its input as it is, start it "+
			"with --columns %s from now on", added.Name, quote.Word(in.columns[0].Name)))
	}
}

// indexOf finds a column by its number, which a rename keeps. If the consumer was replaced by one of the same name on
// another stream, the numbers mean nothing, so it compares the names.
func indexOf(columns []pgconn.FieldDescription, wanted pgconn.FieldDescription) int {
	return slices.IndexFunc(columns, func(c pgconn.FieldDescription) bool {
		if c.TableOID != wanted.TableOID {
			return c.Name == wanted.Name
		}
		return c.TableAttributeNumber == wanted.TableAttributeNumber
	})
}

func systemColumnsOf(e walle.Entry, withVersion bool) row.Row {
	r := row.Row{Types: pgtype.NewMap()}
	add := func(name string, oid uint32, value any) {
		r.Fields = append(r.Fields, pgconn.FieldDescription{Name: name, DataTypeOID: oid})
		r.Values = append(r.Values, fmt.Append(nil, value))
	}
	add("entry_id", pgtype.Int8OID, e.Entry)
	add("term", pgtype.Int8OID, e.Term)
	add("appended_at", pgtype.TimestamptzOID, e.Time.UTC().Format("2006-01-02 15:04:05.999999-07"))
	if withVersion && e.Version != 0 {
		add("version", pgtype.Int8OID, e.Version)
	}
	return r
}
