package load

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/query/datum"
)

func column(name string, t datum.OID) table.Column {
	return table.Column{Name: name, Type: t, Typmod: -1}
}

var orders = []table.Column{
	{Name: "customer_name", Type: datum.TextOID, Typmod: -1, NotNull: true},
	column("amount", datum.NumericOID), column("day", datum.DateOID), column("note", datum.TextOID),
}

// readTable does what walle load does with a file, up to the append. Without columns it chooses them, as --create does.
// It returns the rows, and all that the user is told.
func readTable(t *testing.T, columns []table.Column, text string, args ...string) (rows, told string) {
	t.Helper()
	var o options
	flags := pflag.NewFlagSet("", pflag.PanicOnError)
	o.table.register(flags)
	if err := flags.Parse(args); err != nil || o.table.read() != nil {
		t.Fatal(args, err)
	}
	p := &preparation{options: &o, cmd: Command()}
	p.cmd.SetErr(new(strings.Builder))
	p.inputs = inputsOf(t, writeFile(t, filepath.Join(t.TempDir(), "f"), text))
	if columns == nil {
		chosen, err := p.design(t.Context())
		if err != nil {
			return "", "error: " + err.Error()
		}
		for _, c := range chosen {
			columns = append(columns, c.Column)
		}
		told = strings.Join(strings.Fields(createStatement("s", chosen, o.table.shared)), " ")
	}
	if slices.ContainsFunc(columns, isGenerated) {
		p.say = func(text string) { told += text }
		var err error
		if columns, err = p.givenColumns(t.Context(), columns); err != nil {
			return "", "error: " + err.Error()
		}
	}
	err := p.check(t.Context(), columns)
	if err == nil {
		r := &reader{say: func(text string) { told += text }, columns: true}
		err = r.read(p.inputs, func(row []byte) bool { rows += rowText(t, row, columns); return true })
	}
	if err != nil {
		told += "error: " + err.Error()
	}
	return rows, told
}

