package roundtrip

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/encoding/charmap"
)

var copyWays = []*wayIn{
	{name: "COPY text", statements: textFormat.statements},
	{name: "COPY csv", statements: csvFormat.statements},
	{name: "COPY binary", statements: binaryFormat.statements},
	{name: "COPY lines", statements: linesFormat.statements, gives: oneColumn, takes: fitsLine},
	{name: "COPY text with options", statements: latin1Format.statements, takes: fitsLatin1},
	{name: "COPY csv with options", statements: copyQuoted},
	{name: "COPY without a list of columns", statements: copyUnlisted, gives: allColumns},
	{name: "COPY of ids", fits: kind.isClaimed, statements: func(t *trip, b batch) []statement {
		return anyFormat(t.dice).statements(t, b.with(t.ids))
	}},
	{name: "COPY of versions", fits: kind.hasVersions, statements: func(t *trip, b batch) []statement {
		return anyFormat(t.dice).statements(t, b.with(t.versions))
	}},
}

// A copyFormat writes rows exactly as COPY TO must. It therefore produces both the input of COPY FROM and the expected
// output of COPY TO.
type copyFormat struct {
	options string
	write   func(batch) []byte
}

var (
	textFormat   = copyFormat{"FORMAT text", func(b batch) []byte { return b.text("\t", `\N`) }}
	csvFormat    = copyFormat{"FORMAT csv", batch.csv}
	binaryFormat = copyFormat{"FORMAT binary", batch.binary}
	linesFormat  = copyFormat{"FORMAT lines", batch.lines}
	latin1Format = copyFormat{"DELIMITER '|', NULL 'nil', HEADER, ENCODING 'LATIN1', FREEZE false", func(b batch) []byte {
		return must(charmap.ISO8859_1.NewEncoder().Bytes(b.withHeader().text("|", "nil")))
	}}
	quotedFormat = copyFormat{"FORMAT csv, FORCE_QUOTE *", func(b batch) []byte { return b.delimited(",", "", csvQuoted) }}
)

func anyFormat(d dice) copyFormat { return pick(d, textFormat, csvFormat, binaryFormat) }

func (f copyFormat) statements(t *trip, b batch) []statement {
	return f.into(t.dice, t.name+" ("+listOf(b.columns)+")", b)
}

// copyFormat.into returns a COPY FROM for a batch. It splits the input into messages without regard to rows or
// characters.
func (f copyFormat) into(d dice, target string, b batch) []statement {
	data := f.write(b)
	length := pick(d, 7+len(data)/100, 8<<10, 100<<10)
	return []statement{{sql: "COPY " + target + " FROM STDIN (" + f.options + ")", copied: slices.Collect(slices.Chunk(data, length))}}
}

func copyUnlisted(t *trip, b batch) []statement { return anyFormat(t.dice).into(t.dice, t.name, b) }

// copyQuoted returns a COPY FROM in CSV that quotes every value, even the nulls.
func copyQuoted(t *trip, b batch) []statement {
	options := fmt.Sprintf(`FORMAT csv, HEADER match, DELIMITER ';', QUOTE '''', ESCAPE '\', NULL 'nil', FORCE_NULL (%s), FORCE_NOT_NULL (%[1]s)`,
		listOf(b.columns))
	escapes := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	quoted := func(text string) string { return "'" + escapes.Replace(text) + "'" }
	return copyFormat{options, func(b batch) []byte { return b.withHeader().delimited(";", "'nil'", quoted) }}.statements(t, b)
}

func (b batch) withHeader() batch {
	b.rows = append([][]value{mapped(b.columns, func(c *column) value { return value(c.name) })}, b.rows...)
	return b
}

func (b batch) delimited(delimiter, null string, escape func(string) string) (data []byte) {
	for _, row := range b.rows {
		data = fmt.Appendln(data, joined(row, delimiter, func(v value) string {
			if v == nil {
				return null
			}
			return escape(string(v))
		}))
	}
	return data
}

func (b batch) text(delimiter, null string) []byte {
	return b.delimited(delimiter, null, strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`, delimiter, `\`+delimiter).Replace)
}

func (b batch) csv() []byte {
	return b.delimited(",", "", func(text string) string {
		if endsInput := text == `\.` && len(b.columns) == 1; endsInput || text == "" || strings.ContainsAny(text, ",\"\r\n") {
			return csvQuoted(text)
		}
		return text
	})
}

func csvQuoted(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

func (b batch) binary() []byte {
	data := append([]byte("PGCOPY\n\xff\r\n\x00"), make([]byte, 8)...)
	for _, row := range b.rows {
		data = appendFields(be.AppendUint16(data, uint16(len(row))), b.binaryRow(row))
	}
	return append(data, 0xff, 0xff)
}

func (b batch) lines() (data []byte) {
	for _, row := range b.rows {
		data = append(append(data, lineOf(b.columns[0].typ, row[0])...), '\n')
	}
	return data
}

func lineOf(t *columnType, v value) []byte {
	if t.is("bytea") {
		return t.binary(v)
	}
	return v
}

func fitsLine(t *columnType, v value) bool {
	return v != nil && !bytes.ContainsAny(lineOf(t, v), "\r\n")
}

func fitsLatin1(_ *columnType, v value) bool {
	return !bytes.ContainsFunc(v, func(r rune) bool { return r > 0xff })
}
