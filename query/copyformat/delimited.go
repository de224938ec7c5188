package copyformat

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/query/datum"
)

// delimitedReader reads the text and csv formats.
type delimitedReader struct {
	options Options
	columns []string
	place   *Place
	lines   lineCutter
	header  bool // the header line has not been read yet

	fields [][]byte // the fields of the last line, at most one for each column
	count  int      // the number of fields in the last line, including extra ones
	buf    []byte   // holds the fields that had to be unescaped or unquoted
}

func (in *delimitedReader) Row(buf []byte, last bool) ([][]byte, int, error) {
	line, n, err := in.lines.next(buf, last)
	if err != nil {
		return nil, 0, err
	}
	if in.header && (line != nil || in.lines.ended) {
		in.header = false
		return nil, n, in.checkHeader(line)
	}
	if line == nil {
		return nil, n, nil
	}
	if err := in.split(line); err != nil {
		return nil, 0, err
	}
	if in.count > len(in.columns) {
		return nil, 0, badCopy("extra data after last expected column")
	}
	if in.options.ForceNull != nil || in.options.ForceNotNull != nil {
		in.force()
	}
	return in.fields, n, nil
}

// checkHeader checks that the header names the columns, if HEADER MATCH asks for that.
func (in *delimitedReader) checkHeader(line []byte) error {
	if !in.options.Match {
		return nil
	}
	if line == nil {
		in.place.Text = []byte{}
	}
	if err := in.split(line); err != nil {
		return err
	}
	if in.count != len(in.columns) {
		return badCopy("wrong number of fields in header line: got %d, expected %d", in.count, len(in.columns))
	}
	for i, f := range in.fields {
		switch {
		case f == nil:
			return badCopy("column name mismatch in header line field %d: got null value (\"%s\"), expected \"%s\"", i+1, in.options.Null, in.columns[i])
		case string(f) != in.columns[i]:
			return badCopy("column name mismatch in header line field %d: got \"%s\", expected \"%s\"", i+1, f, in.columns[i])
		}
	}
	return nil
}

// force does what FORCE_NULL and FORCE_NOT_NULL ask for.
func (in *delimitedReader) force() {
	for i, f := range in.fields {
		switch null := in.options.Null; {
		case f == nil && in.options.ForceNotNull[in.columns[i]]:
			in.fields[i] = []byte(null)
		case f != nil && in.options.ForceNull[in.columns[i]] && string(f) == null:
			in.fields[i] = nil
		}
	}
}

// split cuts a line into fields.
func (in *delimitedReader) split(line []byte) error {
	in.fields, in.count, in.buf = in.fields[:0], 0, borrowed.Reuse(in.buf)
	// Allocate enough now, so that appending never moves a field, and an empty field is never nil.
	if cap(in.buf) <= len(line) {
		in.buf = make([]byte, 0, 2*len(line)+1)
	}
	switch o := &in.options; {
	case o.Format == CSV && bytes.IndexByte(line, o.Quote) >= 0:
		return in.splitCSV(line)
	case o.Format != CSV && bytes.IndexByte(line, '\\') >= 0:
		return in.splitText(line)
	}
	in.splitPlain(line)
	return nil
}

// splitPlain splits a line that has no quotes or escapes. It is several times faster than examining each byte.
func (in *delimitedReader) splitPlain(line []byte) {
	if line == nil { // an empty field must not be nil, which means null
		line = in.buf
	}
	for {
		end := indexOrEnd(line, in.options.Delimiter)
		if string(line[:end]) == in.options.Null {
			in.add(nil)
		} else {
			in.add(line[:end:end])
		}
		if end == len(line) {
			return
		}
		line = line[end+1:]
	}
}

// splitText cuts a line at delimiters that have no backslash before them.
func (in *delimitedReader) splitText(line []byte) error {
	if bytes.IndexByte(line, in.options.Delimiter) < 0 {
		return in.addText(line)
	}
	for start, i := 0, 0; ; i++ {
		if i < len(line) && line[i] == '\\' {
			i++
			continue
		}
		if i >= len(line) || line[i] == in.options.Delimiter {
			if err := in.addText(line[start:min(i, len(line))]); err != nil {
				return err
			}
			start = i + 1
		}
		if i >= len(line) {
			return nil
		}
	}
}

