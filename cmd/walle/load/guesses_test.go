package load

import (
	"encoding/binary"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/query/datum"
)

// reading is a file, and what a load makes of it. Without columns, the load chooses them.
type reading struct {
	columns                 []table.Column
	text, flags, rows, says string
}

// wantReadings fails unless each file gives its rows, and its message or none.
func wantReadings(t *testing.T, readings []reading) {
	t.Helper()
	for _, c := range readings {
		rows, told := readTable(t, c.columns, c.text, strings.Fields(c.flags)...)
		if rows != c.rows || !strings.Contains(told, c.says) || c.says == "" && told != "" {
			t.Errorf("%.200q %s: %q, and %q", c.text, c.flags, rows, told)
		}
	}
}

var (
	twoTexts = []table.Column{column("a", datum.TextOID), column("b", datum.TextOID)}
	oneText  = twoTexts[:1]
)

// Quotes must not swallow rows unnoticed, and must still hold values of several lines.
func TestQuotesAroundRows(t *testing.T) {
	const tabs = "a\tb\nx\t\"Til\ny\tLow\n\nz\t12\"\n"
	wantReadings(t, []reading{
		{twoTexts, tabs, "", "", "line 2: quotes join lines 2 to 5 into one row, but 3 of them"},
		{nil, tabs, "--header-line 1", "", "add --no-quotes"},
		{twoTexts, tabs, "--no-quotes --keep-empty", "x|\"Til\ny|Low\nz|12\"\n", ""},
		{twoTexts, tabs, "--quotes", "x|Til\ny\tLow\n\nz\t12\n", ""},
		{twoTexts, "a,b\n1,\"Til\n2,12\"\n", "", "", "quotes join lines 2 to 3"},
		{twoTexts, "a,b\n1,\"Main St\nRome, Italy\"\n", "", "1|Main St\nRome, Italy\n", ""},
		{twoTexts, "a\tb\n1\t\"one\ntwo\n\ufeffthree\"\n", "", "1|one\ntwo\n\ufeffthree\n", ""},
		{twoTexts, "a\tb\n1\t\"Heroes\"\n2\t12\"\n", "", "", "line 3 has a quote within a value"},
		{twoTexts, "a\tb\n1\t\"Heroes\"\n2\t12\"\n", "--quotes", "1|Heroes\n2|12\"\n", ""},
		{twoTexts, "a,b\n\"x\",12\"\n2,\"y, z\"\n", "", "x|12\"\n2|y, z\n", ""},
	})
}

// The header and the first rows must not be skipped as a title, nor a title be refused where the file shows it.
func TestTitleOrHeader(t *testing.T) {
	const doubt, names = "may be a title above the header", "Name\nMüller, Hans\nMeier, Anna\n"
	wantReadings(t, []reading{
		{nil, names, "", "", doubt},
		{nil, names, "--header-line 1", "", "name a --delimiter"},
		{nil, names, "--delimiter ;", "Müller, Hans\nMeier, Anna\n", "name text"},
		{nil, strings.ReplaceAll(names, "\n", "\n\n"), "", "", doubt},
		{nil, "author\nHomer\nSappho\n\nAusten,Jane\nWoolf,Virginia\n", "", "", doubt},
		{nil, "shop,town\na,Ulm\nb,Kiel,north,large\nc,Kiel,north,small\nd,Kiel,west,small\n", "", "", "--header-line"},
		{oneText, "the\nan\na\nsome\n", "", "", "line 1: this may be a row, but the header is in line 3"},
		{oneText, "Articles\n\na\nthe\n", "", "the\n", "the header is in line 3"},
		{nil, "Report\nname,n\nanna,1\n", "", "anna|1\n", "the header is in line 2"},
		{nil, "Report\n\nname,city\nanna,Rome\n", "", "anna|Rome\n", "the header is in line 3"},
		{nil, "Report,,\na,b,c\nxx,yy,zz\n", "", "xx|yy|zz\n", "the header is in line 2"},
	})
}

