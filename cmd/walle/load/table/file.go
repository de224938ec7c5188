package table

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/walle-log/walle/cmd/walle/internal/row"
)

// cell is one value as it appears in a file.
type cell struct {
	name   string
	text   string
	null   bool
	quoted bool
	json   *row.Member // nil if the file is not JSON. Otherwise read sets text
}

// record is one row as it appears in a file. It is valid until the next record is read.
type record struct {
	line  int // the record's first line
	cells []cell
}

// file reads the records of one source.
type file struct {
	Options  // Format and Delimiter are those that were detected
	lines    *lineReader
	elements *elementReader // takes the place of lines for the format JSON, which is then read as JSONLines
	say      func(text string)
	tally    *Tally
	cells    []cell // of the last record
	isBytea  func(column string) bool
	whole    wholeLines
	rows     int // how many rows next has returned

	header    []string // the names of a delimited file's fields; "" if a field has none
	keys      []string // the nameKey of each, up to width
	isKey     map[string]bool
	beginsKey [256]bool
	headerAt  int  // the header's line
	width     int  // fields that a row must have
	padded    bool // the header has a space after each delimiter
	allQuoted bool // the header has every field in quotes
	exported  bool // the header is that of the console's export

	bareNulls bool // a word of Options.Null appears somewhere without quotes

	toldEmpty, toldQuotedNull bool // the corresponding note has been printed

	widths   widths
	quoting  quoting
	escaping escaping
	order    order
	totals   totals
}

// open reads a source up to its first row. columns is nil if the stream is yet to be created. The parameter documents
// says that the stream's only column is JSON, so that an array on one line is a single value.
func open(source Source, o Options, columns *names, documents bool) (*file, error) {
	buffered := bufio.NewReader(source.Text)
	source.Text = buffered
	if o.Escapes == CopyEscapes {
		o.Delimiter, o.NoQuotes, o.KeepEmpty = cmp.Or(o.Delimiter, '\t'), true, true
	}
	if o.Format == Detect && (o.Delimiter != 0 || o.HeaderLine > 0 || o.Names != nil) {
		o.Format = Delimited
	}
	if array, indented := beginsArray(buffered); o.Format == Detect && array && (indented || !documents) {
		o.Format = JSON
	}
	f := &file{Options: o, lines: newLineReader(source, o.Encoding), say: source.Say,
		tally: cmp.Or(source.Tally, new(Tally)), isBytea: func(string) bool { return false }}
	if o.Format == JSON {
		f.Format, f.elements = JSONLines, newElementReader(buffered, f.lines.decode)
	}
	first, err := f.firstText()
	if err == io.EOF {
		if f.Format != Lines {
			f.Format = JSONLines // the format without a header
		}
		return f, nil
	}
	if err != nil {
		return nil, err
	}
	switch text := strings.TrimSpace(first.text); {
	case f.Format != Detect:
	case beginsJSON.MatchString(text), f.commentsJSON(first):
		f.Format = JSONLines
	default:
		f.Format = Delimited
	}
	if f.Format == Delimited {
		err = f.readHeader(columns)
	}
	return f, err
}

// beginsJSON matches an object, or an array of objects, but not a header such as [Order ID],[Name].
var beginsJSON = regexp.MustCompile(`^(\[\s*)?(\{\s*(["}]|$)|\[$)`)

// commentsJSON reports whether the first line is a comment or a code fence, and JSON follows. The error then names that
// line, and not the quotes of the next one.
func (f *file) commentsJSON(first line) bool {
	if first.number > 1 || strings.IndexAny(first.text, "/#`") != 0 {
		return false
	}
	second, _ := f.lines.peek(1)
	return beginsJSON.MatchString(second.text)
}

