package console

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/internal/statelog"
)

// value is one column of a row, as a page shows it. It has one of Text, Tokens and Members.
type value struct {
	Label              string // the kind of a service's entry; the other fields then show its command
	Text               string
	Tokens             []token  // JSON on one line
	Members            []member // JSON that can be folded
	Null, Cut, Numeric bool
	Long               bool // a table may clip it, to make room for other columns
}

// shortBytes is the size of a value that a table never clips.
const shortBytes = 20

// display says how values are shown.
type display struct {
	view     string // "text", "hex", or else JSON in colours where a value is JSON
	maxBytes int    // of each value
	oneLine  bool
	decodes  bool // the values are entries of a service
}

// neededBytes returns how many bytes of a value to fetch: enough to show the value, and to tell whether it is cut.
func (d display) neededBytes() int {
	if d.decodes {
		return statelog.MaxHeaderBytes + d.maxBytes + 1
	}
	return d.maxBytes + 1
}

// value formats what a node has sent.
func (d display) value(c column, sent []byte) value {
	label, data := "", decoded(c, sent)
	if d.decodes {
		label, data = statelog.Decode(data)
	}
	v := value{Label: label, Null: sent == nil, Cut: len(data) > d.maxBytes, Numeric: c.Numeric(), Long: len(label)+len(data) > shortBytes}
	inHex := d.view == "hex" && (c.OID == pgtype.ByteaOID || c.textual())
	if inHex {
		data = data[:min(len(data), d.maxBytes)]
	} else {
		data = cutText(data, d.maxBytes)
	}
	switch {
	case inHex && d.oneLine:
		v.Text = fmt.Sprintf("% x", data)
		v.Long = len(v.Text) > shortBytes
	case inHex:
		v.Text = strings.TrimSuffix(hex.Dump(data), "\n")
	case d.view == "text" || !isDocument(data, v.Cut):
		v.Text = string(data)
	case d.oneLine:
		v.Tokens = tokensOf(data)
	default:
		v.Members, _ = membersOf(tokensOf(data), 0)
	}
	return v
}

// cutText returns at most size bytes of a text, and does not cut a character in two.
func cutText(text []byte, size int) []byte {
	if len(text) <= size {
		return text
	}
	for end := size; end >= 0 && end > size-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end]
		}
	}
	return text[:size] // the text is not UTF-8
}

// field is a value with its column, where a row is shown from top to bottom.
type field struct {
	column
	Value value
}

// fields formats the values of a row.
func (d display) fields(columns []column, row [][]byte) []field {
	fields := make([]field, len(columns))
	for i, c := range columns {
		fields[i] = field{c, d.value(c, row[i])}
	}
	return fields
}

// decoded returns the bytes of a bytea, and the text of any other type.
func decoded(c column, sent []byte) []byte {
	if digits, ok := bytes.CutPrefix(sent, []byte(`\x`)); ok && c.OID == pgtype.ByteaOID {
		if data, err := hex.AppendDecode(nil, digits); err == nil {
			return data
		}
	}
	return sent
}
