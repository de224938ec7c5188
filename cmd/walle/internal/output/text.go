package output

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/internal/size"
)

// Escape escapes control characters and invalid UTF-8. Some terminals obey invalid bytes such as \x9B too.
func Escape(text string) string {
	if utf8.ValidString(text) {
		return quote.Line(text)
	}
	var b strings.Builder
	for text != "" {
		r, n := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && n == 1 {
			fmt.Fprintf(&b, `\x%02X`, text[0])
		} else {
			b.WriteString(text[:n])
		}
		text = text[n:]
	}
	return quote.Line(b.String())
}

// displayWidth is the number of columns that escaped text takes on a terminal.
func displayWidth(text string) (columns int) {
	for _, r := range text {
		columns += runeWidth(r)
	}
	return columns
}

func runeWidth(r rune) int {
	if r < utf8.RuneSelf {
		return 1
	}
	switch kind := width.LookupRune(r).Kind(); {
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	case kind == width.EastAsianWide, kind == width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// splitAt splits escaped text after as many characters as fit into columns. The head has at least one character.
func splitAt(text string, columns int) (head, rest string) {
	for i, r := range text {
		columns -= runeWidth(r)
		if columns < 0 && i > 0 {
			return text[:i], text[i:]
		}
	}
	return text, ""
}

// maxValue is how many characters of a value a table shows, if it cuts values.
const maxValue = 1000

// cut replaces the end of a huge value by a note.
func cut(text string) string {
	characters := 0
	for i := range text {
		characters++
		if characters > maxValue {
			return text[:i] + "… (" + Bytes(int64(len(text))) + "; --full shows all)"
		}
	}
	return text
}

// Unknown stands for a value that is missing.
var Unknown = Faint.Cell("-")

// Optional formats a value that may be null.
func Optional[T any](value *T, format func(T) string) Cell {
	if value == nil {
		return Unknown
	}
	return Plain.Cell(format(*value))
}

// Text returns the cell for a text that may be null or empty.
func Text(text string) Cell {
	if text == "" {
		return Unknown
	}
	return Plain.Cell(text)
}

// ID formats a number that users copy into commands.
func ID(n int64) string { return strconv.FormatInt(n, 10) }

// Count formats a number with separators, such as 1,250,000.
func Count(n int64) string {
	text := ID(n)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Bytes formats a size.
func Bytes(n int64) string { return size.Text(n) }

// Milliseconds formats a duration in the largest unit that divides it.
func Milliseconds(ms int64) string {
	for _, unit := range []struct {
		name string
		ms   int64
	}{{"d", 86_400_000}, {"h", 3_600_000}, {"min", 60_000}, {"s", 1000}} {
		if ms != 0 && ms%unit.ms == 0 {
			return ID(ms/unit.ms) + unit.name
		}
	}
	return ID(ms) + "ms"
}

// Time formats a time in the user's zone.
func Time(t time.Time) string { return t.Local().Format(time.DateTime) }

// ShortList joins the first ten names, and counts the rest.
func ShortList(names []string) string {
	const shown = 10
	if len(names) <= shown {
		return quote.Line(strings.Join(names, ", "))
	}
	return fmt.Sprintf("%s and %d more", quote.Line(strings.Join(names[:shown], ", ")), len(names)-shown)
}