// A row of nulls must be appended, or be reported with the flag that appends it.
func TestEmptyRows(t *testing.T) {
	const pairs = "a,b\nx,y\n,\n\n\"\",\"\"\n"
	wantReadings(t, []reading{
		{twoTexts, pairs, "", "x|y\n|\n", "line 3 has only empty fields"},
		{twoTexts, pairs, "--keep-empty", "x|y\n∅|∅\n|\n", ""},
		{oneText, "a\nx\n\n", "", "x\n", "--keep-empty"},
		{oneText, "a\nx\n\n", "--keep-empty", "x\n∅\n", ""},
	})
}

// A delimiter within a value moves an empty last value beyond the header, where only its row's width shows it.
func TestBlankExtraField(t *testing.T) {
	wantReadings(t, []reading{
		{twoTexts, "a,b\nx,\n1,234,\n", "", "", "line 3: it has more fields than line 2"},
		{twoTexts, "a,b\n1,234,\n2,345,\nx,\n", "", "", "line 2: it has more fields than line 4"},
		{twoTexts, "a,b,\nx,,\n1,234,,\n", "", "", "line 3: it has more fields"},
		{twoTexts, "a,b\nx,\n1,234,\n", "--quotes", "x|∅\n1|234\n", ""},
		{twoTexts, "a,b\n1,234.50,\n", "", "", `"1,234.50" may be one number`},
		{twoTexts, "a,b\n1,234.50,\n2,7,\n", "", "1|234.50\n2|7\n", ""},
		{twoTexts, "a,b,\nx,y,\nz,w\n", "", "x|y\nz|w\n", ""},
		{twoTexts, "a,b\nx,y,\nz,,\n", "", "x|y\nz|∅\n", ""},
	})
}

// Each word of --null must count in each format, but not where quotes show that it is text.
func TestNullWords(t *testing.T) {
	const mixed = "\"a\",\"b\"\n\"x\",\"NA\"\n\"y\",NA\n\"z\",1\n"
	wantReadings(t, []reading{
		{twoTexts, "a,b\nNA,-\n", "--null NA --null -", "∅|∅\n", ""},
		{twoTexts, `{"a":"NA","b":"NAN"}` + "\n", "--null NA", "∅|NAN\n", ""},
		{twoTexts, `{"a":"","b":"x"}` + "\n", "--null=", "|x\n", ""},
		{oneText, "x\nNA\n", "--null NA --format lines", "x\n∅\n", ""},
		{twoTexts, "\"a\",\"b\"\n\"Namibia\",\"NA\"\n\"Atlantis\",NA\n", "--null NA", "Namibia|NA\nAtlantis|∅\n", ""},
		{twoTexts, "\"a\",\"b\"\n\"x\",\"NA\"\n", "--null NA", "x|∅\n", "null despite its quotes"},
		{[]table.Column{twoTexts[0], column("b", datum.Int4OID)}, mixed, "--null NA", "x|∅\ny|∅\nz|1\n", ""},
		{nil, mixed, "--null NA", "x|∅\ny|∅\nz|1\n", "b bigint"},
		{[]table.Column{twoTexts[0], column("b", datum.Int4OID)}, "a,b\nx,\"-1\"\ny,-1\n", "--null -1", "x|-1\ny|∅\n", ""},
	})
}

