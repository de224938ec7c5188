package load

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/query/datum"
)

// Each object of an array must become a row in any layout, and a broken array must give none.
func TestJSONArrays(t *testing.T) {
	const flat, rows = `[{"a":"}\"],\\","b":{"c":[1]}},{"a":"é"}]`, "}\"],\\|{\"c\":[1]}\né|∅\n"
	indented := strings.NewReplacer("{", "\r\n {\r\n  ", ":", ": ").Replace(flat)
	document := []table.Column{column("doc", datum.JSONBOID)}
	wantReadings(t, []reading{
		{twoTexts, flat, "", rows, ""},
		{twoTexts, indented + "\n" + flat, "", rows + rows, ""},
		{twoTexts, inUTF16(binary.LittleEndian, "\ufeff"+indented), "--encoding WIN1252", rows, ""},
		{twoTexts, strings.ReplaceAll(flat, "é", "\xe9"), "--encoding WIN1252", rows, ""},
		{nil, `[{"n": 1}]`, "", "1\n", "n bigint"},
		{twoTexts, "[ ]\n", "", "", ""},
		{twoTexts, "[a],[b]\n1,2\n", "", "1|2\n", ""},
		{twoTexts, flat[:len(flat)-1], "", "", "ends before its JSON does"},
		{twoTexts, flat[:len(flat)-2], "", "", "ends before its JSON does"},
		{twoTexts, "[{},\r\n{}\r\n{}]", "", "", "line 3: this is not valid JSON"},
		{twoTexts, "[{},7]", "", "", "expected a JSON object"},
		{twoTexts, "[{},\n{\"x\":1}]", "", "", `object 2, line 2, column "x"`},
		{twoTexts, "{\n\"a\": 1\n}\n", "", "", "add --format json"},
		{twoTexts, "{\n\"a\": 1\n}\n", "--format json", "1|∅\n", ""},
		{document, "[{\"a\":1}]\n", "", "[{\"a\": 1}]\n", "appended whole"},
		{document, "[{\"a\":1}]\n", "--format json", "{\"a\": 1}\n", "appended whole"},
		{document, "[\n{\"a\":1}]\n", "", "{\"a\": 1}\n", "appended whole"},
	})
}

// An array must not be read far beyond the current row, even if it is one line.
func TestJSONArrayIsStreamed(t *testing.T) {
	text := strings.NewReader("[" + strings.Repeat(`{"a":1},`, 1<<17))
	err := table.NewConverter(oneText, table.Options{}).Rows(table.Source{Text: text}, func([]byte) bool { return false })
	if read := int(text.Size()) - text.Len(); err != table.ErrStopped || read > 64<<10 {
		t.Errorf("%d bytes are read for the first row: %v", read, err)
	}
}

// Entries that were exported newest first must not reverse a history unnoticed.
func TestExportThatRunsBackwards(t *testing.T) {
	for header, format := range map[string]string{
		"":                              `{"entry_id":#,"term":1,"appended_at":"2026-03-01T13:30:00Z","a":"#"}` + "\n",
		"entry_id,term,appended_at,a\n": "#,1,,#\n",
	} {
		export := func(ids ...string) string {
			text := header
			for _, id := range ids {
				text += strings.ReplaceAll(format, "#", id)
			}
			return text
		}
		wantReadings(t, []reading{
			{oneText, export("3", "2"), "--ignore-unknown", "", "entry 2 follows entry 3, so the load would reverse"},
			{nil, export("3", "2"), "", "", "--any-order"},
			{oneText, export("2", "3", "1", "2"), "--ignore-unknown", "2\n3\n1\n2\n", "is left out"},
			{oneText, export("1", "9", "8", "7"), "--ignore-unknown", "", "entry 7 follows entry 8"},
		})
		if rows, told := readTable(t, oneText, export("3", "2"), "--ignore-unknown", "--any-order"); rows != "3\n2\n" {
			t.Errorf("with --any-order: %q, and %q", rows, told)
		}
	}
}

// The booleans and documents of PostgreSQL's CSV must get their types, and what only resembles them must not.
func TestTypesInPostgresCSV(t *testing.T) {
	wantReadings(t, []reading{
		{nil, "n,a,b\n1,t,7\n2,f,\"{\"\"x\"\": 1}\"\n3,,\n", "", "1|t|7\n2|f|{\"x\": 1}\n3|∅|∅\n", "a boolean, b jsonb"},
		{nil, "n,a,b\n1,f,{}\n2,m,\"{1,2}\"\n", "", "1|f|{}\n2|m|{1,2}\n", "a text, b text )"},
		{nil, `{"a":"t","b":"{}"}` + "\n", "", "t|{}\n", "a text, b text )"},
	})
}

// What may be an article number must not turn the decimals of another column into thousands.
func TestCodesOrNumbers(t *testing.T) {
	const text = "a,b\n4.500,12.300.400\n"
	wantReadings(t, []reading{
		{nil, text, "", "", "Add --decimal point to keep it as text"},
		{nil, strings.ReplaceAll(text, ",", "\t"), "", "", "Add --decimal"},
		{nil, text, "--decimal point", "4.500|12.300.400\n", "b text"},
		{nil, text, "--decimal comma", "4500|12300400\n", "b bigint"},
		{nil, text + "1.5,7\n", "", "4.500|12.300.400\n1.5|7\n", "has several points"},
		{nil, strings.ReplaceAll(text, ",", ";"), "", "", "Add --decimal"},
	})
}
