package copyformat

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/tools/fuzztest"
)

// rowsOf reads all rows of data that arrives in pieces of a size.
func rowsOf(in Reader, decoder Decoder, data []byte, size int) (rows []string, err error) {
	var buf []byte
	pieces := append(slices.Collect(slices.Chunk(data, size)), nil)
	for i, piece := range pieces {
		last := i == len(pieces)-1
		text, broken := decoder.Decode(piece, last)
		buf = append(buf, text...)
		if buf, err = takeRows(in, buf, last && broken == nil, &rows); err == io.EOF {
			return rows, nil
		}
		if err = cmp.Or(err, broken); err != nil {
			return rows, err
		}
	}
	return rows, nil
}

func decoderFor(o Options) Decoder {
	return NewDecoder(o.Format, o.Encoding)
}

func takeRows(in Reader, buf []byte, last bool, rows *[]string) ([]byte, error) {
	for {
		fields, n, err := in.Row(buf, last)
		if err != nil {
			return nil, err
		}
		if n == 0 {
			return buf, nil
		}
		if len(fields) > 0 {
			var shown []string
			for _, f := range fields {
				if f == nil {
					shown = append(shown, "NULL")
				} else {
					shown = append(shown, fmt.Sprintf("%q", f))
				}
			}
			*rows = append(*rows, strings.Join(shown, " "))
		}
		buf = bytes.Clone(buf[n:])
	}
}

// TestReader says what rows a text is, however it is cut. "!" is an error.
func TestReader(t *testing.T) {
	text, csv := Options{Format: Text, Delimiter: '\t', Null: `\N`}, Options{Format: CSV, Delimiter: ',', Quote: '"', Escape: '"'}
	header, latin := csv, text
	latin.Encoding = datum.FindEncoding("LATIN1")
	header.Header = true
	match, textMatch := header, text
	match.Match, textMatch.Header, textMatch.Match = true, true, true
	binary := signature + "\x00\x00\x00\x00\x00\x00\x00\x01x" + "\x00\x02\x00\x00\x00\x01a\xff\xff\xff\xff" + "\xff\xff"
	for _, c := range []struct {
		options Options
		data    string
		want    string // rows apart by |
	}{
		{text, "a\tb\nc\t\\N\n", `"a" "b"|"c" NULL`},
		{text, "a\tb\r\nc\td", `"a" "b"|"c" "d"`},
		{text, "\\x41\\101\t\\t\\\\\\n\\q\n", `"AA" "\t\\\nq"`},
		{text, "\\x4\x11\\1\x10\t\\x\x19\\x4a\\x4A\n", `"\x04\x11\x01\x10" "x\x19JJ"`},
		{text, "a\\\nb\t\n", `"a\nb" ""`},
		{text, "a\tb\n\\.\nrubbish\n", `"a" "b"`},
		{text, "a\n", `"a"`},
		{text, "a\tb\rc\td\r", `"a" "b"|"c" "d"`},
		{text, "a\tb\nc\td\r\n", `!`},
		{text, "a\tb\r\nc\td\n", `!`},
		{text, "a\tb\\.\nrubbish", `"a" "b"`},
		{text, "a\tb\n\\.rubbish\n", `!`},
		{text, "a\tb\tc\n", `!`},
		{text, "", ``},
		{text, "\ufeffa\tb\n\ufeffc\t\n", `"a" "b"|"\ufeffc" ""`},
		{csv, "\ufeff\"a\",b\n", `"a" "b"`},
		{latin, "\ufeffa\tä\n", `"a" "ä"`},
		{latin, "a\t\xe4\n", `"a" "ä"`},
		{text, "a\t\xe4\n", `!`},
		{text, "a\tb\n\\.\n\xe4\x00", `"a" "b"`},
		{text, "a\tb\x00\n", `!`},
		{text, "a\t\xe2\x82", `!`},
		{text, "\xff\xfea\x00\n\x00", `!`},
		{latin, "\xff\xfea", `!`}, // what psql sends of UTF-16
		{latin, "\xfe\xff", `!`},
		{csv, "a\x00,\x00", `!`},
		{csv, "a,b\n\"c\",\n", `"a" "b"|"c" NULL`},
		{csv, "\"a,\"\"b\"\"\nc\",\"\"\n", `"a,\"b\"\nc" ""`},
		{csv, "\"a,b\n", `!`},
		{csv, "a\n", `"a"`},
		{csv, "a,\"b\r\n\"\nc,d\n", `"a" "b\r\n"|"c" "d"`},
		{csv, "a,b\nc,d\r\n", `!`},
		{csv, "\\.,b\n\\.\nrubbish", `"\\." "b"`},
		{header, "x,y\na,b", `"a" "b"`},
		{match, "entry_id,data\na,b", `"a" "b"`},
		{match, "entry_id,date\na,b", `!`},
		{match, "entry_id\na,b", `!`},
		{textMatch, "entry_id\tdata\na\tb", `"a" "b"`},
		{textMatch, "entry_id\t\\N\na\tb", `!`},
		{Options{Format: Binary}, binary, `"a" NULL`},
		{Options{Format: Binary}, binary[:len(binary)-4], `!`},
		{Options{Format: Lines}, "{\"a\":\"\\n\\\\\"}\n\\.\r\n\n\\N\n\t\xff\x00\r\r\nlast\r", `"{\"a\":\"\\n\\\\\"}"|"\\."|""|"\\N"|"\t\xff\x00\r"|"last\r"`},
		{Options{Format: Lines}, "", ``},
		{Options{Format: Lines}, emptyBinary, ``},
		{Options{Format: Lines}, emptyBinary[:8], `"PGCOPY"|"\xff"`},
		{Options{Format: Lines}, binary, `!`},
		{Options{Format: Lines}, "\n", `""`},
		{Options{Format: Lines}, "\ufeffa\n\ufeffb\n", `"a"|"\ufeffb"`},
		{Options{Format: Lines}, "\ufeff", ``},
		{Options{Format: Lines}, "\ufeff\xff\xfe\n", `"\xff\xfe"`},
		{Options{Format: Lines}, "\xff\xfea\x00\n\x00", `!`},
		{Options{Format: Lines}, "\xfe\xff\x00{\x00}\x00\n", `!`},
		{Options{Format: Lines}, "\x01\x00\x02\x00\n", `"\x01\x00\x02\x00"`},
		{Options{Format: Lines}, "\xff", `"\xff"`},
		{Options{Format: Binary}, "PGCOPX" + binary[6:], `!`},
		{Options{Format: Binary}, signature + "\x00\x00\x00\x00\x7f\xff\xff\xff", `!`},
	} {
		for size := 1; size <= len(c.data)+1; size++ {
			rows, err := rowsOf(NewReader(c.options, []string{"entry_id", "data"}, new(Place)), decoderFor(c.options), []byte(c.data), size)
			got := strings.Join(rows, "|")
			if err != nil {
				got = "!"
			}
			if got != c.want {
				t.Errorf("%q in pieces of %d: %s (%v), want %s", c.data, size, got, err, c.want)
			}
		}
	}
}

