package output

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

const hostile = "a\x1b[2J\x9b\u009b\u202e\n"

// A table must align wide characters, colour only on request, and pass no control character on.
func TestTable(t *testing.T) {
	for p, want := range map[Printer]string{
		{}: "NAME     N\n日本     7\n" + `\x9B\r` + "  10\n",
		{Terminal: true, Color: true}: "\x1b[1mNAME\x1b[0m     \x1b[1mN\x1b[0m\n" +
			"\x1b[2m──────\x1b[0m  \x1b[2m──\x1b[0m\n" +
			"\x1b[36m日本\x1b[0m     7\n" + `\x9B\r` + "  10\n",
	} {
		var out strings.Builder
		p.Out = &out
		table := p.Table(Left("NAME"), Right("N"))
		_ = table.Add(Cyan.Cell("日本"), Plain.Cell("7"))
		_ = table.Add(Plain.Cell("\x9b\r"), Plain.Cell("10"))
		if err := table.Flush(); err != nil || out.String() != want {
			t.Errorf("got %q, %v; want %q", &out, err, want)
		}
	}
	if got, want := Escape(hostile), `a\x1B[2J\x9B\u009B\u202E\n`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// On a terminal no line may be wider than the screen, and only a huge value may lose anything. A pipe gets all of it.
func TestTableFits(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	rule := func(n int) string { return strings.Repeat("─", n) }
	screen := Printer{Terminal: true, Width: 30, Cut: true}
	for _, c := range []struct {
		name       string
		p          Printer
		a, b, want string
	}{
		{"exactly", screen, x(20), x(8), "A" + strings.Repeat(" ", 21) + "B\n" + rule(20) + "  " + rule(8) + "\n" +
			x(20) + "  " + x(8) + "\n"},
		{"wrapped", screen, "1", x(26) + "日本", "A  B\n─  " + rule(27) + "\n1  " + x(26) + "\n   日本\n"},
		{"record", screen, x(30), "2", rule(30) + "\nA  " + x(27) + "\n   xxx\nB  2\n"},
		{"huge", Printer{Cut: true}, "1", x(999) + "äöü", "A  B\n1  " + x(999) + "ä… (" + Bytes(1005) + "; --full shows all)\n"},
		{"pipe", Printer{}, "1", x(5000), "A  B\n1  " + x(5000) + "\n"},
	} {
		var out strings.Builder
		c.p.Out = &out
		table := c.p.Table(Left("A"), Left("B"))
		_ = table.Add(Plain.Cell(c.a), Plain.Cell(c.b))
		if err := table.Flush(); err != nil || out.String() != c.want {
			t.Errorf("%s: got %v and\n%s\nwant\n%s", c.name, err, &out, c.want)
		}
	}
}

// A value must keep all its digits in JSON, and lose its control characters.
func TestRecordJSON(t *testing.T) {
	for _, c := range []struct {
		oid        uint32
		text, want string
	}{
		{pgtype.Int8OID, "9223372036854775807", "9223372036854775807"},
		{pgtype.NumericOID, "0.10000000000000000001", "0.10000000000000000001"},
		{pgtype.Float8OID, "NaN", `"NaN"`},
		{pgtype.BoolOID, "t", "true"},
		{pgtype.TextOID, "<12>", `"<12>"`},
		{pgtype.TextOID, "\x1b\x7f\u009b\u202e", `"\u001b\u007f\u009b\u202e"`},
		{pgtype.JSONOID, "{\"a\":\n [9007199254740993, \"\u009b\"]}", `{"a":[9007199254740993,"\u009b"]}`},
		{pgtype.TimestamptzOID, "2026-03-01 14:30:00.5+01", `"2026-03-01T13:30:00.5Z"`},
		{pgtype.TimestamptzOID, "infinity", `"infinity"`},
		{pgtype.Int8ArrayOID, "{{9007199254740993,NULL},{3,4}}", "[[9007199254740993,null],[3,4]]"},
		{pgtype.TextArrayOID, `{"a,b",""}`, `["a,b",""]`},
		{pgtype.TextArrayOID, "{}", "[]"},
	} {
		var out strings.Builder
		r := Record{[]pgconn.FieldDescription{{Name: "v", DataTypeOID: c.oid}}, [][]byte{[]byte(c.text)}, pgtype.NewMap()}
		if err := (Printer{Out: &out}).Object(r); err != nil || out.String() != `{"v":`+c.want+"}\n" {
			t.Errorf("%q: got %s, %v; want %s", c.text, &out, err, c.want)
		}
	}
}
