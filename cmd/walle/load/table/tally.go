package table

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/plural"
)

// Tally accounts for the lines of files. Each line begins a row, or is counted in one of the other fields.
type Tally struct {
	Rows    int64
	Headers int64 // only the first header of each file is counted
	Above   int64 // lines above a header
	Repeats int64 // later headers
	Totals  int64
	Empty   int64
	Joined  int64 // lines that continue a quoted value

	Line    int   // the line at which the last row begins in its file
	Counter int64 // the greatest number that a row gives for a counter
	leftOut []leftOut
}

// maxTold limits how many of the omitted fields are reported by name.
const maxTold = 20

// leftOut counts the values of a field that has no column. After maxTold fields, one last element counts all further
// fields together.
type leftOut struct {
	field  string
	values int64
}

// leaveOut counts a value, and reports whether it is the first of its field.
func (t *Tally) leaveOut(field string) (first bool) {
	i := slices.IndexFunc(t.leftOut, func(l leftOut) bool { return l.field == field })
	switch {
	case i >= 0:
	case len(t.leftOut) < maxTold:
		t.leftOut = append(t.leftOut, leftOut{strings.Clone(field), 1})
		return true
	case len(t.leftOut) == maxTold:
		t.leftOut = append(t.leftOut, leftOut{field: "other fields"})
		fallthrough
	default:
		i = maxTold
	}
	t.leftOut[i].values++
	return false
}

// noteCounter raises t.Counter to value, which is an integer of any size in binary form.
func (t *Tally) noteCounter(value []byte) {
	n := int64(int8(value[0]))
	for _, b := range value[1:] {
		n = n<<8 | int64(b)
	}
	t.Counter = max(t.Counter, n)
}

// Summary returns a sentence for each kind of thing that was skipped or left out.
func (t Tally) Summary() (sentences []string) {
	if lines := t.String(); lines != "" {
		sentences = append(sentences, lines)
	}
	var fields []string
	for _, l := range t.leftOut {
		fields = append(fields, plural.Count(l.values, "value", "values")+" of "+l.field)
	}
	if fields != nil {
		sentences = append(sentences, "left out, for lack of a column: "+strings.Join(fields, ", "))
	}
	return sentences
}

// String says what has become of the lines. It is "" if there were only rows of one line, and their headers.
func (t Tally) String() string {
	others := t.Above + t.Repeats + t.Totals + t.Empty + t.Joined
	if others == 0 {
		return ""
	}
	var parts []string
	for _, part := range []struct {
		n         int64
		one, many string
	}{
		{t.Rows, "row", "rows"},
		{t.Headers, "header", "headers"},
		{t.Joined, "line joined to the previous one by quotes", "lines joined to the previous ones by quotes"},
		{t.Above, "skipped line above a header", "skipped lines above a header"},
		{t.Repeats, "skipped repeat of a header", "skipped repeats of a header"},
		{t.Totals, "skipped row of totals", "skipped rows of totals"},
		{t.Empty, "skipped empty line", "skipped empty lines"},
	} {
		if part.n > 0 {
			parts = append(parts, plural.Count(part.n, part.one, part.many))
		}
	}
	return "the input has " + plural.Count(t.Rows+t.Headers+others, "line", "lines") + ": " + strings.Join(parts, ", ")
}