// FuzzReader fails where it matters in which pieces an input arrives.
func FuzzReader(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add(0, 1, []byte("a\\x41\tb\r\n\\.\r\n"))
	f.Add(1, 2, []byte("\"a\r\n\\\"\",b\r\n\\.x\r\n\\.\r\n"))
	f.Add(2, 3, []byte(signature+"\x00\x00\x00\x00\x00\x00\x00\x01x\x00\x01\x00\x00\x00\x00\xff\xff"))
	f.Fuzz(func(t *testing.T, format, size int, data []byte) {
		o := Options{Format: Format(uint(format) % 4), Delimiter: '\t', Null: `\N`, Quote: '"', Escape: '\\'}
		read := func(size int) string {
			var place Place
			rows, err := rowsOf(NewReader(o, []string{"data"}, &place), decoderFor(o), data, size)
			return fmt.Sprint(rows, err, &place)
		}
		if whole, pieces := read(len(data)+1), read(1+int(uint(size)%20)); whole != pieces {
			t.Errorf("%q\nat once: %s\nin pieces: %s", data, whole, pieces)
		}
	})
}

// Fields without a column must be counted for the error, but take no memory.
func TestExtraFields(t *testing.T) {
	line := []byte(strings.Repeat("1,", 1000) + "1\n")
	for want, o := range map[string]Options{
		"extra data after last expected column": {Format: Text, Delimiter: ','},
		"got 1001, expected 2":                  {Format: CSV, Delimiter: ',', Quote: '"', Escape: '"', Header: true, Match: true},
	} {
		in := NewReader(o, []string{"a", "b"}, new(Place))
		_, _, err := in.Row(line, true)
		if kept := len(in.(*delimitedReader).fields); err == nil || !strings.Contains(err.Error(), want) || kept > 2 {
			t.Errorf("%v, with %d fields in memory; want %q", err, kept, want)
		}
	}
}
