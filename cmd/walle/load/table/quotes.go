package table

import (
	"cmp"
	"slices"
	"strings"
)

// checkQuotes looks for signs that a file does not quote its values, so that a quote is an ordinary character. r is
// the next record, and lines is how many lines it has.
func (f *file) checkQuotes(r record, lines int) error {
	if f.Quotes || f.NoQuotes || f.allQuoted {
		return nil
	}
	if lines > 1 && f.width > 1 {
		if err := f.checkJoined(r, lines); err != nil {
			return err
		}
	}
	for _, c := range r.cells {
		f.quoting.add(c, r.line, f.Delimiter)
	}
	return nil
}

// quoting is what the values of a file show about its quotes.
type quoting struct {
	quotedIn, bareIn int  // the first line with a quoted value, and with a quote in a value that is not quoted
	needed           bool // some value would fall apart without its quotes, or has a quote written twice
}

func (q *quoting) add(c cell, line int, delimiter byte) {
	switch {
	case q.needed:
	case c.quoted:
		q.quotedIn = cmp.Or(q.quotedIn, line)
		q.needed = strings.IndexByte(c.text, delimiter) >= 0 || strings.ContainsAny(c.text, "\"\r\n")
	case q.bareIn == 0 && strings.Contains(c.text, `"`):
		q.bareIn = line
	}
}

func (q *quoting) doubt() error {
	if q.needed || q.quotedIn == 0 || q.bareIn == 0 {
		return nil
	}
	return lineError(q.quotedIn, "the quotes around a value may be part of it, since line %d has a quote within a "+
		"value. --quotes removes them, and --no-quotes keeps them", q.bareIn)
}

// checkJoined refuses a multi-line record if its lines could also be separate rows. The right number of commas alone
// is no evidence, since a two-line address may have that by chance. But a value does not contain tabs or a column of
// numbers by chance.
func (f *file) checkJoined(r record, lines int) error {
	filledLines, complete := 0, 0
	numeric := slices.Repeat([]bool{true}, f.width) // by field: each complete line has a number or a date there
	for i := range lines {
		l, _ := f.lines.peek(i)
		if isBlank(l.text) {
			continue
		}
		filledLines++
		if strings.Count(l.text, string(f.Delimiter))+1 != len(r.cells) {
			continue
		}
		complete++
		for field, text := range strings.Split(l.text, string(f.Delimiter))[:f.width] {
			numeric[field] = numeric[field] && isValue(cell{text: text})
		}
	}
	if complete < 2 || 4*complete < 3*filledLines || f.Delimiter != '\t' && !slices.Contains(numeric, true) {
		return nil
	}
	return lineError(r.line, "quotes join lines %d to %d into one row, but %d of them have all fields of a row. %s; "+
		"if it does, add --quotes", r.line, r.line+lines-1, complete, hintQuotes)
}
