package table

import (
	"fmt"
	"slices"
)

// checkGuessedHeader refuses a header that was chosen for its width, if the lines above it could be the real header and
// the first rows. Comment lines above the header are harmless. For any other lines, either the layout must show that
// they are a title, or the rows below must show that the chosen record is a header.
func (f *file) checkGuessedHeader(above []candidate, header candidate, rest []candidate) error {
	titles := slices.DeleteFunc(slices.Clone(above), func(c candidate) bool {
		return filled(c.cells) == 0 || isComment(c.cells)
	})
	if len(titles) == 0 {
		return nil
	}
	for i, c := range header.cells {
		if !isBlank(c.text) && f.hasOnlyValues(rest, i) {
			return nil
		}
	}
	isEmpty := func(c candidate) bool { return filled(c.cells) == 0 }
	setApart := isEmpty(above[len(above)-1]) && (len(rest) == 0 || !isEmpty(rest[0]))
	first := titles[0].cells
	inOneCell := len(first) > 2 && filled(first) == 1 && !isBlank(first[0].text) // as a spreadsheet saves a title
	if inOneCell || setApart && len(titles) <= 2 && !isPadded(header.cells) {
		return nil
	}
	return lineError(titles[0].line, "%s may be a title above the header in line %d. Or it is the header, and line %d "+
		"has too many fields. Name the header's line with --header-line", shown(first[0].text), header.line, header.line)
}

// checkTitle tells the user which lines above the header are skipped. It refuses to skip what may be a row.
func (f *file) checkTitle(skip int, header candidate) error {
	var title *record
	above, _ := f.lines.peek(max(header.after-1, 0))
	setApart := isBlank(above.text) // only a blank line distinguishes a title from a row with a single column
	for after := skip; after < header.after; after++ {
		r, _, err := f.split(after, header.delimiter, nil)
		if err != nil {
			l, _ := f.lines.peek(after)
			r = record{l.number, []cell{{text: l.text}}}
		}
		if n := filled(r.cells); n >= filled(header.cells) && (n > 1 || n == 1 && !setApart) && !isComment(r.cells) {
			return lineError(r.line, "this may be a row, but the header is in line %d. --header-line %d skips "+
				"all lines above that", header.line, header.line)
		} else if n > 0 && title == nil {
			title = &r
		}
	}
	if title != nil {
		f.say(fmt.Sprintf("the header is in line %d. The lines above it are skipped: %s",
			header.line, shown(title.cells[0].text)))
	}
	return nil
}
