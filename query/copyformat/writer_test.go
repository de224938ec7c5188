package copyformat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/fuzztest"
)

// FuzzRoundTrip fails if a reader does not return what a writer has written.
func FuzzRoundTrip(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add(false, "a\tb\n\\.\r", "\\N")
	f.Add(true, "a,\"b\"\r\n", "")
	f.Add(true, "\\.", "\\")
	f.Fuzz(func(t *testing.T, csv bool, first, second string) {
		o := Options{Format: Text, Delimiter: '\t', Null: `\N`}
		if csv {
			o = Options{Format: CSV, Delimiter: ',', Quote: '"', Escape: '"'}
		}
		first, second = strings.ToValidUTF8(first, ""), strings.ToValidUTF8(second, "")
		w := Writer{Options: o, Columns: 3}
		line := w.Append(nil, []byte(first), false)
		line = w.Append(w.Separate(line, 1), []byte(second), false)
		line = append(append(w.Separate(line, 2), o.Null...), '\n')
		rows, err := rowsOf(NewReader(o, []string{"a", "b", "c"}, new(Place)), NewDecoder(o.Format, nil), line, len(line))
		want := fmt.Sprintf("[%q %q NULL]", first, second)
		if strings.Contains(first+second, "\x00") {
			return // no text has this byte
		}
		if got := fmt.Sprint(rows); err != nil || got != want {
			t.Errorf("%q is read as %s (%v), want %s", line, got, err, want)
		}
	})
}