// A guess that could as well have gone the other way must be refused, or lose nothing.
func TestGuesses(t *testing.T) {
	id := []table.Column{column("id", datum.Int4OID)}
	wantReadings(t, []reading{
		{twoTexts, "anna,x|y\n", "--columns a,b", "", `separated by "|" or by ","`},
		{twoTexts, "anna;1,5\nbo;2\n", "--columns a,b", "anna|1,5\nbo|2\n", ""},
		{twoTexts, "anna,x;y\nbo,z\n", "--columns a,b", "anna|x;y\nbo|z\n", ""},
		{twoTexts, "anna, x\ty\n", "--columns a,b", "anna, x|y\n", ""},
		{twoTexts, "anna,x\ty\n", "--columns a,b --format csv", "anna|x\ty\n", ""},
		{twoTexts, "anna;1,5\n", "--columns a,b --format csv", "", "--delimiter"},
		{twoTexts, "anna;1\n", "--columns a,b", "anna|1\n", ""},
		{nil, "k,v\nx,2024.1.2\n", "", "x|2024.1.2\n", "may be a version"},
		{nil, "k,v\nx,2024.01.02\n", "", "x|2024-01-02\n", "v date"},
		{nil, "k,v\nx,2024-01-31 09:00-10:00\n", "", "x|2024-01-31 09:00-10:00\n", "may be a span of time"},
		{nil, "key,v\nxx,f\nyy,f\n", "", "xx|f\nyy|f\n", `"f" in line 2 may be a letter`},
		{nil, "key,v\nxx,f\nyy,t\n", "", "xx|f\nyy|t\n", "v boolean )"},
		{twoTexts, `{"payload":{"a":1}}` + "\n", "--ignore-unknown", "∅|∅\n", `line 1: key "payload" has no column`},
		{id, `{"_id":"64f","id":7}` + "\n", "--ignore-unknown", "7\n", `key "_id" has no column`},
		{id, "_id,id\n64f,7\n", "", "", `--ignore-unknown leaves out "_id"`},
	})
}

// The summary must name the fields whose values were left out, also those without a name.
func TestLeftOutIsCounted(t *testing.T) {
	var tally table.Tally
	for _, text := range []string{"a,,c\n1,2,3\n4,,\n5,6,7\n", `{"a":"8","c":9}` + "\n"} {
		source := table.Source{Text: strings.NewReader(text), Say: func(string) {}, Tally: &tally}
		if err := table.NewConverter(oneText, table.Options{IgnoreUnknown: true}).Rows(source, func([]byte) bool { return true }); err != nil {
			t.Fatal(err)
		}
	}
	const want = `left out, for lack of a column: 2 values of field 2, 3 values of "c"`
	if got := strings.Join(tally.Summary(), "; "); got != want {
		t.Error(got)
	}
}

// The summary must add up to the lines of the input.
func TestEveryLineIsCounted(t *testing.T) {
	var tally table.Tally
	for _, text := range []string{"Title\n\na,b\nx,\"1\r\n2\r3\"\n\n,\nA,B\ny,z\n", "\n{\"a\":1}\n"} {
		source := table.Source{Text: iotest.OneByteReader(strings.NewReader(text)), Say: func(string) {}, Tally: &tally}
		if err := table.NewConverter(twoTexts, table.Options{}).Rows(source, func([]byte) bool { return true }); err != nil {
			t.Fatal(err)
		}
	}
	const want = "the input has 12 lines: 3 rows, 1 header, 2 lines joined to the previous ones by quotes, " +
		"2 skipped lines above a header, 1 skipped repeat of a header, 3 skipped empty lines"
	if got := tally.String(); got != want {
		t.Error(got)
	}
}

// A list must not become a number, and must not decide how the numbers of another column are read.
func TestListsOrNumbers(t *testing.T) {
	const list = "may be a list"
	wantReadings(t, []reading{
		{nil, "k,v\na,\"101,205,310\"\nb,7\n", "", "a|101,205,310\nb|7\n", list},
		{nil, "k,v\na,\"101,205,310\"\n", "--decimal point", "a|101205310\n", "v bigint"},
		{nil, "k;v\na;101,205,310\n", "", "a|101,205,310\n", list},
		{nil, "k,v\n1.250,\"3,10\"\n", "", "1.250|3,10\n", list},
		{nil, "k\tv\n9.99\t4,17\n", "", "9.99|4,17\n", list},
		{nil, "k;v\na;4,17\n", "", "a|4.17\n", "is read with a decimal comma"},
		{nil, "k,v\na,\"4,17\"\nb,\"4,05\"\n", "", "a|4.17\nb|4.05\n", "v numeric"},
		{nil, "k;v\n1.250;3,10\n", "", "", "--decimal"},
		{nil, "k;v\n1.250;3,10\n2;3,05\n", "", "", "--decimal"},
		{nil, "k;v\n1,250;3,10\n2;3,05\n", "", "1.250|3.10\n2|3.05\n", `of column "v"`},
	})
}

