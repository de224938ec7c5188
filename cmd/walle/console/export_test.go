package console

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

// An export must keep each value exact, and give a spreadsheet no formula.
func TestExportedValues(t *testing.T) {
	for _, test := range []struct {
		oid             uint32
		sent, csv, json string
	}{
		{pgtype.TextOID, "", `""`, `""`},
		{pgtype.TextOID, "a;=1,\"b\"\n", "\"a;=1,\"\"b\"\"\n\"", `"a;=1,\"b\"\n"`},
		{pgtype.TextOID, "=1+1", `"'=1+1"`, `"=1+1"`},
		{pgtype.TextOID, "\t @SUM(A1)", "\"'\t @SUM(A1)\"", `"\t @SUM(A1)"`},
		{pgtype.TextOID, "-1", `"'-1"`, `"-1"`},
		{pgtype.TextOID, "＋1", `"'＋1"`, `"＋1"`},
		{pgtype.TextOID, "<b>", `"<b>"`, `"\u003cb\u003e"`},
		{pgtype.Int8OID, "-9007199254740993", "-9007199254740993", "-9007199254740993"},
		{pgtype.Float8OID, "-Infinity", `"'-Infinity"`, `"-Infinity"`},
		{pgtype.BoolOID, "f", `"f"`, "false"},
		{pgtype.JSONOID, "[1.10,\n 2]", "\"[1.10,\n 2]\"", "[1.10,2]"},
		{pgtype.ByteaOID, `\x3d41`, `"'=A"`, `"=A"`},
		{pgtype.ByteaOID, `\x00ff`, `"\x00ff"`, `"\\x00ff"`},
		{pgtype.ByteaOID, `\x5c7841`, `"\x5c7841"`, `"\\x5c7841"`},
	} {
		columns, row := []column{{Name: "v", OID: test.oid}, {Name: "n", OID: test.oid}}, [][]byte{[]byte(test.sent), nil}
		if got := string(appendCSV(nil, columns, row)); got != test.csv+",\r\n" {
			t.Errorf("%q in CSV: %q", test.sent, got)
		}
		if got := string(appendJSON(nil, columns, row)); got != `{"v":`+test.json+`,"n":null}`+"\n" {
			t.Errorf("%q in JSON: %s", test.sent, got)
		}
	}
	if got := string(appendCSVHeader(nil, []column{{Name: "=A1"}})); got != "\"'=A1\"\r\n" {
		t.Errorf("header %q", got)
	}
}

func TestShownValues(t *testing.T) {
	for _, test := range []struct{ sent, view, want string }{
		{`\x61ff1b0a`, "", `a\xff\x1b` + "\n"},
		{`\xe280ae61`, "", `\u202ea`},
		{`\x4142`, "hex", "00000000  41 42" + strings.Repeat(" ", 45) + "|AB|"},
		{`{"b":"[","a":[1.0,{}]}`, "json", "{\n  \"b\": \"[\",\n  \"a\": [\n    1.0,\n    {}\n  ]\n}"},
		{`{"a":`, "json", `{"a":`},
	} {
		if got := valueOf(column{OID: pgtype.ByteaOID}, []byte(test.sent), test.view, 100); got.Text != test.want || got.Cut {
			t.Errorf("%s as %s: %+v", test.sent, test.view, got)
		}
	}
	deep := strings.Repeat("[", 1000) + strings.Repeat("]", 1000)
	if got := valueOf(column{}, []byte(deep), "json", len(deep)); len(got.Text) > 40*len(deep) {
		t.Errorf("%d bytes of JSON become %d", len(deep), len(got.Text))
	}
}
