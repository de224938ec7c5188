package table

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// headerSearch is how many lines are searched for the header.
const headerSearch = 50

// The sample of records that is searched for the header ends largeRecords records after its text has reached
// sampleBytes. The limit is needed because split records take many times the memory of their text.
const (
	sampleBytes  = 256 << 10
	largeRecords = 5
)

// candidate is a record that may be the header.
type candidate struct {
	record
	delimiter byte
	after     int // the number of lines before the record
	lines     int
}

// delimiters returns the delimiters to try. If several fit equally well, the first wins. The comma usually comes last,
// because it is the likeliest to occur in a value.
func (f *file) delimiters() []byte {
	if f.Delimiter != 0 {
		return []byte{f.Delimiter}
	}
	if f.CSV {
		return []byte{';', ',', '\t', '|'}
	}
	return []byte{'\t', ';', '|', ','}
}

// readHeader finds the delimiter and the names of the fields, and discards the lines before the first row.
func (f *file) readHeader(columns *names) (err error) {
	skip := f.readSeparatorLine()
	var h candidate
	switch {
	case f.HeaderLine > 0:
		h, err = f.widest(f.HeaderLine - 1)
	case f.Names != nil:
		h, err = f.firstRow(skip)
		h.lines = 0
	case columns != nil:
		h, err = f.headerByNames(skip, columns)
	default:
		h, err = f.headerByShape(skip)
	}
	if err == nil && f.HeaderLine == 0 {
		err = f.checkTitle(skip, h)
	}
	if err != nil {
		return err
	}
	f.Delimiter = h.delimiter
	f.lines.discard(h.after + h.lines)
	f.tally.Above += int64(h.after)
	if h.lines > 0 {
		f.tally.Headers++
		f.tally.Joined += int64(h.lines - 1)
	}
	return f.takeNames(h.record, columns)
}

// readSeparatorLine reads a first line such as sep=; which Excel understands. It returns the number of lines to skip,
// 0 or 1.
func (f *file) readSeparatorLine() int {
	first, _ := f.lines.peek(0)
	if rest, ok := strings.CutPrefix(strings.Trim(first.text, `"`), "sep="); ok && len(rest) == 1 {
		f.Delimiter = cmp.Or(f.Delimiter, rest[0])
		return 1
	}
	return 0
}

func (f *file) takeNames(header record, columns *names) error {
	f.padded, f.allQuoted = isPadded(header.cells), allQuoted(header.cells)
	for _, c := range header.cells {
		f.header = append(f.header, strings.TrimSpace(c.text))
	}
	if f.Names != nil {
		f.header = f.Names
	} else if f.hasRowNames(columns) {
		f.header[0] = rowNames
	}
	for i, name := range f.header {
		if err := checkText(name); err != nil {
			return fmt.Errorf("line %d, field %d: %w", header.line, i+1, err)
		}
		if name != "" {
			f.width = i + 1
		}
	}
	f.headerAt = header.line
	if f.width == 0 {
		return lineError(header.line, "the header is empty")
	}
	f.isKey = make(map[string]bool)
	for _, name := range f.header[:f.width] {
		key := nameKey(name)
		f.keys, f.isKey[key] = append(f.keys, key), true
		if key != "" {
			f.beginsKey[key[0]] = true
		}
	}
	f.exported = f.allQuoted && len(f.header) > 3 && slices.Equal(f.header[:3], systemColumns[:3])
	return nil
}

// rowNames is the column for a first field without a name, in which R and pandas write the names of the rows.
const rowNames = "row_name"

// hasRowNames reports whether the first field goes to the column rowNames. columns is nil for a new stream.
func (f *file) hasRowNames(columns *names) bool {
	switch {
	case f.header[0] != "" || len(f.header) == 1 || slices.Contains(f.header, rowNames):
		return false
	case columns != nil:
		return columns.has(rowNames)
	}
	first, _, err := f.split(0, f.Delimiter, nil)
	return err == nil && !f.IgnoreUnknown && !isBlank(first.cells[0].text)
}

// headerRecord returns a record with a null for each field that has a name.
func (f *file) headerRecord() record {
	header := record{line: f.headerAt}
	for _, name := range f.header {
		if name != "" {
			header.cells = append(header.cells, cell{name: name, null: true})
		}
	}
	return header
}