// --encoding must not turn Unicode into other characters.
func TestEncodingOfUnicode(t *testing.T) {
	const text, flag = "a\nMüller\n", "--encoding WIN1252"
	wantReadings(t, []reading{
		{oneText, "\ufeff" + text, flag, "Müller\n", ""},
		{oneText, inUTF16(binary.LittleEndian, "\ufeff"+text), flag, "Müller\n", ""},
		{oneText, inUTF16(binary.BigEndian, "\ufeff"+text), flag, "Müller\n", ""},
		{oneText, "a\nM\xfcller\n\ufeffMüller\n", flag, "Müller\nMüller\n", ""},
		{oneText, text, flag, "", "the file is in UTF-8, not in WIN1252"},
		{oneText, text + "M\xfcller\n", flag, "", "only a part of the file is in WIN1252"},
		{oneText, "a\n\xc5\xb8\n" + strings.Repeat("\xe4\xe0\n", 10), "--encoding WIN1251", "Её\n" + strings.Repeat("да\n", 10), ""},
		{oneText, "\ufeff", "", "", ""},
		{oneText, "\ufeffa\n\ufffd\n", "", "\ufffd\n", ""},
		{oneText, inUTF16(binary.BigEndian, "\ufeff[{\"a\":\"\ufffd\"}]"), "", "", "iconv -f UTF-16"},
	})
}

// Intervals and short dates must be read as they were meant.
func TestIntervalsAndNamedMonths(t *testing.T) {
	only := func(t datum.OID) []table.Column { return []table.Column{column("a", t)} }
	interval, date := only(datum.IntervalOID), only(datum.DateOID)
	const split = "has a separator within a number"
	wantReadings(t, []reading{
		{interval, "a\n\"1,5 hours\"\n", "", "", split},
		{interval, "a\n\"1,5 hours\"\n", "--decimal comma", "01:30:00\n", ""},
		{interval, "a\n1.500 hours\n", "--decimal comma", "", split},
		{interval, "a\n1 500 hours\n", "", "", split},
		{interval, "a\n\"1 day, 2:03:04\"\n", "", "1 day 02:03:04\n", ""},
		{only(datum.ArrayType(datum.IntervalOID)), `{"a":["1,5 hours"]}` + "\n", "", "", split},
		{date, "a\n15-Jan-24\n\"Feb 3, 24\"\n", "", "2024-01-15\n2024-02-03\n", ""},
		{nil, "a\n15-Jan-24\n", "", "2024-01-15\n", "a date"},
		{date, "a\n15-Jan-24\n", "--date-order ymd", "2015-01-24\n", ""},
		{date, "a\n15-Jan-24\n99-Jan-24\n", "", "2015-01-24\n1999-01-24\n", "is read year first"},
		{date, "a\n15-Jan-24\n01/02/2024\n", "", "", "--date-order"},
	})
}

