package row

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// systemColumns is how many columns every stream begins with: entry_id, term and appended_at.
const systemColumns = 3

const (
	exactKey     = "walle.exact"
	base64Suffix = "_base64"
)

// Row is a row of a query, with its values as text. The session must have DateStyle ISO and bytea_output hex.
type Row struct {
	Fields []pgconn.FieldDescription
	Values [][]byte // nil is null
	Types  *pgtype.Map
}

// Declared returns the declared columns of a row that has all columns of its stream.
func (r Row) Declared() Row { return Row{r.Fields[systemColumns:], r.Values[systemColumns:], r.Types} }

// Line returns the value of a row with one column, without a line ending. If the line could not be read back as the
// same value, the result obstacle says why, in words that can follow "the value".
func (r Row) Line() (line []byte, obstacle string) {
	switch line = bytesOf(r.Fields[0].DataTypeOID, r.Values[0]); {
	case line == nil:
		obstacle = "is null"
	case bytes.IndexByte(line, '\n') >= 0:
		obstacle = "contains a line feed"
	case bytes.HasSuffix(line, []byte("\r")):
		obstacle = "ends with a carriage return"
	}
	return line, obstacle
}

// bytesOf returns the bytes of a bytea, and the text of any other type.
func bytesOf(oid uint32, text []byte) []byte {
	if digits, ok := bytes.CutPrefix(text, []byte(`\x`)); ok && oid == pgtype.ByteaOID {
		if data, err := hex.AppendDecode([]byte{}, digits); err == nil {
			return data
		}
	}
	return text
}

// AppendObject appends the row as a line of JSON from which ParseObject gets the same values.
func (r Row) AppendObject(to []byte) []byte {
	to, inexact := r.appendMembers(append(to, '{'))
	if inexact.Fields != nil {
		to, _ = inexact.appendMembers(append(to, `,"`+exactKey+`":{`...))
		to = append(to, '}')
	}
	return append(to, "}\n"...)
}

// AppendEntry is AppendObject for a row that has all columns of its stream.
func (r Row) AppendEntry(to []byte) []byte {
	if only := r.Fields[systemColumns]; r.Declared().HoldsBytes() {
		data, _ := r.Declared().Line()
		only.DataTypeOID = pgtype.TextOID
		if !utf8.Valid(data) {
			only.Name, data = only.Name+base64Suffix, base64.StdEncoding.AppendEncode(nil, data)
		}
		r.Fields = append(slices.Clip(r.Fields[:systemColumns]), only)
		r.Values = append(slices.Clip(r.Values[:systemColumns]), data)
	}
	return r.AppendObject(to)
}

// MarshalJSON returns an object with the columns, and no other member.
func (r Row) MarshalJSON() ([]byte, error) {
	object, _ := r.appendMembers([]byte{'{'})
	return append(object, '}'), nil
}

// appendMembers appends the columns as JSON members. It also returns, as columns of type text, the values that JSON
// cannot represent exactly.
func (r Row) appendMembers(to []byte) (_ []byte, inexact Row) {
	inexact.Types = r.Types
	for i, f := range r.Fields {
		if i > 0 {
			to = append(to, ',')
		}
		e := encoder{types: r.Types, out: append(appendString(to, f.Name), ':')}
		e.value(f.DataTypeOID, r.Values[i])
		to = e.out
		if e.inexact {
			inexact.Fields = append(inexact.Fields, pgconn.FieldDescription{Name: f.Name, DataTypeOID: pgtype.TextOID})
			inexact.Values = append(inexact.Values, r.Values[i])
		}
	}
	return to, inexact
}
