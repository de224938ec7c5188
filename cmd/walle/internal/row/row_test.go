package row

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/tools/fuzztest"
)

// A value must be written exactly, be read back from JSON, and give a spreadsheet no formula.
func TestForms(t *testing.T) {
	exact := func(text string) string { return `,"walle.exact":{"v":"` + text + `"}` }
	for _, c := range []struct {
		oid                    uint32
		text, csv, json, after string
	}{
		{pgtype.TextOID, "", `""`, `""`, ""},
		{pgtype.TextOID, "a;=1,\"b\"\n", "\"a;=1,\"\"b\"\"\n\"", `"a;=1,\"b\"\n"`, ""},
		{pgtype.TextOID, "'=1", `"''=1"`, `"'=1"`, ""},
		{pgtype.TextOID, "=1+1", `"'=1+1"`, `"=1+1"`, ""},
		{pgtype.TextOID, "\t @SUM(A1)", "\"'\t @SUM(A1)\"", `"\t @SUM(A1)"`, ""},
		{pgtype.TextOID, "-1", `"'-1"`, `"-1"`, ""},
		{pgtype.TextOID, "＋1", `"'＋1"`, `"＋1"`, ""},
		{pgtype.TextOID, "\u009b\ufffd", "\"\u009b\ufffd\"", "\"\\u009b\ufffd\"", ""},
		{pgtype.Int8OID, "-9007199254740993", "-9007199254740993", "-9007199254740993", ""},
		{pgtype.Float8OID, "-Infinity", `"-Infinity"`, `"-Infinity"`, ""},
		{pgtype.IntervalOID, "-1 days", `"-1 days"`, `"-1 days"`, ""},
		{pgtype.TimestamptzOID, "0044-03-15 12:00:00+00 BC", `"0044-03-15 12:00:00+00 BC"`,
			`"0044-03-15 12:00:00+00 BC"`, ""},
		{pgtype.JSONOID, "[1.10, 2]", `"[1.10, 2]"`, "[1.10, 2]", ""},
		{pgtype.JSONOID, "[1.10,\n 2]", "\"[1.10,\n 2]\"", "[1.10,2]", exact(`[1.10,\n 2]`)},
		{pgtype.JSONBOID, "null", `"null"`, "null", exact("null")},
		{pgtype.Int4ArrayOID, "[0:1]={1,2}", `"[0:1]={1,2}"`, "[1,2]", exact("[0:1]={1,2}")},
		{pgtype.JSONBArrayOID, "{{1},{2}}", `"{{1},{2}}"`, "[[1],[2]]", exact("{{1},{2}}")},
		{pgtype.ByteaOID, `\x3d41`, `"'=A"`, `"\\x3d41"`, ""},
		{pgtype.ByteaOID, `\x00ff`, `"\x00ff"`, `"\\x00ff"`, ""},
		{pgtype.ByteaOID, `\x615c5c`, `"\x615c5c"`, `"\\x615c5c"`, ""},
	} {
		fields := []pgconn.FieldDescription{{Name: "v", DataTypeOID: c.oid}, {Name: "n", DataTypeOID: c.oid}}
		r := Row{fields, [][]byte{[]byte(c.text), nil}, pgtype.NewMap()}
		if got := string(r.AppendCSV(nil)); got != c.csv+",\r\n" {
			t.Errorf("%q in CSV: %q", c.text, got)
		}
		line := string(r.AppendObject(nil))
		if line != `{"v":`+c.json+`,"n":null`+c.after+"}\n" {
			t.Errorf("%q in JSON: %s", c.text, line)
		}
		if got := firstValue(t, line, c.oid); got != c.text {
			t.Errorf("%q is read back as %q", c.text, got)
		}
	}
	if got := (Row{Fields: []pgconn.FieldDescription{{Name: "=A1"}}}).AppendCSVHeader(nil); string(got) != "\"'=A1\"\r\n" {
		t.Errorf("header %q", got)
	}
}

// firstValue returns the text of an object's first member, or the error.
func firstValue(t *testing.T, line string, oid uint32) string {
	o, err := ParseObject(line, func(column string) bool { return column == "v" && oid == pgtype.ByteaOID })
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	text, _, err := o.Members[0].Text(datum.OID(oid))
	if err != nil {
		return err.Error()
	}
	return text
}

// JSON that other programs have written or changed must be read as it stands, or be refused.
func TestOtherObjects(t *testing.T) {
	const entry = `{"entry_id":1,"term":1,"appended_at":"2026-03-01T13:30:00.5Z",`
	for _, c := range []struct {
		oid        uint32
		line, want string
	}{
		{pgtype.JSONBOID, `{"v":5,"walle.exact":{"v":"null"}}`, "5"},
		{pgtype.TextOID, `{"v":"\ud83d"}`, "a string has half a character"},
		{pgtype.TextArrayOID, `{"v":["\udc00"]}`, "a string has half a character"},
		{pgtype.JSONOID, `{"v":"\ud83d"}`, `"\ud83d"`},
		{pgtype.TextArrayOID, ` { "v" : [ [ "]\"" , null ] , [ 1 , {"a":[]} ] ] } `, `{{"]\"",NULL},{"1","{\"a\":[]}"}}`},
		{pgtype.JSONBArrayOID, `{"v":[[1],"a"]}`, `{"[1]","\"a\""}`},
		{pgtype.ByteaOID, entry + `"v":"\\x\u0000"}`, `\x5c7800`},
		{pgtype.ByteaOID, entry + `"v_base64":"/w=="}`, `\xff`},
		{pgtype.ByteaOID, `{"v":"\\xff"}`, `\xff`},
	} {
		if got := firstValue(t, c.line, c.oid); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", c.line, got, c.want)
		}
	}
}

// The members must be those that package json finds.
func FuzzParseObject(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add(`{"a":[1,{"b":"}\\"}], "c" : null,"d":-1e3 }`)
	f.Add(`{"entry_id":1,"term":1,"appended_at":"2026-03-01T13:30:00Z","v":[],"walle.exact":{"v":"{}"}}`)
	f.Fuzz(func(t *testing.T, line string) {
		o, err := ParseObject(line, func(string) bool { return false })
		if err != nil {
			return
		}
		var want map[string]json.RawMessage
		if err := json.Unmarshal([]byte(line), &want); err != nil {
			t.Fatal(err)
		}
		got := make(map[string]string)
		for _, m := range append(o.System, o.Members...) {
			got[m.Name] = m.JSON
			_, _, _ = m.Text(datum.TextArrayOID) // it must not panic
		}
		for name, value := range want {
			if name != exactKey && got[name] != string(value) {
				t.Errorf("%q is %s, want %s", name, got[name], value)
			}
		}
	})
}
