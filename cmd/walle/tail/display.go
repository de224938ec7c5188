package tail

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/row"
	"github.com/walle-log/walle/internal/statelog"
	"github.com/walle-log/walle/query/copyformat"
)

// The first columns of every stream.
const (
	idColumn   = 0
	timeColumn = 2
)

// display prints entries.
type display struct {
	printer output.Printer
	lines   output.LineBuffer         // for the printer's output, if that is not a table
	raw     bool                      // values are printed even if a line cannot hold them
	begun   bool                      // a plain line has been printed
	table   *output.Table             // only on a terminal
	fields  []pgconn.FieldDescription // of the table
}

func newDisplay(printer output.Printer, raw bool) *display {
	return &display{printer: printer, lines: output.NewLineBuffer(printer.Out), raw: raw}
}

// show prints an entry, which has all columns of its stream. A line may be held back until d.lines is flushed. The
// entries of a service are decoded, except in plain lines and with --raw.
func (d *display) show(entry output.Record, ofService bool) error {
	var line []byte
	switch declared := row.Row(entry).Declared(); {
	case d.printer.JSON && ofService:
		line = row.Row(entry).AppendDecodedEntry(d.lines.AvailableBuffer())
	case d.printer.JSON:
		line = row.Row(entry).AppendEntry(d.lines.AvailableBuffer())
	case d.printer.Terminal:
		if len(declared.Fields) == 1 {
			value, _ := declared.Line()
			if ofService && !d.raw && declared.HoldsBytes() {
				value = labelled(value)
			}
			declared.Values = [][]byte{value}
		}
		return d.addRow(entry, output.Record(declared))
	case len(declared.Fields) > 1:
		line = declared.AppendObject(d.lines.AvailableBuffer())
	default:
		return d.showPlain(entry.Values[idColumn], declared)
	}
	_, err := d.lines.Write(line)
	return err
}

// labelled returns an entry of the Go client's Replicate as its label in brackets, and the bytes of its command.
func labelled(data []byte) []byte {
	label, shown := statelog.Decode(data)
	if label == "" {
		return data
	}
	return fmt.Appendf(nil, "[%s] %s", label, shown)
}

// showPlain prints the only column of an entry, as COPY … (FORMAT lines) does.
func (d *display) showPlain(id []byte, declared row.Row) error {
	value, obstacle := declared.Line()
	if obstacle != "" && !d.raw {
		return fmt.Errorf("the value of entry %s %s, which a plain line cannot show. --json prints every value "+
			"exactly, and --raw prints it anyway", id, obstacle)
	}
	_, err := d.lines.Write(copyformat.AppendLine(d.lines.AvailableBuffer(), value, !d.begun && !d.raw))
	d.begun = true
	return err
}

func (d *display) addRow(entry, declared output.Record) error {
	if !slices.Equal(d.fields, declared.Fields) { // the first entry, or the columns have changed
		if err := d.flush(); err != nil {
			return err
		}
		d.fields = slices.Clone(declared.Fields)
		d.table = d.printer.LiveTable(append(
			[]output.Column{output.Right("entry_id"), output.Left("appended_at")}, declared.Columns()...)...)
	}
	var at time.Time
	err := entry.Types.Scan(pgtype.TimestamptzOID, pgtype.TextFormatCode, entry.Values[timeColumn], &at)
	return cmp.Or(err, d.table.Add(append([]output.Cell{
		output.Cyan.Cell(string(entry.Values[idColumn])),
		output.Faint.Cell(at.Local().Format(time.DateTime + ".000")),
	}, declared.Cells()...)...))
}

func (d *display) flush() error {
	if d.table == nil {
		return d.lines.Flush()
	}
	return d.table.Flush()
}
