package table

import (
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// A row of totals would double each sum over the stream. But real data has the word too, in the name of a company or a
// film. So a row counts as totals only if it has such a word, and a second sign:
//
//	the label                        the second sign
//	"Total sales", "Colgate Total"   all of its amounts are the sums of the rows above it; in the last row, one is enough
//	"Total"                          one of its amounts is such a sum
//	"Total", beside only amounts     it is the first row or the last

const totalsWords = `(sub-?)?total(e?s?|t|i)|totaux|totaal|sum|(gesamt|zwischen)?summe|gesamt|итого|всего`

var (
	totalsLabel = regexp.MustCompile(`(?i)^((grand )?(` + totalsWords + `)|[合总小][计計]):?$`)
	totalsWord  = regexp.MustCompile(`(?i)(^|\PL)(` + totalsWords + `|gesamt\pL+)($|\PL)|[合总小][计計]`)
)

// sums adds up each field over the rows of a file, apart from its rows of totals.
type sums struct {
	rows   int
	fields []amount
}

func (s sums) field(i int) amount {
	if i < len(s.fields) {
		return s.fields[i]
	}
	return amount{}
}

// figure is a field that has an amount.
type figure struct {
	field       int
	value, unit amount
}

// section is the sums at the point where a section of the file begins.
type section struct {
	sums
	belowHeader bool // it begins at the top of the file or at a repeated header, and not at a row of totals
}

// sectionsMax limits the length of totals.sections, not counting its first element.
const sectionsMax = 32

// totals recognizes the rows of totals in a delimited file.
type totals struct {
	sums sums
	// sections holds snapshots of the sums: at the beginning of the file, and at each recent row of totals or repeated
	// header. A subtotal adds up the rows since one of these points.
	sections []section
	figures  []figure // of the current row
}

// beginSection notes that a later subtotal may begin with the next row.
func (t *totals) beginSection(belowHeader bool) {
	if len(t.sections) > sectionsMax {
		t.sections = slices.Delete(t.sections, 1, 2)
	}
	t.sections = append(t.sections, section{sums{t.sums.rows, slices.Clone(t.sums.fields)}, belowHeader})
}

// judge reports whether the next record is a row of totals, and otherwise adds it to the sums. isLast may have to wait for
// the next line of a pipe, so it is called only for a row with a label.
func (t *totals) judge(r record, isLast func() bool) bool {
	if t.sections == nil {
		t.beginSection(true)
	}
	t.figures = t.figures[:0]
	for i, c := range r.cells {
		if value, unit, ok := readAmount(c.text); ok {
			t.figures = append(t.figures, figure{i, value, unit})
		}
	}
	if t.isLabelledSum(r.cells, isLast) || (hasOnlyLabelAndAmounts(r.cells) && (t.sums.rows == 0 || isLast())) {
		t.beginSection(false)
		return true
	}
	t.sums.rows++
	for _, f := range t.figures {
		for len(t.sums.fields) <= f.field {
			t.sums.fields = append(t.sums.fields, amount{})
		}
		t.sums.fields[f.field].add(f.value)
	}
	return false
}

// isLabelledSum reports whether the current row has a word for totals, and adds up the rows of a section.
func (t *totals) isLabelledSum(cells []cell, isLast func() bool) bool {
	for _, since := range t.sections {
		if !slices.ContainsFunc(t.figures, func(f figure) bool { return t.isTellingSum(f, since) }) {
			continue // nearly all rows end here, before any regular expression
		}
		label := slices.IndexFunc(cells, func(c cell) bool { return totalsWord.MatchString(c.text) })
		if label < 0 {
			return false
		}
		// Numbers before the label, such as a year or the number of the row, are amounts only if none follows it.
		amounts := t.figures[max(0, slices.IndexFunc(t.figures, func(f figure) bool { return f.field > label })):]
		if !slices.ContainsFunc(amounts, func(f figure) bool { return t.isTellingSum(f, since) }) {
			continue
		}
		isBare := totalsLabel.MatchString(strings.TrimSpace(cells[label].text))
		allAreSums := !slices.ContainsFunc(amounts, func(f figure) bool { return !t.isSum(f, since) })
		isSecondRow := t.sums.rows == since.rows+1 && since.belowHeader // the second row may equal the first by chance
		if isBare || (allAreSums && !isSecondRow) || isLast() {         // other amounts may be averages, or years
			return true
		}
	}
	return false
}

// isTellingSum is like isSum, but is false for a zero, which would match any field that has had no amounts.
func (t *totals) isTellingSum(f figure, since section) bool {
	return f.value[0] != 0 && t.isSum(f, since)
}

// isSum reports whether an amount is the sum of its field over the rows since a section began.
func (t *totals) isSum(f figure, since section) bool {
	all, before := t.sums.field(f.field), since.field(f.field)
	for i, value := range f.value {
		tolerance := 1e-11 * math.Abs(all[i]) // for the errors of float64
		if f.unit[i] < 1 {                    // a spreadsheet adds up digits that it does not show
			tolerance += f.unit[i] * 0.51 * float64(min(t.sums.rows-since.rows, 10))
		}
		if math.Abs(all[i]-before[i]-value) <= tolerance {
			return true
		}
	}
	return false
}

// hasOnlyLabelAndAmounts reports whether a record begins with a label such as "Total", and has only amounts beside it.
func hasOnlyLabelAndAmounts(cells []cell) bool {
	first := slices.IndexFunc(cells, func(c cell) bool { return !isBlank(c.text) })
	if first < 0 {
		return false
	}
	label, rest := strings.TrimSpace(cells[first].text), cells[first+1:]
	initial, _ := utf8.DecodeRuneInString(label)
	if !strings.ContainsRune("GSTZgstzИиВв合总小", initial) || !totalsLabel.MatchString(label) { // most rows fail the quick test
		return false
	}
	return filled(rest) > 0 && !slices.ContainsFunc(rest, func(c cell) bool {
		text := strings.TrimSpace(c.text)
		return text != "" && (!strings.ContainsAny(text, "0123456789") || dateShape.MatchString(text))
	})
}

// notesMax limits the notes below a table.
const notesMax = 50

// isAtEnd reports whether only empty rows are left, and notes such as "Source: …", which fill a single field.
func (f *file) isAtEnd() bool {
	for ahead, notes := 0, 0; notes <= notesMax; {
		r, lines, err := f.split(ahead, f.Delimiter, nil)
		if err != nil || filled(r.cells) > 1 {
			return err == io.EOF
		}
		ahead, notes = ahead+lines, notes+filled(r.cells)
	}
	return false
}

// skipTotals returns an error unless the user has said that such a row is to be skipped.
func (f *file) skipTotals(r record) error {
	if f.Totals != SkipTotals {
		return lineError(r.line, "this may be a row of totals. Add --totals skip to leave such rows out, or --totals keep")
	}
	f.say(fmt.Sprintf("line %d is a row of totals, and is skipped", r.line))
	f.tally.Totals++
	return nil
}