// best splits a record with each delimiter, and returns the candidate with the highest score. The parameter after is
// the number of lines before the record. In a tie, the candidate with the most fields wins.
func (f *file) best(after int, score func([]cell) int) (best candidate, err error) {
	for _, d := range f.delimiters() {
		r, lines, splitErr := f.split(after, d, nil)
		if splitErr != nil {
			err = splitErr
			continue
		}
		better := cmp.Or(score(r.cells)-score(best.cells), len(r.cells)-len(best.cells))
		// If there is only one column, prefer the last delimiter, which is usually the comma.
		if best.cells == nil || better > 0 || len(r.cells) == 1 && better == 0 {
			best = candidate{r, d, after, lines}
		}
	}
	if best.cells == nil {
		return best, err
	}
	return best, nil
}

func (f *file) widest(after int) (candidate, error) {
	h, err := f.best(after, filled)
	if err == io.EOF {
		err = fmt.Errorf("the file ends before line %d", after+1)
	}
	return h, err
}

// firstRow returns the first record of a file without a header.
func (f *file) firstRow(after int) (candidate, error) {
	for ; ; after++ {
		if l, err := f.lines.peek(after); err != nil || !isBlank(l.text) {
			break
		}
	}
	first, err := f.best(after, func(cells []cell) int { return -max(len(cells)-len(f.Names), len(f.Names)-len(cells)) })
	if err != nil || len(first.cells) == 1 {
		return first, err
	}
	return f.settleDelimiter(first)
}

// settleDelimiter picks the only delimiter that gives all rows of a sample the same number of fields as the first row,
// and returns that row. It reads ahead only if the first row is ambiguous.
func (f *file) settleDelimiter(first candidate) (candidate, error) {
	var rivals []candidate
	for _, d := range f.delimiters() {
		r, lines, _ := f.split(first.after, d, nil)
		if len(r.cells) == len(first.cells) && !(f.CSV && (d == '\t' || d == '|')) {
			rivals = append(rivals, candidate{r, d, first.after, lines})
		}
	}
	if len(rivals) < 2 || first.delimiter == '\t' { // tabs do not occur in values by chance
		return first, nil
	}
	switch rivals = slices.DeleteFunc(rivals, f.isRagged); len(rivals) {
	case 0:
		return first, nil
	case 1:
		return rivals[0], nil
	}
	return first, lineError(first.line, "its fields may be separated by %q or by %q. Name one with --delimiter",
		string(rivals[0].delimiter), string(rivals[1].delimiter))
}

// isRagged reports whether one of the next records has another number of fields than the first.
func (f *file) isRagged(first candidate) bool {
	for after := first.after + first.lines; after < headerSearch; {
		r, lines, err := f.split(after, first.delimiter, nil)
		if err != nil || filled(r.cells) > 0 && len(r.cells) != len(first.cells) {
			return err != io.EOF
		}
		after += lines
	}
	return false
}

// headerByNames returns the first record that names two columns, or else the first that names one. It reads no further
// than it must, since a pipe may be slow.
func (f *file) headerByNames(skip int, columns *names) (header candidate, err error) {
	matches := func(cells []cell) (n int) {
		for _, c := range cells {
			if columns.has(strings.TrimSpace(c.text)) {
				n++
			}
		}
		return n
	}
	for after := skip; after < headerSearch && err != io.EOF; after++ {
		var c candidate
		switch c, err = f.best(after, matches); {
		case matches(c.cells) >= min(2, len(columns.all)):
			return c, nil
		case matches(c.cells) == 1 && header.cells == nil:
			header = c
		}
	}
	if header.cells != nil {
		return header, nil
	}
	first, _ := f.firstText()
	return header, cmp.Or(f.lines.failure(), lineError(first.number, "%s is not a header that names columns of the "+
		"stream (%s), and none follows. If the file has no header, name its fields with --columns",
		shown(first.text), columns))
}