// A year of two digits must not end up a century from where it was meant.
func TestShortYears(t *testing.T) {
	date, moment := []table.Column{column("a", datum.DateOID)}, []table.Column{column("a", datum.TimestampOID)}
	const opened = "a\n7/1/69\n6/13/78\n2/29/04\n"
	wantReadings(t, []reading{
		{date, "a\n6/13/78\n3/20/30\n1/31/2069\n", "", "1978-06-13\n2030-03-20\n2069-01-31\n", ""},
		{date, opened, "", "", `"7/1/69" may be in 1969 or in 2069`},
		{nil, opened, "", "", "--years-from"},
		{date, opened, "--years-from 1930 --date-order mdy", "1969-07-01\n1978-06-13\n2004-02-29\n", ""},
		{date, opened, "--years-from 2000 --date-order mdy", "2069-07-01\n2078-06-13\n2004-02-29\n", ""},
		{date, "a\n12.12.12\n13.11.13\n", "--years-from 1900 --date-order dmy", "1912-12-12\n1913-11-13\n", ""},
		{moment, "a\n15-Jan-45 10:45\n", "--years-from 1930", "1945-01-15 10:45:00\n", ""},
		{moment, "a\n15-Jan-69 10:45\n", "", "", "--years-from"},
	})
}

// A row of totals must not pass for data.
func TestTotals(t *testing.T) {
	const totals = "a,b\nx,1\ny,2\nTotal,3\n"
	wantReadings(t, []reading{
		{nil, totals, "", "", "line 4: this may be a row of totals"},
		{twoTexts, totals, "--totals skip", "x|1\ny|2\n", "line 4 is a row of totals"},
		{twoTexts, totals, "--totals keep", "x|1\ny|2\nTotal|3\n", ""},
		{nil, "a,b,c\n1,x,1\n,Sum:,$1\n", "", "", "row of totals"},
		{twoTexts, "a,b\nx,1\nИтого,1\n", "", "", "row of totals"},
		{twoTexts, "a,b\nx,1\n合计,1\n", "", "", "row of totals"},
		{twoTexts, "a,b\nTotal,France\n", "", "Total|France\n", ""},

		// A label that only contains the word needs the sums.
		{nil, "day,item,amount,currency\n2024-01-30,tea,10,EUR\n2024-01-31,cake,20,EUR\n,Total,30,EUR\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,10\ny,20\nTotal sales,30\n,\n\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,10\nSum of all,10\n", "", "", "line 3: this may"},
		{twoTexts, "a;b\nx;1.000,50 €\ny;-0,25 €\nGesamtbetrag;1.000,25 €\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,\"$1,200\"\ny,($50.50)\nTotal (USD),\"$1,149.50\"\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,1.0105E+03\ny,25e-2\nTotal sales,1010.75\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,0.33\ny,0.33\nz,0.33\nTotal share,1.00\n", "", "", "line 5: this may"},
		{nil, "id,name,n\n1,x,10\n2,y,20\n3,Total sales,30\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,10\ny,20\nTotal Recall,31\n", "--totals skip", "x|10\ny|20\nTotal Recall|31\n", ""},
		{twoTexts, "a,b\nx,0\ny,0\nTotal Recall,0\n", "", "x|0\ny|0\nTotal Recall|0\n", ""},
		{nil, "name,n,m\nx,1,5\ny,1,6\nColgate Total,2,7\nz,1,8\n", "", "x|1|5\ny|1|6\nColgate Total|2|7\nz|1|8\n", "name text"},

		// In the last row, one sum is enough. Notes may follow that row.
		{nil, "a,n,price\nx,10,2.5\ny,20,3.5\nTotal sales,30,3.0\n", "", "", "line 4: this may"},
		{nil, "a,year,n\nx,2024,10\ny,2024,20\nTotal sales,2024,30\n,,\nSource: us,,\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,10\ny,20\nTotal,31\n\"Rounded, in\nthousands\",\n", "", "", "line 4: this may"},

		// The first row needs no sums, since a pipe would show them too late.
		{twoTexts, "a,b\nTotal,100\nNorth,60\nOslo,60\nSouth,40\n", "", "", "line 2: this may"},
		{twoTexts, "a,b\nTotal,3\nx,1\ny,2\n", "--totals skip", "x|1\ny|2\n", "line 2 is a row of totals"},

		// Sums without the word are data.
		{twoTexts, "a,b\nx,10\ny,20\n,30\n", "--totals skip", "x|10\ny|20\n∅|30\n", ""},
		{twoTexts, "a,b\nx,10\ny,20\nSummer,30\n", "--totals skip", "x|10\ny|20\nSummer|30\n", ""},

		// In the middle of a file, so is the word without the sums.
		{twoTexts, "a,b\nShell,5\nTotal,7\nBP,9\n", "", "Shell|5\nTotal|7\nBP|9\n", ""},
		{twoTexts, "a,b\nx,5\ny,7\na,b\nAcme,1\nColgate Total,1\nz,2\n", "", "x|5\ny|7\nAcme|1\nColgate Total|1\nz|2\n", "repeats the header"},
		{twoTexts, "a,b\nAlien,5\nTotal Recall,5\nUp,9\n", "", "Alien|5\nTotal Recall|5\nUp|9\n", ""},
		{twoTexts, "a,b\nShell,5\nTotal,7\nBP,9\nSum,21\n", "--totals skip", "Shell|5\nTotal|7\nBP|9\n", "line 5 is a row of totals"},
		{twoTexts, "a,b\nx,1\ny,2\nSubtotal,3\nz,4\n", "", "", "line 4: this may"},
		{twoTexts, "a,b\nx,1\ny,2\nEast total,3\nz,4\nWest total,4\nGrand total,7\nSource: us,\n", "--totals skip",
			"x|1\ny|2\nz|4\nSource: us|∅\n", "line 7 is a row of totals"},
		{twoTexts, "a,b\nx,1\na,b\ny,2\nz,3\nTotal,5\nw,1\n", "", "", "line 6: this may"},
	})
}

