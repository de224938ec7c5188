package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"
)

// value is one column of a row, as a page shows it.
type value struct {
	Text               string
	Null, Cut, Numeric bool
}

// valueOf formats what a node has sent, in a view: "json", "hex", or else as text. It keeps at most maxBytes of it.
func valueOf(c column, sent []byte, view string, maxBytes int) value {
	data := decoded(c, sent)
	v := value{Null: sent == nil, Cut: len(data) > maxBytes, Numeric: c.Numeric()}
	data = data[:min(len(data), maxBytes)]
	switch {
	case view == "hex" && (c.OID == pgtype.ByteaOID || c.OID == pgtype.TextOID || c.OID == pgtype.VarcharOID):
		v.Text = strings.TrimSuffix(hex.Dump(data), "\n")
	case view == "json":
		v.Text = printable(indented(data))
	default:
		v.Text = printable(data)
	}
	return v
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

// printable escapes bytes that are not UTF-8, and characters that are invisible or reorder the text around them.
func printable(data []byte) string {
	var text strings.Builder
	for len(data) > 0 {
		r, size := utf8.DecodeRune(data)
		switch {
		case r == '\n' || r == '\t':
			text.WriteRune(r)
		case size == 1 && (r == utf8.RuneError || unicode.IsControl(r)):
			fmt.Fprintf(&text, `\x%02x`, data[0])
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			fmt.Fprintf(&text, `\u%04x`, r)
		default:
			text.WriteRune(r)
		}
		data = data[size:]
	}
	return text.String()
}

// maxIndent keeps the size of indented JSON in proportion, however deeply it is nested.
const maxIndent = 16

// indented lays JSON out on lines, without changing its numbers or the order of its keys. It returns other data as is.
func indented(data []byte) []byte {
	var lines bytes.Buffer
	if json.Indent(&lines, bytes.TrimSpace(data), "", "") != nil {
		return data
	}
	var out []byte
	depth := 0
	for line := range bytes.Lines(lines.Bytes()) {
		if line[0] == '}' || line[0] == ']' {
			depth--
		}
		out = append(append(out, strings.Repeat("  ", min(depth, maxIndent))...), line...)
		if bytes.HasSuffix(line, []byte("{\n")) || bytes.HasSuffix(line, []byte("[\n")) {
			depth++
		}
	}
	return out
}