func rowText(t *testing.T, row []byte, columns []table.Column) string {
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	var texts []string
	for i, data := range table.Values(row, columns) {
		text := []byte("∅")
		if data != nil {
			v, err := codec.Parse(columns[i].Type, datum.BinaryFormat, data)
			if err != nil {
				t.Fatal(err)
			}
			text = codec.AppendText(nil, columns[i].Type, v)
		}
		texts = append(texts, string(text))
	}
	return strings.Join(texts, "|") + "\n"
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

const (
	cleanFile = "customer_name,amount,day,note\nZoë 😀,1234.5,2024-02-01,\nBo,-7,2024-01-31,\"a, \"\"b\"\"\"\n"
	cleanRows = "Zoë 😀|1234.5|2024-02-01|∅\nBo|-7|2024-01-31|a, \"b\"\n"
)

// A file must give the same rows however it was saved, in an existing stream and in one that is made from it.
func TestSavedInOtherWays(t *testing.T) {
	change := func(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }
	separated := func(by string) string { return change(cleanFile, "a, ", "a, ", ",", by) }
	const objects = `{"customer_name":"Zoë \ud83d\ude00","Amount":1234.5,"day":"2024-02-01"}` + "\n\n" +
		`{"note":"a, \"b\"","day":"2024-01-31","amount":-7,"customer_name":"Bo"}` + "\n"
	dated := func(first, second string) string {
		return change(cleanFile, "2024-02-01", first, "2024-01-31", second)
	}
	for _, c := range []struct{ name, text, says string }{
		{"clean", cleanFile, ""},
		{"byte order mark", "\ufeff" + cleanFile, ""},
		{"UTF-16", inUTF16(binary.LittleEndian, "\ufeff"+change(separated("\t"), "\n", "\r\n")), ""},
		{"UTF-16, big-endian", inUTF16(binary.BigEndian, "\ufeff"+cleanFile), ""},
		{"compressed", gzipped(cleanFile), ""},
		{"carriage returns", change(cleanFile, "\n", "\r"), ""},
		{"mixed endings", strings.Replace(cleanFile, "\n", "\r\n", 2), ""},
		{"no last ending", strings.TrimSpace(cleanFile), ""},
		{"semicolons", separated(";"), ""},
		{"bars", separated("|"), ""},
		{"spaces after commas", separated(", "), ""},
		{"separator line", "sep=:\n" + separated(":"), ""},
		{"decimal comma", change(separated(";"), "1234.5", "1234,5"), ""},
		{"thousands points", change(separated(";"), "1234.5", "1.234,5"), ""},
		{"thousands spaces", change(separated(";"), "1234.5", "1\u00a0234,5", "-7", "\u22127"), ""},
		{"thousands commas", change(cleanFile, "1234.5", `"1,234.5"`), ""},
		{"exponent", change(cleanFile, "1234.5", "1.2345E+03"), ""},
		{"day first", dated("01.02.2024", "31.01.2024"), `is read day first, like "31.01.2024" in line 3`},
		{"month first", dated("2/1/2024", "1/31/2024"), "is read month first"},
		{"year first", dated("2024/02/01", "2024/01/31"), ""},
		{"month names", dated("1 Feb 2024", `"January 31, 2024"`), ""},
		{"header as words", change(cleanFile, "customer_name", "Customer Name ", "day", "DAY"), ""},
		{"empty rows", "\n" + change(cleanFile, "\n", "\n\n  \n,,,\n"), "line 5 has only empty fields"},
		{"empty last column", change(cleanFile, "\n", ",\n"), ""},
		{"title", "Orders,,,\n,,,\n" + cleanFile, "the header is in line 3"},
		{"title with a comma", "Orders, May 2024\n\n" + separated(";"), "the header is in line 3"},
		{"comments", "# a, b, c, d, e\n# \"from\" here\n" + cleanFile, "the header is in line 3"},
		{"joined files", change(cleanFile, "\nBo", "\n\ufeffcustomer_name,amount,day,note\nBo"),
			"line 3 repeats the header"},
		{"joined files, other spelling", change(cleanFile, "\nBo", "\nCustomer Name,AMOUNT,Day,Note\nBo"),
			"line 3 repeats the header"},
		{"all in quotes", `"customer_name","amount","day","note"` + "\n" + `"Zoë 😀","1234.5","2024-02-01",""` + "\n" +
			`"Bo","-7","2024-01-31","a, ""b"""` + "\n", ""},
		{"rows of separators at the end", cleanFile + ",,,\n,,,\n", "line 4 has only empty fields"},
		{"groups above the header", "Who,What,,\n" + cleanFile, "the header is in line 2"},
		{"a separator after each row", change(cleanFile, "note\n", "note\n", "\n", ",\n"), ""},
		{"short years", dated("2/1/24", "1/31/24"), "is read month first"},
		{"JSON Lines", objects, ""},
		{"JSON Lines from Windows", "\ufeff" + change(objects, "\n", "\r\n"), ""},
		{"JSON Lines in UTF-16", inUTF16(binary.LittleEndian, "\ufeff"+objects), ""},
		{"JSON Lines with carriage returns", change(objects, "\n", "\r"), ""},
		{"JSON Lines with spaces", change(strings.TrimSpace(objects), `":`, `" : `, "\n\n", " \n \n "), ""},
		{"JSON Lines with exponents", change(objects, "1234.5", "1.2345E+03"), ""},
		{"JSON array", "[" + change(objects, "\n\n", ",\n") + "]", ""},
	} {
		rows, told := readTable(t, orders, c.text)
		if rows != cleanRows || !strings.Contains(told, c.says) || c.says == "" && told != "" {
			t.Errorf("%s: %q, and %q", c.name, rows, told)
		}
		rows, told = readTable(t, nil, c.text)
		told = strings.Replace(told, `-- "1234,5" in line 2 is read with a decimal comma `, "", 1)
		if rows != cleanRows || !strings.Contains(told, "amount numeric, day date, note text") {
			t.Errorf("%s, with --create: %q, and %q", c.name, rows, told)
		}
	}
}

// What a file leaves open must be an error that says where and why, and the flag that it names must help.
func TestDoubtfulFiles(t *testing.T) {
	const commas, semicolons = "customer_name,amount,day,note\n", "customer_name;amount;day;note\n"
	for _, c := range []struct{ text, says, flags, rows string }{
		{commas + "a,1,01/02/2024,\n", `line 2, column "day": "01/02/2024" does not show which number is the day`,
			"--date-order dmy", "a|1|2024-02-01|∅\n"},
		{commas + "a,1,31.01.24,\n", "--date-order", "--date-order dmy", "a|1|2024-01-31|∅\n"},
		{commas + "a,1,13/01/2024,\nb,1,01/13/2024,\n", `line 3, column "day": "01/13/2024" is written month first`,
			"", ""},
		{commas + "a,1,45322,\n", "is a number, not a date", "", ""},
		{commas + "a,1,today,\n", "not a fixed date", "", ""},
		{commas + "a,1,2024-01-31 09:30,\n", "that type date would lose", "", ""},
		{commas + "a,1,20240131T235900,\n", "a time of day that type date would lose", "", ""},
		{commas + "a,1,2024-01-31 01:00+01,\n", "a time of day that type date would lose", "", ""},
		{"customer_name,note\na,b\nNote,customer_name\nc,d\n", "line 3: this repeats the header with its", "", ""},
		{commas + "a,1,2024-02-30,\n", `line 2, column "day": date/time field value out of range`, "", ""},
		{semicolons + "a;1.234;;\n", `line 2, column "amount": "1.234" may have a decimal or a thousands separator`,
			"--decimal comma", "a|1234|∅|∅\n"},
		{commas + "a,\"1,234\",,\nb,\"12,5\",,\nc,1.5,,\n",
			`line 4, column "amount": "1.5" is written with a decimal point`,
			"", ""},
		{commas + "a,\"1,234\",,\n", "--decimal", "--decimal point", "a|1234|∅|∅\n"},
		{commas + "a,1,5,,x\n", `line 2: field 5, "x", comes after the last column`, "", ""},
		{commas + "a,n/a,,\n", `column "amount": invalid input syntax for type numeric`, "--null n/a", "a|∅|∅|∅\n"},
		{commas + "a,1,,\\N\n", `line 2, column "note": \N may stand for null`, `--null \N`, "a|1|∅|∅\n"},
		{commas + "\"a\nb\",1,,\nc,1\n", `line 4, column "day": the row ends before it`, "", ""},
		{commas + ",1,,\n", `line 2, column "customer_name": it has no value`, "", ""},
		{commas + "a,1,,\"6\nb,2,,\n", `line 2, column "note": its opening quote`, "--no-quotes", "a|1|∅|\"6\nb|2|∅|∅\n"},
		{commas + "caf\xe9,1,,\n", `line 2, column "customer_name": "caf\xe9" is not valid Unicode`,
			"--encoding windows-1252", "café|1|∅|∅\n"},
		{commas + "a,1,,\x00\n", `line 2, column "note"`, "", ""},
		{inUTF16(binary.LittleEndian, commas+"a,1,,\n"), "UTF-16 without a byte order mark", "", ""},
		{inUTF16(binary.LittleEndian, "\ufeff"+commas+"a,1,,") + "\x3d\xd8\n\x00",
			"line 2: the text is UTF-16, and has half", "", ""},
		{inUTF16(binary.LittleEndian, "\ufeff"+commas+"a,1,,") + "x", "line 2: the text is UTF-16, and has half", "", ""},
		{"customer_name,amount,size\na,1,2\n", `line 1, column "size": the stream has no such`, "--ignore-unknown",
			"a|1|∅|∅\n"},
		{"customer_name,amount,Amount\n", `two fields are named after it`, "", ""},
		{"amount,day\n", `line 1, column "customer_name": the header does not name it`, "", ""},
		{"a,1\n", "is not a header", "--columns customer_name,amount", "a|1|∅|∅\n"},
		{"a,1\ncustomer_name,amount\nb,2\n", "line 1: this may be a row", "--header-line 2", "b|2|∅|∅\n"},
		{"// exported\n{\"amount\":1}\n", "line 1: invalid input syntax for type json", "", ""},
		{"[\n  1\n]\n", "line 1", "", ""},
		{`{"customer_name":"a","day":1706659200}` + "\n", "is a number, not a date", "", ""},
		{`{"customer_name":"a","amount":1,"amount":2}` + "\n", "two fields", "", ""},
		{`{"customer_name":"a"}` + "\n" + `{"customer_name":"b`, "line 2: invalid input syntax for type json", "", ""},
	} {
		if rows, told := readTable(t, orders, c.text); rows != "" || !strings.Contains(told, c.says) {
			t.Errorf("%q: %q, and %q", c.text, rows, told)
		}
		if c.flags == "" {
			continue
		}
		if rows, told := readTable(t, orders, c.text, strings.Fields(c.flags)...); rows != c.rows {
			t.Errorf("%q with %s: %q, and %q", c.text, c.flags, rows, told)
		}
	}
}

// A value must arrive as it was meant, with a note where that took a decision.
func TestValues(t *testing.T) {
	count, price := column("n", datum.Int4OID), table.Column{Name: "p", Type: datum.NumericOID, Typmod: 4 + (6<<16 | 2)}
	withDefault := table.Column{Name: "d", Type: datum.TextOID, Typmod: -1, Default: []byte("usual")}
	document := column("doc", datum.JSONBOID)
	type columns = []table.Column
	only := func(t datum.OID) columns { return columns{column("at", t)} }
	for _, c := range []struct {
		columns          columns
		text, rows, says string
	}{
		{columns{count, price}, "n;p\n1.000;2,5\n", "1000|2.50\n", `like "2,5" in line 2 of column "p"`},
		{columns{count, price}, "n,p\n12.0,1.239\n", "12|1.24\n", ""},
		{columns{count, price}, "n,p\n1,1.230\n", "1|1.23\n", "is read with a decimal point, as is usual"},
		{columns{count, price}, "n,p\n1.000,1\n", "", "may have a decimal or a thousands separator"},
		{columns{count, price}, "n,p\n1.5,1\n", "", "is not a whole number"},
		{columns{count, withDefault}, "n\n1\n", "1|usual\n", `column "d" is not in the file`},
		{columns{count, withDefault}, "n,d\n\"\",\"\"\n2,\n3, x \n4,\"a\r\nb\"\n", "∅|\n2|∅\n3| x \n4|a\r\nb\n", ""},
		{columns{count, withDefault}, "{\"n\":\"1\"}\n{\"d\":null}\n{\"d\":\"\"}\n", "1|usual\n∅|∅\n∅|\n", ""},
		{columns{withDefault, count}, "d,n\nTotal,5\n", "", "may be a row of totals"},
		{columns{document}, `{"b":1,"doc":2}` + "\n", `{"b": 1, "doc": 2}` + "\n", ""},
		{columns{document}, `{"doc":"x"}` + "\n", `"x"` + "\n", ""},
		{columns{column("a", datum.ArrayType(datum.TextOID))}, `{"a":["x\"",null,1]}` + "\n", `{"x\"",NULL,1}` + "\n", ""},
		{columns{column("a", datum.ArrayType(datum.DateOID))}, "a\n{1/2/2024}\n", "", "--date-order"},
		{columns{column("at", datum.TimestampOID)}, "at\n2024-01-31T09:30:00+01:00\n", "", "would lose"},
		{only(datum.TimestampOID), "at\n20240131T100000+02\n", "", "a time zone that type timestamp"},
		{only(datum.ArrayType(datum.DateOID)), "at\n\"{NULL,2024-01-31T09:30}\"\n", "", "would lose"},
		{only(datum.DateOID), "at\ninfinity\n31-Jan-2024\n20240131\n", "infinity\n2024-01-31\n2024-01-31\n", ""},
		{only(datum.DateOID), "at\n31/01/65\n", "", `"31/01/65" may be in 1965 or in 2065`},
		{columns{price, column("latitude", datum.NumericOID)}, "p;latitude\n2,50;52.520\n", "", "may have a decimal or a thousands"},
		{only(datum.TimeOID), "at\n9:30 PM\n093000\n24:00\n09:30Z\n", "21:30:00\n09:30:00\n24:00:00\n09:30:00\n", ""},
		{only(datum.TimeOID), "at\n10:00+02\n", "", "would lose"},
		{only(datum.TimeOID), "at\n2024-01-31 10:00\n", "", "would lose"},
		{only(datum.TimestamptzOID), "at\nWed Jan 31 2024 10:00:00 GMT+0100\n2024-01-31 10:00 GMT+1\n" +
			"2024-01-31 04:00 UTC-05:00\n2024-01-31 4:00 AM-05\n2024-01-31 08:00 Etc/GMT+1\n",
			strings.Repeat("2024-01-31 09:00:00+00\n", 5), ""},
		{only(datum.TimestamptzOID), "at\n2024-01-31 10:00 CET+1\n", "", "both a time zone and an offset"},
		{columns{count, price}, `{"n":1}` + "\n" + `{"_n":2}` + "\n", "", `values of both "n" and "_n"`},
		{columns{column("user_id", datum.Int4OID)}, `{"user_id":1}` + "\n" + `{"userId":2}` + "\n", "1\n2\n", ""},
		{columns{{Name: "k", Type: datum.TextOID, Typmod: -1, Key: true}}, "k\n" + strings.Repeat("x", 3000) + "\n", "",
			"a key cannot"},
	} {
		if rows, told := readTable(t, c.columns, c.text); rows != c.rows || !strings.Contains(told, c.says) {
			t.Errorf("%.60q: %q, and %q", c.text, rows, told)
		}
	}
}

// --create must choose a type that loses nothing of any value.
func TestChosenTypes(t *testing.T) {
	for _, c := range []struct{ values, typ, rows string }{
		{"1 -9223372036854775808", "bigint", ""},
		{"1 9223372036854775808", "numeric", ""},
		{"1.10 0.1000000000000000000001", "numeric", ""},
		{"1,234,567 1,000", "bigint", "1234567 1000"},
		{"10115 01067", `text -- text, because line 3 has "01067"`, ""},
		{"+4930123 +4940123", "text", ""},
		{"12E3 45E6", "text", ""},
		{"192.168.100.200", "text", ""},
		{"1.2.10 1.2.11", "text", ""},
		{"TRUE false", "boolean", "t f"},
		{"f t", "boolean", ""},
		{"2024-01-31 2024-02-30", "text", ""},
		{"2024-01-31 2024-01-31T09:30:00", "timestamp without time zone", "2024-01-31_00:00:00 2024-01-31_09:30:00"},
		{"2024-01-31T09:30:00.5+01:00", "timestamp with time zone", "2024-01-31_08:30:00.5+00"},
		{"2024-01-31T09:30:00Z 2024-01-31T09:30:00", "text", ""},
		{"2024-01-31T09:30:00.123456789Z", "text", ""},
		{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "uuid", ""},
	} {
		text, want := "k;v\n", ""
		for i, value := range strings.Fields(c.values) {
			text += "x;" + value + "\n"
			if c.rows != "" {
				value = strings.ReplaceAll(strings.Fields(c.rows)[i], "_", " ")
			}
			want += fmt.Sprintf("x|%s\n", value)
		}
		if rows, told := readTable(t, nil, text, "--header-line", "1"); rows != want || !strings.Contains(told, "k text, v "+c.typ) {
			t.Errorf("%s: %q, and %q", c.values, rows, told)
		}
	}
	for _, c := range []struct{ text, says string }{
		{`{"id":"7","n":12345678901234567890,"o":{"a":1},"m":1}` + "\n" + `{"m":[2],"Late Key":true}` + "\n",
			`id text, n numeric, o jsonb, m jsonb, late_key boolean -- field "Late Key"`},
		{"Term,Order\n", `term_ text, -- field "Term"; no values "order" text`},
		{"a,1\nb,2\n", `line 1: field 2, "1", looks like a value`},
		{"Report\n\nname\nx\n", "may be a title or the header"},
		{"Sales report,January\ncustomer,amount\nanna,1\n", "line 2 looks like a header too"},
		{"Sales report, January 2024\ncustomer,city\nanna,Rome\n", "line 2 looks like a header too"},
		{"Sales,January\n\ncustomer,city\nanna,Rome\n", "line 3 looks like a header too"},
		{"customer,city,n\nanna,Rome,\nbo,Oslo,1\n", "customer text, city text, n bigint"},
		{`{"id":1}` + "\n" + `{"_id":"x"}` + "\n", `line 2, column "id": two keys are named after it`},
		{"a,b\nx,01/02/2024\n", "--date-order"},
		{"", "no fields"},
	} {
		if _, told := readTable(t, nil, c.text); !strings.Contains(told, c.says) {
			t.Errorf("%q: %s", c.text, told)
		}
	}
}

// A resumed load recognizes its rows by their bytes, so these must not change when the stream gains a column.
func TestRowsSurviveAddColumn(t *testing.T) {
	rowsFor := func(columns []table.Column) (all string) {
		source := table.Source{Text: strings.NewReader(cleanFile), Say: func(string) {}}
		err := table.NewConverter(columns, table.Options{}).Rows(source, func(row []byte) bool {
			all += string(row)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	added := table.Column{Name: "added", Type: datum.TextOID, Typmod: -1, Default: []byte("x")}
	if before, after := rowsFor(orders), rowsFor(append(orders[:4:4], added)); before != after {
		t.Errorf("%q, then %q", before, after)
	}
}