// The first field of R and pandas has no name. It must not stop a load, and only row numbers may be left out.
func TestRowNames(t *testing.T) {
	wantReadings(t, []reading{
		{twoTexts, ",a,b\n0,x,y\n1,z,w\n", "", "x|y\nz|w\n", ""},
		{oneText, `"","a"` + "\n" + `"1","x"` + "\n" + `"2","z"` + "\n", "", "x\nz\n", ""},
		{oneText, ",a\nMazda,x\n", "", "", "has no name in the header"},
		{nil, ",a,b\nMazda,x,1\n", "", "Mazda|x|1\n", "row_name text"},
		{nil, ",a\n0,x\n1,y\n", "", "0|x\n1|y\n", "row_name bigint"},
		{nil, ",a,b\n,x,1\n", "", "x|1\n", "( a text"},
	})
}

// The escapes of COPY's text format must not be kept unnoticed, and other backslashes must stay.
func TestEscapes(t *testing.T) {
	const copied = "a\tb\nC:\\\\x\t1\\n2\n"
	wantReadings(t, []reading{
		{twoTexts, copied, "", "", "Add --escapes copy"},
		{twoTexts, copied + "\\N\t\n\"q\t\\\\N\n", "--escapes copy", "C:\\x|1\n2\n∅|\n\"q|\\N\n", ""},
		{twoTexts, copied, "--escapes none", "C:\\\\x|1\\n2\n", ""},
		{twoTexts, "a\tb\nC:\\new\tC:\\Users\n", "", "C:\\new|C:\\Users\n", ""},
		{twoTexts, "a\tb\nC:\\Users\tx\n", "--escapes copy", "", "would not have written"},
		{twoTexts, "a,b\nC:\\new,x\n", "", "C:\\new|x\n", ""},
	})
}

// Fields that differ only at their end must get a column each, and find it again in any order.
func TestLongNames(t *testing.T) {
	question := strings.Repeat("How satisfied are you ", 4)
	header := func(a, b, c string) string { return question + a + "," + question + b + "," + question + c + "\n" }
	designer := table.NewDesigner(table.Options{HeaderLine: 1})
	if err := designer.Add(table.Source{Text: strings.NewReader(header("[Price]", "[Größe]", "[Speed]"))}, nil); err != nil {
		t.Fatal(err)
	}
	chosen, err := designer.Columns("", false)
	if err != nil || len(chosen) != 3 || !strings.Contains(chosen[2].Name, "_speed_") {
		t.Fatal(chosen, err)
	}
	columns := []table.Column{chosen[0].Column, chosen[1].Column, chosen[2].Column}
	wantReadings(t, []reading{{columns, header("[Speed]", "[Price]", "[Größe]") + "s,p,g\n", "", "p|g|s\n", ""}})
}

