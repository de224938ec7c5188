package table

import "fmt"

// maxTold limits the notes of one kind for a file. The tally counts all cases.
const maxTold = 20

// narrowest describes the rows of a delimited file that have the fewest fields so far.
type narrowest struct {
	fields, firstLine int
	rows              int64
}

// checkWidth warns of a row that has more fields than others, although these are blank. A delimiter in one of its
// values would have moved the later values to the next columns, and an empty last one beyond them.
func (f *file) checkWidth(r record) {
	switch n := &f.narrowest; {
	case n.rows > 0 && len(r.cells) > n.fields:
		f.warnOfWidth(r.line, 1, n.firstLine)
	case n.rows > 0 && len(r.cells) == n.fields:
		n.rows++
	default:
		if n.rows > 0 {
			f.warnOfWidth(n.firstLine, n.rows, r.line)
		}
		*n = narrowest{len(r.cells), r.line, 1}
	}
}

// warnOfWidth is for so many rows from a line on, which have more fields than the other line.
func (f *file) warnOfWidth(line int, rows int64, other int) {
	f.tally.Wide += rows
	f.toldWide++
	if f.toldWide > maxTold {
		return
	}
	which := fmt.Sprintf("line %d has", line)
	if rows > 1 {
		which = fmt.Sprintf("%d rows from line %d on have", rows, line)
	}
	f.say(fmt.Sprintf("warning: %s a blank extra field, unlike line %d. If a value contains %q and lacks quotes, the "+
		"later values are in the wrong columns", which, other, string(f.Delimiter)))
}