// firstText returns the next line that is not blank, without discarding it.
func (f *file) firstText() (line, error) {
	if f.elements != nil {
		return f.elements.peek()
	}
	for i := 0; ; i++ {
		if l, err := f.lines.peek(i); err != nil || !isBlank(l.text) {
			return l, err
		}
	}
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

// next returns the next record, or io.EOF. It skips empty rows.
func (f *file) next() (r record, err error) {
	for {
		if f.Format == Delimited {
			r, err = f.nextDelimited()
		} else {
			r, err = f.nextLine()
		}
		if err != nil {
			return r, err
		}
		for _, c := range r.cells {
			if err := checkText(c.text); err != nil && !f.whole.binary {
				return r, cellError(r.line, c.name, err)
			}
		}
		if r.line > 0 {
			f.rows, f.tally.Rows, f.tally.Line = f.rows+1, f.tally.Rows+1, r.line
			return r, f.checkOrder(r)
		}
	}
}

// checkDoubts refuses a file that can be read in two ways, judging by the records so far. Later records may settle
// such a doubt.
func (f *file) checkDoubts() error {
	return cmp.Or(f.lines.checkEncoding(), f.widths.doubt(), f.quoting.doubt(), f.escaping.doubt())
}

func checkText(text string) error {
	switch {
	case !utf8.ValidString(text):
		return fmt.Errorf("%s is not valid Unicode. If the file has another encoding, name it: --encoding WIN1252",
			shown(text))
	case strings.IndexByte(text, 0) >= 0:
		return fmt.Errorf("%s has a zero byte, which no text can hold", shown(text))
	}
	return nil
}

// nextDelimited returns a zero record for a row that is to be skipped.
func (f *file) nextDelimited() (record, error) {
	r, lines, err := f.split(0, f.Delimiter, f.cells[:0])
	if err != nil {
		return r, err
	}
	if len(r.cells) >= f.width {
		if err := f.checkQuotes(r, lines); err != nil {
			return r, err
		}
	}
	f.lines.discard(lines)
	f.cells = r.cells
	f.tally.Joined += int64(lines - 1)
	switch {
	case filled(r.cells) == 0 && f.skipsEmpty(r):
		f.tally.Empty++
		return record{}, nil
	case f.Totals != KeepTotals && f.totals.judge(r, f.isAtEnd):
		return record{}, f.skipTotals(r)
	case len(r.cells) < f.width:
		return r, cellError(r.line, f.header[len(r.cells)],
			fmt.Errorf("the row ends before it: it has %d of %d fields", len(r.cells), f.width))
	}
	if repeats, inOrder := f.repeatsHeader(r.cells); inOrder {
		f.say(fmt.Sprintf("line %d repeats the header, and is skipped", r.line))
		f.tally.Repeats++
		f.totals.beginSection(true)
		return record{}, nil
	} else if repeats {
		return r, lineError(r.line, "this repeats the header with its fields in another order. "+
			"Put the lines from here on into a file of their own")
	}
	misfit := f.checkWidth(r)
	named, err := f.nameCells(r)
	return named, cmp.Or(err, misfit)
}

// skipsEmpty reports whether to skip a record of blank fields. Such a record is ambiguous: a spreadsheet saves an
// empty row in the same way as COPY writes a row of nulls. Quotes show that a field is a value, unless the file quotes
// every field.
func (f *file) skipsEmpty(r record) bool {
	quoted := slices.ContainsFunc(r.cells, func(c cell) bool { return c.quoted })
	switch {
	case len(r.cells) < f.width:
	case f.KeepEmpty, quoted && (f.width == 1 || !f.allQuoted):
		return false
	case !f.toldEmpty:
		f.toldEmpty = true
		f.say(fmt.Sprintf("line %d has only empty fields, and is skipped like all such lines. --keep-empty "+
			"appends them as rows of nulls", r.line))
	}
	return true
}

// repeatsHeader reports whether a row repeats the header's names, in any spelling, and whether it has them in the same
// order.
func (f *file) repeatsHeader(cells []cell) (repeats, inOrder bool) {
	if f.width == 1 || slices.ContainsFunc(cells[:f.width], f.beginsNoName) {
		return false, false
	}
	keys := make([]string, f.width)
	for i := range keys {
		if keys[i] = nameKey(strings.TrimSpace(cells[i].text)); !f.isKey[keys[i]] {
			return false, false
		}
	}
	if slices.Equal(keys, f.keys) {
		return true, true
	}
	slices.Sort(keys)
	return slices.Equal(keys, slices.Sorted(slices.Values(f.keys))), false
}

// beginsNoName reports whether a cell's first character proves that the cell is not one of the header's names. It
// saves most rows the cost of nameKey.
func (f *file) beginsNoName(c cell) bool {
	if c.text == "" {
		return !f.isKey[""]
	}
	first := unicode.ToLower(rune(c.text[0]))
	return (first >= 'a' && first <= 'z' || first >= '0' && first <= '9') && !f.beginsKey[first]
}

// nameCells gives the cells the names of the header, and finds the nulls.
func (f *file) nameCells(r record) (record, error) {
	// A program that quotes every field has no other way to write null.
	emptyIsNull := f.allQuoted && allQuoted(r.cells)
	named := r.cells[:0]
	for i, c := range r.cells {
		if i >= len(f.header) || f.header[i] == "" {
			if isBlank(c.text) {
				continue
			}
			if f.IgnoreUnknown && i < len(f.header) || i == 0 && f.isRowNumber(c) {
				f.tally.leaveOut(fmt.Sprint("field ", i+1))
				continue
			}
			return r, f.errUnnamed(r.line, i, c)
		}
		c.name = f.header[i]
		if f.padded && !c.quoted {
			c.text = strings.TrimPrefix(c.text, " ")
		}
		if err := f.readCell(&c, r.line, emptyIsNull); err != nil {
			return r, cellError(r.line, c.name, err)
		}
		named = append(named, c)
	}
	return record{r.line, named}, nil
}

// readCell decodes a cell: it recognizes nulls, and undoes escapes.
func (f *file) readCell(c *cell, line int, emptyIsNull bool) (err error) {
	switch {
	case f.Escapes == CopyEscapes:
		c.null = c.text == `\N` || f.isNullWord(*c, line, false)
		if !c.null {
			c.text, err = unescape(c.text)
		}
		return err
	case !c.quoted && c.text == `\N` && f.Null == nil:
		return errors.New(`\N may stand for null. If COPY wrote the file as text, add --escapes copy. Otherwise add ` +
			`--null '\N', or --null '' if it is text`)
	}
	c.null = c.text == "" && (!c.quoted || emptyIsNull) || f.isNullWord(*c, line, emptyIsNull)
	if f.Delimiter == '\t' && f.Escapes == DetectEscapes {
		f.escaping.add(*c, line)
	}
	if f.exported && strings.HasPrefix(c.text, "'") && row.NeedsApostrophe(c.text) {
		c.text = c.text[1:]
	}
	return nil
}

// isRowNumber reports whether a cell only counts the rows, from 0 as pandas does or from 1 as R does.
func (f *file) isRowNumber(c cell) bool {
	n, err := strconv.Atoi(c.text)
	return err == nil && (n == f.rows || n == f.rows+1)
}

// isNullWord reports whether a cell is one of the words of --null. A quoted word is text, unless the file quotes every
// field. R quotes everything except NA, so one fully quoted row does not prove that the file does.
func (f *file) isNullWord(c cell, line int, allQuoted bool) bool {
	switch {
	case c.text == "" || !slices.Contains(f.Null, c.text):
		return false
	case !c.quoted:
		f.bareNulls = true
		return true
	case !allQuoted || f.bareNulls:
		return false
	case !f.toldQuotedNull:
		f.toldQuotedNull = true
		f.say(fmt.Sprintf("line %d, column %q: %s is null despite its quotes, since every field has them", line, c.name, shown(c.text)))
	}
	return true
}

func (f *file) errUnnamed(line, i int, c cell) error {
	if i < len(f.header) {
		return lineError(line, "field %d, %s, has no name in the header. --ignore-unknown leaves it out",
			i+1, shown(c.text))
	}
	hint := ""
	if f.width == 1 {
		hint = ". If each line is one value, name a --delimiter that the file does not contain"
	}
	return lineError(line, "field %d, %s, comes after the last column, %q. A value that contains %q needs quotes%s",
		i+1, shown(c.text), f.header[f.width-1], string(f.Delimiter), hint)
}

// filled counts the cells that are not blank.
func filled(cells []cell) (n int) {
	for _, c := range cells {
		if !isBlank(c.text) {
			n++
		}
	}
	return n
}

func allQuoted(cells []cell) bool {
	return !slices.ContainsFunc(cells, func(c cell) bool { return !c.quoted })
}
