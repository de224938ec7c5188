package table

import (
	"fmt"
	"slices"
	"strings"
)

// checkQuotes looks for signs that a file does not quote its values, so that a quote is a character like any other.
// The record and its lines are the next ones.
func (f *file) checkQuotes(r record, lines int) error {
	if f.Quotes || f.NoQuotes {
		return nil
	}
	if lines > 1 && f.width > 1 {
		if err := f.checkJoined(r, lines); err != nil {
			return err
		}
	}
	for _, c := range r.cells {
		if c.quoted && f.quotedIn == 0 {
			f.quotedIn = r.line
		} else if !c.quoted && f.bareQuoteIn == 0 && strings.Contains(c.text, `"`) {
			f.bareQuoteIn = r.line
		}
	}
	if f.quotedIn > 0 && f.bareQuoteIn > 0 && f.once(mixedQuotes) {
		f.say(fmt.Sprintf("warning: the quotes around a value in line %d are removed, but line %d has a quote in a "+
			"value without any. %s", f.quotedIn, f.bareQuoteIn, hintQuotes))
	}
	return nil
}

// checkJoined refuses a record whose lines are also rows. An address of two lines may have just the right number of
// commas by chance, so that alone is only worth a warning. A value has no tabs by chance, and no column of numbers.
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
	if complete < 2 || 4*complete < 3*filledLines {
		return nil
	}
	doubt := fmt.Sprintf("quotes join lines %d to %d into one row, but %d of them have all fields of a row. %s; "+
		"if it does, add --quotes", r.line, r.line+lines-1, complete, hintQuotes)
	if f.Delimiter == '\t' || slices.Contains(numeric, true) {
		return lineError(r.line, "%s", doubt)
	}
	if f.once(joinedRows) {
		f.say("warning: " + doubt)
	}
	return nil
}
