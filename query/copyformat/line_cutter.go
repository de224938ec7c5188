package copyformat

import (
	"bytes"
	"io"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// lineCutter splits the text and csv formats into lines, by PostgreSQL's rules. The first line decides the line ending
// for the whole input. A different ending is refused later, since it may have been meant as data.
type lineCutter struct {
	csv           bool
	quote, escape byte // of csv

	place  *Place
	ending string // "\n", "\r" or "\r\n"; "" before the first line has ended
	ended  bool   // the marker \. or the end of the input has been reached

	// The state of an incomplete line.
	begun           bool
	at              int // how many of its bytes have been examined
	quoted, escaped bool
}

// next takes the next line from buf. It returns the line without its ending, or nil if there is no line. It also
// returns how many bytes it has consumed, which is 0 if the line is still incomplete. The parameter last says that no
// input follows buf. After the last line, next returns io.EOF.
func (l *lineCutter) next(buf []byte, last bool) (line []byte, n int, err error) {
	if l.ended {
		return nil, 0, io.EOF
	}
	if !l.begun {
		l.begun = true
		l.place.begin()
	}
	i, ending := l.at, -1
	for i < len(buf) {
		if l.csv {
			i = l.skipCSV(buf, i, last)
		} else {
			i = l.skipText(buf, i, &ending)
		}
		if i == len(buf) || !last && l.unclear(buf[i:]) {
			break
		}
		if buf[i] != '\\' {
			n, err := l.end(buf[i:])
			if err != nil {
				return nil, 0, err
			}
			return l.whole(buf[:i], i+n)
		}
		l.ended, err = l.marker(buf[i:])
		switch {
		case err != nil:
			return nil, 0, err
		case l.ended:
			return l.whole(buf[:i], len(buf))
		case l.csv:
			i++
		default:
			i = min(i+2, len(buf)) // an escaped byte does not end the line
		}
	}
	if last {
		l.ended = true
		return l.whole(buf, len(buf))
	}
	l.at = i
	return nil, 0, nil
}

// whole completes a line.
func (l *lineCutter) whole(line []byte, n int) ([]byte, int, error) {
	l.begun, l.at = false, 0
	if l.ended && len(line) == 0 {
		return nil, n, nil
	}
	l.place.Text = line
	return line, n, nil
}

// unclear reports whether the meaning of the first byte of rest depends on input that has not arrived yet.
func (l *lineCutter) unclear(rest []byte) bool {
	// Convert only four bytes, or the race detector would check the whole of a long row.
	switch string(rest[:min(len(rest), 4)]) {
	case "\r":
		return l.csv || l.ending == "" || l.ending == "\r\n"
	case `\`, `\.`, "\\.\r":
		return true
	}
	return false
}

// skipText returns the position, from i on, of the next backslash or possible line ending. It caches the position of
// the next usual line ending in *ending.
func (l *lineCutter) skipText(buf []byte, i int, ending *int) int {
	usual, other := byte('\n'), byte('\r')
	if l.ending != "" && l.ending != "\n" {
		usual, other = other, usual
	}
	if *ending < i {
		*ending = i + indexOrEnd(buf[i:], usual)
	}
	backslash := i + indexOrEnd(buf[i:*ending], '\\')
	return i + indexOrEnd(buf[i:backslash], other)
}

func indexOrEnd(buf []byte, c byte) int {
	if i := bytes.IndexByte(buf, c); i >= 0 {
		return i
	}
	return len(buf)
}

// skipCSV returns the position, from i on, of the next unquoted line ending, or of a backslash at the start of a line.
func (l *lineCutter) skipCSV(buf []byte, i int, last bool) int {
	for ; i < len(buf); i++ {
		c := buf[i]
		if c > '\r' && c != l.quote && c != l.escape && c != '\\' { // most bytes
			l.escaped = false
			continue
		}
		if !last && l.unclear(buf[i:]) {
			return i
		}
		if l.quoted && c == l.escape && l.escape != l.quote {
			l.escaped = !l.escaped
		} else {
			if c == l.quote && !l.escaped {
				l.quoted = !l.quoted
			}
			l.escaped = false
		}
		switch {
		case c == '\\' && i == 0:
			return i
		case c != '\r' && c != '\n':
		case !l.quoted:
			return i
		case (c == '\n') == (l.ending == "\n"): // lines are counted as PostgreSQL does
			l.place.Line++
		}
	}
	return i
}

// end returns the length of the line ending at the start of the slice rest.
func (l *lineCutter) end(rest []byte) (int, error) {
	found := "\n"
	if rest[0] == '\r' {
		found = "\r"
		if l.ending != found && len(rest) > 1 && rest[1] == '\n' {
			found = "\r\n"
		}
	}
	if l.ending == "" {
		l.ending = found
	}
	if l.ending == found {
		return len(found), nil
	}
	name, escape := "newline", `\n`
	if rest[0] == '\r' {
		name, escape = "carriage return", `\r`
	}
	if l.csv {
		return 0, &pgerror.Error{Code: pgerrcode.BadCopyFileFormat, Message: "unquoted " + name + " found in data", Hint: "Use quoted CSV field to represent " + name + "."}
	}
	return 0, &pgerror.Error{Code: pgerrcode.BadCopyFileFormat, Message: "literal " + name + " found in data", Hint: `Use "` + escape + `" to represent ` + name + "."}
}

// marker reports whether rest starts with the end-of-data marker: \. and a line ending. In csv, \. is ordinary data if
// anything else follows it.
func (l *lineCutter) marker(rest []byte) (bool, error) {
	if len(rest) < 2 || rest[1] != '.' {
		return false, nil
	}
	next := string(rest[2:min(len(rest), 4)])
	ends := strings.IndexAny(next, "\r\n") == 0
	if ends && strings.HasPrefix(next, l.ending) {
		return true, nil
	}
	if l.ending == "\r\n" {
		next = strings.TrimPrefix(next, "\r")
		ends = strings.HasPrefix(next, "\r") || !l.csv && strings.HasPrefix(next, "\n")
	}
	switch {
	case ends:
		return false, badCopy("end-of-copy marker does not match previous newline style")
	case l.csv:
		return false, nil
	}
	return false, badCopy("end-of-copy marker corrupt")
}