// headerByShape returns the first record in which more than half of the table's fields are not blank.
func (f *file) headerByShape(skip int) (candidate, error) {
	sample, width := f.sample(skip)
	most := 0
	for _, c := range sample {
		most = max(most, min(filled(c.cells), width))
	}
	for i, c := range sample {
		apart := i+1 < len(sample) && filled(sample[i+1].cells) == 0 // an empty row follows
		names := filled(c.cells)
		if names > 0 && isAboveRowNumbers(c, sample[i+1:]) {
			names++
		}
		switch {
		case 2*names <= most, len(c.cells) != width && (apart || isComment(c.cells)):
			continue
		case width == 1 && (apart || isComment(c.cells)):
			return c, lineError(c.line, "%s may be a title or the header. Name the header's line with --header-line",
				shown(c.cells[0].text))
		}
		if i := slices.IndexFunc(c.cells, isValue); i >= 0 {
			return c, lineError(c.line, "field %d, %s, looks like a value, not like the name of a column. Name the "+
				"header's line with --header-line, or the fields of a file without one with --columns",
				i+1, shown(c.cells[i].text))
		}
		if next, ok := f.secondHeader(c, sample[i+1:]); ok {
			return c, lineError(c.line, "this may be a title, since line %d looks like a header too. Name the header's "+
				"line with --header-line", next)
		}
		if err := f.checkGuessedHeader(sample[:i], c, sample[i+1:]); err != nil || f.isHeader(c, sample[i+1:]) {
			return c, err
		}
		return c, lineError(c.line, "this may be the header or a row. If it is the header, add --header-line %d. "+
			"If the file has none, name its fields with --columns", c.line)
	}
	_, _, err := f.split(skip, ',', nil)
	return candidate{}, cmp.Or(f.lines.failure(), err, errors.New("the file has no header"))
}

// secondHeader returns the line of the record that follows the first candidate, if that record looks like a header
// too. It must have only words. In addition, either one of the words stands above a column of numbers or dates, or the
// first candidate is formatted differently from the table.
func (f *file) secondHeader(first candidate, rest []candidate) (line int, ok bool) {
	rows := slices.DeleteFunc(slices.Clone(rest), func(c candidate) bool { return filled(c.cells) == 0 })
	if len(rows) < 2 || slices.ContainsFunc(rows[0].cells, isValue) {
		return 0, false
	}
	second, rows := rows[0], rows[1:]
	for i, c := range second.cells {
		if !f.isMissing(c) && f.hasOnlyValues(rows, i) {
			return second.line, true
		}
	}
	apart := func(a, b candidate) bool { return b.after > a.after+a.lines }
	setApart := apart(first, second) && !apart(second, rows[0])
	return second.line, setApart || isPadded(first.cells) && !isPadded(second.cells)
}

// hasOnlyValues reports whether a field has numbers or dates in some rows, and nothing else.
func (f *file) hasOnlyValues(rows []candidate, field int) (found bool) {
	for _, r := range rows {
		if field >= len(r.cells) || f.isMissing(r.cells[field]) {
			continue
		}
		if found = isValue(r.cells[field]); !found {
			return false
		}
	}
	return found
}

func (f *file) isMissing(c cell) bool { return isBlank(c.text) || slices.Contains(f.Null, c.text) }

// isPadded reports whether a record has a space after each delimiter.
func isPadded(cells []cell) bool {
	return !allQuoted(cells[1:]) &&
		!slices.ContainsFunc(cells[1:], func(c cell) bool { return !c.quoted && !strings.HasPrefix(c.text, " ") })
}

// sample returns the first records and their usual number of fields, using the delimiter that gives the most records
// the same number of fields.
func (f *file) sample(skip int) (best []candidate, width int) {
	most := 0
	for _, d := range f.delimiters() {
		var sample []candidate
		widths := make(map[int]int)
		for after, large := skip, 0; after < headerSearch && large < largeRecords; {
			r, lines, err := f.split(after, d, nil)
			if err == io.EOF {
				break
			}
			if err == nil {
				sample = append(sample, candidate{r, d, after, lines})
				if len(r.cells) > 1 && filled(r.cells) > 0 {
					widths[len(r.cells)]++
				}
			}
			after += max(lines, 1)
			if err == nil && f.lines.last.end > sampleBytes {
				large++
			}
		}
		for _, c := range sample {
			if n := len(c.cells); widths[n] > most && (widths[n] > 1 || len(sample) < 5) {
				best, width, most = sample, n, widths[n]
			}
		}
		if most == 0 {
			best, width = sample, 1
		}
	}
	return best, width
}

func isComment(cells []cell) bool { return strings.HasPrefix(cells[0].text, "#") }

func isValue(c cell) bool {
	text := strings.TrimSpace(c.text)
	return text != "" && (readNumber(text).valid() != 0 || dateShape.MatchString(text))
}