// addText resolves the backslashes of a field.
func (in *delimitedReader) addText(raw []byte) error {
	if string(raw) == in.options.Null {
		in.add(nil)
		return nil
	}
	if bytes.IndexByte(raw, '\\') < 0 {
		in.add(raw)
		return nil
	}
	start, ascii := len(in.buf), true
	for {
		i := indexOrEnd(raw, '\\')
		in.buf = append(in.buf, raw[:i]...)
		if i+1 >= len(raw) { // a trailing backslash is ignored
			break
		}
		c, n := unescape(raw[i+1:])
		ascii = ascii && c > 0 && c < utf8.RuneSelf
		in.buf = append(in.buf, c)
		raw = raw[i+1+n:]
	}
	field := in.buf[start:len(in.buf):len(in.buf)]
	in.add(field)
	if ascii {
		return nil
	}
	return datum.ValidText(field)
}

// unescape decodes the escape that follows a backslash. It returns the byte, and the length of the escape.
func unescape(s []byte) (c byte, n int) {
	switch s[0] {
	case 'b':
		return '\b', 1
	case 'f':
		return '\f', 1
	case 'n':
		return '\n', 1
	case 'r':
		return '\r', 1
	case 't':
		return '\t', 1
	case 'v':
		return '\v', 1
	case 'x':
		if c, n := digits(s[1:], 16, 2); n > 0 {
			return c, n + 1
		}
	case '0', '1', '2', '3', '4', '5', '6', '7':
		return digits(s, 8, 3)
	}
	return s[0], 1
}

// digits reads a number in the given base. The parameter most limits the number of its digits.
func digits(s []byte, base, most int) (c byte, n int) {
	value := 0
	for n < most && n < len(s) {
		d := strings.IndexByte("0123456789abcdefABCDEF", s[n])
		if d >= 16 {
			d -= len("ABCDEF")
		}
		if d < 0 || d >= base {
			break
		}
		value = value*base + d
		n++
	}
	return byte(value), n
}

// splitCSV cuts a line at delimiters that are not in quotes.
func (in *delimitedReader) splitCSV(line []byte) error {
	o := &in.options
	start, quoted, wasQuoted := 0, false, false
	for i := 0; ; i++ {
		if quoted {
			from := i
			for i < len(line) && line[i] != o.Quote && line[i] != o.Escape {
				i++
			}
			in.buf = append(in.buf, line[from:i]...)
		}
		if i == len(line) || line[i] == o.Delimiter && !quoted {
			if i == len(line) && quoted {
				return badCopy("unterminated CSV quoted field")
			}
			in.addCSV(in.buf[start:len(in.buf):len(in.buf)], wasQuoted)
			start, wasQuoted = len(in.buf), false
			if i == len(line) {
				return nil
			}
			continue
		}
		switch b := line[i]; {
		case quoted && b == o.Escape && i+1 < len(line) && (line[i+1] == o.Quote || line[i+1] == o.Escape):
			i++
			in.buf = append(in.buf, line[i])
		case b == o.Quote:
			quoted, wasQuoted = !quoted, true
		default:
			in.buf = append(in.buf, b)
		}
	}
}

// addCSV adds a field. The null string means null only if it is not quoted.
func (in *delimitedReader) addCSV(field []byte, quoted bool) {
	if !quoted && string(field) == in.options.Null {
		field = nil
	}
	in.add(field)
}

// add adds a field. A field beyond the last column is only counted, so that a long line of commas does not take 24
// bytes for each comma.
func (in *delimitedReader) add(field []byte) {
	in.count++
	if in.count <= len(in.columns) {
		in.fields = append(in.fields, field)
	}
}

func (in *delimitedReader) FreeBuffers() { in.fields, in.buf = nil, nil }
