package row

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"
)

// encoder writes one value as JSON. Numbers are never parsed, so they keep all their digits.
type encoder struct {
	types   *pgtype.Map
	out     []byte
	inexact bool // reading the JSON back would give a different value
}

func (e *encoder) value(oid uint32, text []byte) {
	switch {
	case text == nil:
		e.out = append(e.out, "null"...)
	case oid == pgtype.BoolOID:
		e.out = fmt.Append(e.out, string(text) == "t")
	case IsNumber(oid) && json.Valid(text): // NaN is not valid JSON
		e.out = append(e.out, text...)
	case isJSON(oid) && jsontext.Value(text).IsValid(lenient...):
		e.document(oid, text)
	case oid == pgtype.TimestamptzOID:
		e.out = appendString(e.out, e.moment(text))
	default:
		e.arrayOrString(oid, text)
	}
}

// document writes a json or jsonb value. Type json preserves its text, so its spaces are kept if the text is a single
// line.
func (e *encoder) document(oid uint32, text []byte) {
	written := bytes.TrimSpace(text)
	if oid == pgtype.JSONBOID || bytes.ContainsAny(written, "\t\r\n") {
		written = compact(written)
	}
	written = EscapeControls(written)
	e.out = append(e.out, written...)
	e.inexact = e.inexact || string(written) == "null" || oid == pgtype.JSONOID && !bytes.Equal(written, text)
}

// moment formats a timestamptz as in RFC 3339. It returns the text unchanged if RFC 3339 cannot express it, as for
// infinity and 44 BC.
func (e *encoder) moment(text []byte) string {
	var t pgtype.Timestamptz
	if t.Scan(string(text)) != nil || t.InfinityModifier != pgtype.Finite || t.Time.UTC().Year() < 1 {
		return string(text)
	}
	return t.Time.UTC().Format(time.RFC3339Nano)
}

func (e *encoder) arrayOrString(oid uint32, text []byte) {
	if element, ok := elementType(e.types, oid); ok {
		var array pgtype.Array[pgtype.Text]
		if e.types.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, text, &array) == nil {
			hasBounds := text[0] == '['
			e.inexact = hasBounds || isJSON(element) && len(array.Dims) > 1
			e.array(element, array.Dims, array.Elements)
			return
		}
	}
	e.out = appendString(e.out, string(text))
}

func (e *encoder) array(oid uint32, dims []pgtype.ArrayDimension, elements []pgtype.Text) {
	switch {
	case len(elements) == 0:
		e.out = append(e.out, "[]"...)
	case len(dims) == 0 && !elements[0].Valid:
		e.value(oid, nil)
	case len(dims) == 0:
		e.value(oid, []byte(elements[0].String))
	default:
		e.out = append(e.out, '[')
		for each := len(elements) / int(dims[0].Length); len(elements) > 0; elements = elements[each:] {
			e.array(oid, dims[1:], elements[:each])
			e.out = append(e.out, ',')
		}
		e.out[len(e.out)-1] = ']'
	}
}

func elementType(types *pgtype.Map, oid uint32) (uint32, bool) {
	if t, ok := types.TypeForOID(oid); ok {
		if array, ok := t.Codec.(*pgtype.ArrayCodec); ok {
			return array.ElementType.OID, true
		}
	}
	return 0, false
}

// IsNumber reports whether the values of a type are numbers.
func IsNumber(oid uint32) bool {
	switch oid {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID:
		return true
	}
	return false
}

func isJSON(oid uint32) bool { return oid == pgtype.JSONOID || oid == pgtype.JSONBOID }

func appendString(to []byte, text string) []byte {
	if isPlain(text) {
		return append(append(append(to, '"'), text...), '"')
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // a string always has an encoding
	return append(to, EscapeControls(bytes.TrimSuffix(b.Bytes(), []byte("\n")))...)
}

// isPlain reports whether a text is printable ASCII that JSON does not escape.
func isPlain(text string) bool {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

// compact removes the spaces from valid JSON.
func compact(text []byte) []byte {
	value := jsontext.Value(bytes.Clone(text))
	_ = value.Compact() // cannot fail: the JSON is valid
	return value
}

// EscapeControls escapes the control characters that JSON allows in strings, and that a terminal would obey.
func EscapeControls(text []byte) []byte {
	var escaped []byte
	for {
		i := bytes.IndexFunc(text, func(r rune) bool {
			return r >= unicode.MaxASCII && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
		})
		switch {
		case i < 0 && escaped == nil:
			return text
		case i < 0:
			return append(escaped, text...)
		}
		r, size := utf8.DecodeRune(text[i:])
		escaped, text = fmt.Appendf(append(escaped, text[:i]...), `\u%04x`, r), text[i+size:]
	}
}
