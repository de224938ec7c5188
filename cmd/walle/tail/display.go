package tail

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/output"
)

// The first columns of every stream.
const (
	idColumn      = 0
	timeColumn    = 2
	systemColumns = 3
)

// display prints entries.
type display struct {
	printer output.Printer
	table   *output.Table             // only on a terminal
	fields  []pgconn.FieldDescription // of the table
}

// show prints an entry, which has all columns of its stream.
func (d *display) show(entry output.Record) error {
	if err := d.decodeBytes(&entry); err != nil {
		return err
	}
	declared := entry
	declared.Fields, declared.Values = entry.Fields[systemColumns:], entry.Values[systemColumns:]
	switch {
	case d.printer.JSON:
		return d.printer.Object(entry)
	case d.printer.Terminal:
		return d.addRow(entry, declared)
	case len(declared.Fields) > 1:
		return d.printer.Object(declared)
	}
	_, err := d.printer.Out.Write(append(slices.Clip(declared.Values[0]), '\n'))
	return err
}

// decodeBytes replaces the hexadecimal data of a stream of bytes by the bytes themselves. JSON can hold only text, so
// there any other data is in base64, under another name.
func (d *display) decodeBytes(entry *output.Record) error {
	field, text := entry.Fields[systemColumns], entry.Values[systemColumns]
	if len(entry.Fields) > systemColumns+1 || field.DataTypeOID != pgtype.ByteaOID || text == nil {
		return nil
	}
	data, err := hex.AppendDecode([]byte{}, text[len(`\x`):])
	if d.printer.JSON && !utf8.Valid(data) {
		field.Name, data = field.Name+"_base64", base64.StdEncoding.AppendEncode(nil, data)
	}
	entry.Fields = append(slices.Clip(entry.Fields[:systemColumns]), field)
	entry.Values = append(slices.Clip(entry.Values[:systemColumns]), data)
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
		return nil
	}
	return d.table.Flush()
}
