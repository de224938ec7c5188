package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
	"unicode"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// Object prints a value as a line of JSON.
func (p Printer) Object(value any) error {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return err
	}
	line := make([]byte, 0, encoded.Len())
	for _, r := range encoded.String() { // JSON allows these control characters, and only in strings
		if r >= unicode.MaxASCII && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) {
			line = fmt.Appendf(line, `\u%04x`, r)
		} else {
			line = append(line, string(r)...)
		}
	}
	_, err := p.Out.Write(line)
	return err
}

// Record is a row of a query, with its values as text. Its JSON is like that of PostgreSQL's row_to_json. Numbers are
// never parsed, so they keep all their digits.
type Record struct {
	Fields []pgconn.FieldDescription
	Values [][]byte // nil is null
	Types  *pgtype.Map
}

// MarshalJSON returns an object with the columns in their order.
func (r Record) MarshalJSON() ([]byte, error) {
	object := []byte{'{'}
	for i, f := range r.Fields {
		if i > 0 {
			object = append(object, ',')
		}
		object = append(appendString(object, f.Name), ':')
		object = r.appendValue(object, f.DataTypeOID, r.Values[i])
	}
	return append(object, '}'), nil
}

func appendString(to []byte, text string) []byte {
	b := bytes.NewBuffer(to)
	encoder := json.NewEncoder(b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // a string always has an encoding
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

func (r Record) appendValue(to []byte, oid uint32, text []byte) []byte {
	switch {
	case text == nil:
		return append(to, "null"...)
	case oid == pgtype.BoolOID:
		return fmt.Append(to, string(text) == "t")
	case (isNumber(oid) || oid == pgtype.JSONOID || oid == pgtype.JSONBOID) && json.Valid(text): // NaN is not
		return append(to, text...)
	case oid == pgtype.TimestamptzOID:
		if t, ok := r.time(text); ok {
			return appendString(to, t.UTC().Format(time.RFC3339Nano))
		}
	}
	if element, ok := ElementType(r.Types, oid); ok {
		var array pgtype.Array[pgtype.Text]
		if r.Types.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, text, &array) == nil {
			return r.appendArray(to, element, array.Dims, array.Elements)
		}
	}
	return appendString(to, string(text))
}

func (r Record) appendArray(to []byte, oid uint32, dims []pgtype.ArrayDimension, elements []pgtype.Text) []byte {
	switch {
	case len(elements) == 0:
		return append(to, "[]"...)
	case len(dims) == 0 && !elements[0].Valid:
		return append(to, "null"...)
	case len(dims) == 0:
		return r.appendValue(to, oid, []byte(elements[0].String))
	}
	to = append(to, '[')
	for each := len(elements) / int(dims[0].Length); len(elements) > 0; elements = elements[each:] {
		to = append(r.appendArray(to, oid, dims[1:], elements[:each]), ',')
	}
	return append(to[:len(to)-1], ']')
}

// time parses a timestamptz. It fails for infinity, and if DateStyle is not ISO.
func (r Record) time(text []byte) (t time.Time, ok bool) {
	err := r.Types.Scan(pgtype.TimestamptzOID, pgtype.TextFormatCode, text, &t)
	return t, err == nil
}

// ElementType returns the type of the elements, if oid is that of an array.
func ElementType(types *pgtype.Map, oid uint32) (uint32, bool) {
	if t, ok := types.TypeForOID(oid); ok {
		if array, ok := t.Codec.(*pgtype.ArrayCodec); ok {
			return array.ElementType.OID, true
		}
	}
	return 0, false
}

func isNumber(oid uint32) bool {
	switch oid {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID:
		return true
	}
	return false
}

// Columns returns the head of a table of such records.
func (r Record) Columns() []Column {
	columns := make([]Column, len(r.Fields))
	for i, f := range r.Fields {
		columns[i] = Column{Title: f.Name, Right: isNumber(f.DataTypeOID)}
	}
	return columns
}

// Cells returns the values. A null is empty, as in psql.
func (r Record) Cells() []Cell {
	cells := make([]Cell, len(r.Values))
	for i, value := range r.Values {
		cells[i].Text = string(value)
	}
	return cells
}
