package table

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxFields limits the memory for a record, whose fields take far more than their text.
const maxFields = 1 << 18

// splitter splits one CSV record into fields. encoding/csv is not used, because it does not distinguish "" from an
// empty field, changes line endings within quotes, and cannot try several delimiters on the same lines.
type splitter struct {
	lines     *lineReader
	delimiter byte
	at        int    // the index of the current line, for lines.peek
	line      line   // the current one
	rest      string // the unread text of the current line
}

// split returns the record that begins after the given number of lines, and how many lines the record has. It appends
// to cells.
func (f *file) split(after int, delimiter byte, cells []cell) (record, int, error) {
	first, err := f.lines.peek(after)
	if err != nil {
		return record{}, 0, err
	}
	s := splitter{f.lines, delimiter, after, first, first.text}
	for more := true; more; {
		if len(cells) == maxFields {
			return record{}, 0, lineError(first.number, "it has more than %d fields", maxFields)
		}
		var c cell
		if inner, ok := strings.CutPrefix(strings.TrimLeft(s.rest, " "), `"`); ok && !f.NoQuotes {
			s.rest, c.quoted = inner, true
			if c.text, more, err = s.quoted(); err != nil {
				return record{}, 0, f.errInField(first.number, len(cells), err)
			}
		} else {
			c.text, more = s.bare()
		}
		cells = append(cells, c)
	}
	return record{first.number, cells}, s.at - after + 1, nil
}

func (f *file) errInField(line, field int, err error) error {
	if field < len(f.header) {
		return cellError(line, f.header[field], err)
	}
	return fmt.Errorf("line %d, field %d: %w", line, field+1, err)
}

// bare reads an unquoted field up to the next delimiter. more is true if there was a delimiter.
func (s *splitter) bare() (text string, more bool) {
	end := strings.IndexByte(s.rest, s.delimiter)
	if end < 0 {
		return s.rest, false
	}
	text, s.rest = s.rest[:end], s.rest[end+1:]
	return text, true
}

const hintQuotes = "If the file does not quote its values, add --no-quotes"

var errOpenQuote = errors.New("its opening quote is never closed. " + hintQuotes)

// offset returns where the rest of the current line begins among the lines that are kept.
func (s *splitter) offset() int { return s.lines.last.end - len(s.line.ending) - len(s.rest) }

// quoted reads a field after its opening quote. It copies nothing before it has found the closing one.
func (s *splitter) quoted() (text string, more bool, err error) {
	for begin := s.offset(); ; {
		var closed bool
		switch s.rest, closed = afterClosingQuote(s.rest); {
		case !closed:
			s.at++
			if s.line, err = s.lines.peek(s.at); err == io.EOF || err == nil && s.lines.last.begin-begin > maxRecord {
				return "", false, errOpenQuote
			} else if err != nil {
				return "", false, err
			}
			s.rest = s.line.text
		default:
			text = s.lines.ahead.String()[begin : s.offset()-len(`"`)]
			after, more := s.bare()
			if !isBlank(after) {
				return "", false, fmt.Errorf("%s follows its closing quote in line %d. A quote within quotes is "+
					"written twice. %s", shown(after), s.line.number, hintQuotes)
			}
			return withSingleQuotes(text), more, nil
		}
	}
}

// afterClosingQuote returns the text after the first quote that is not doubled. JSON has a quote every few bytes, so a
// loop over the bytes is faster than searching for each quote. The same holds for withSingleQuotes.
func afterClosingQuote(text string) (rest string, found bool) {
	for i := strings.IndexByte(text, '"'); i >= 0 && i < len(text); i++ {
		if text[i] != '"' {
			continue
		}
		i++
		if i == len(text) || text[i] != '"' {
			return text[i:], true
		}
	}
	return "", false
}

// withSingleQuotes replaces each "" in a text by one ".
func withSingleQuotes(text string) string {
	if !strings.Contains(text, `"`) {
		return text
	}
	var single strings.Builder
	single.Grow(len(text))
	for i := 0; i < len(text); i++ {
		single.WriteByte(text[i])
		if text[i] == '"' {
			i++
		}
	}
	return single.String()
}