// A line must reach its column as it stands, and an export must give the values that were exported.
func TestWholeLinesAndExports(t *testing.T) {
	bytes, document := []table.Column{column("a", datum.ByteaOID)}, []table.Column{column("a", datum.JSONBOID)}
	const lines, entry = "--format lines", `{"entry_id":1,"term":1,"appended_at":"2026-03-01T13:30:00Z","a":7}` + "\n"
	wantReadings(t, []reading{
		{bytes, "\\\\\n\\x41\n\n\xff\x00\n", lines, "\\x5c5c\n\\x5c783431\n\\x\n\\xff00\n", ""},
		{oneText, "a\rb\r\n \n", lines, "a\rb\n \n", ""},
		{oneText, "a\rb\r", lines, "a\nb\n", ""},
		{bytes, "a\n\\101\n", "", "\\x41\n", ""},
		{document, entry, "", "", "this is an entry as walle tail --json prints it"},
		{document, entry, "--ignore-unknown", "7\n", "are read as rows"},
		{oneText, `"entry_id","term","appended_at","a"` + "\n" + `1,1,"","'=1"` + "\n" + `2,1,"","''-1"` + "\n" +
			`3,1,"","'x"` + "\n", "--ignore-unknown", "=1\n'-1\n'x\n", "is left out"},
		{nil, "k,version\na,1\n", "--create --shared --key k", "a|1\n",
			`version_ bigint -- field "version" ) WITH (key = 'k', writers = 'any')`},
	})
}

// allocatedFor returns how many bytes are allocated while a text is converted, and the error.
func allocatedFor(text io.Reader) (allocated uint64, err error) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err = table.NewConverter(twoTexts, table.Options{IgnoreUnknown: true}).Rows(
		table.Source{Text: text, Say: func(string) {}}, func([]byte) bool { return true })
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc, err
}

// Memory must stay in proportion to the text, however short its lines are and however many fields are left out.
func TestAllocationsFollowTheText(t *testing.T) {
	if borrowed.Checked {
		t.Skip("a build with the race detector allocates more")
	}
	var unknown strings.Builder
	for i := range 100 {
		fmt.Fprintf(&unknown, ",field %d", i)
	}
	for _, c := range []struct{ text, says string }{
		{"a,b\n1,\"x\n" + strings.Repeat("2,y\n", 1<<18), "never closed"},
		{"a,b" + unknown.String() + "\n" + strings.Repeat("1,2"+strings.Repeat(",3", 100)+"\n", 5000), "<nil>"},
		{`{"a":[` + strings.Repeat("1,", 1<<19) + "1]}\n", "<nil>"},
	} {
		allocated, err := allocatedFor(strings.NewReader(c.text))
		if !strings.Contains(fmt.Sprint(err), c.says) || allocated > 20*uint64(len(c.text)) {
			t.Errorf("%.20q: %d bytes for %d, %v", c.text, allocated, len(c.text), err)
		}
	}
	if _, err := allocatedFor(strings.NewReader("a,b\n1,2" + strings.Repeat(",", 1<<18) + "\n")); err == nil {
		t.Error("a record may have any number of fields")
	}
}

// Half a line of JSON must not become a text either.
func TestCutOffJSONInText(t *testing.T) {
	wantReadings(t, []reading{
		{oneText, "{}\n{\"n\":", "--format lines", "{}\n", "line 2: the last line is incomplete"},
		{oneText, "{}\n{\"n\":\n", "--format lines", "{}\n{\"n\":\n", ""},
	})
}
