package row

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"
)

// freeTexts are the types whose values could be a spreadsheet formula. In other types, a leading minus is part of the
// value.
var freeTexts = []uint32{pgtype.TextOID, pgtype.VarcharOID, pgtype.BPCharOID, pgtype.NameOID, pgtype.XMLOID}

// AppendCSVHeader appends a line with the names of the columns.
func (r Row) AppendCSVHeader(to []byte) []byte {
	for _, f := range r.Fields {
		to = append(appendCSVText(to, []byte(f.Name)), ',')
	}
	return append(to[:len(to)-1], "\r\n"...)
}

// AppendCSV appends the row as a record of CSV.
func (r Row) AppendCSV(to []byte) []byte {
	for i, f := range r.Fields {
		switch text := r.Values[i]; {
		case text == nil, IsNumber(f.DataTypeOID) && json.Valid(text): // NaN is not valid JSON, so it is quoted
			to = append(to, text...)
		case f.DataTypeOID == pgtype.ByteaOID:
			to = appendCSVText(to, readableBytea(text))
		case slices.Contains(freeTexts, f.DataTypeOID):
			to = appendCSVText(to, text)
		default:
			to = appendQuoted(to, "", text)
		}
		to = append(to, ',')
	}
	return append(to[:len(to)-1], "\r\n"...)
}

// readableBytea returns the raw bytes of a bytea if they are plain text that bytea's input would read back unchanged.
// Otherwise it returns the hexadecimal form.
func readableBytea(hex []byte) []byte {
	data := bytesOf(pgtype.ByteaOID, hex)
	special := func(r rune) bool { return r == '\\' || unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) }
	if !utf8.Valid(data) || bytes.ContainsFunc(data, special) {
		return hex
	}
	return data
}

// appendCSVText puts an apostrophe before a formula.
func appendCSVText(to, text []byte) []byte {
	if NeedsApostrophe(string(text)) {
		return appendQuoted(to, "'", text)
	}
	return appendQuoted(to, "", text)
}

// appendQuoted always quotes the text, so that an empty text differs from null. encoding/csv cannot do that.
func appendQuoted(to []byte, prefix string, text []byte) []byte {
	to = append(append(to, '"'), prefix...)
	to = append(to, bytes.ReplaceAll(text, []byte(`"`), []byte(`""`))...)
	return append(to, '"')
}

// NeedsApostrophe reports whether a spreadsheet would evaluate a text as a formula. It is also true for a formula that
// already begins with apostrophes. That keeps the escaping reversible: a reader can always remove the first apostrophe
// before a formula.
func NeedsApostrophe(text string) bool {
	visible := strings.TrimLeftFunc(strings.TrimLeft(text, "'"), func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) })
	first, _ := utf8.DecodeRuneInString(visible)
	return strings.ContainsRune("=+-@＝＋－＠", first)
}
