package usertext

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
)

// Lines cuts a text into lines, which end in "\n" or "\r\n". The last one needs no ending.
type Lines struct {
	scanner *bufio.Scanner
	most    int
	ended   bool
	ahead   []byte // what the scanner has read beyond the current line
}

// NewLines returns a reader of lines. The parameter most limits the length of a line, in bytes.
func NewLines(text io.Reader, most int) *Lines {
	l := &Lines{scanner: bufio.NewScanner(text), most: most}
	l.scanner.Buffer(make([]byte, 256<<10), most+len("\r\n"))
	l.scanner.Split(func(data []byte, atEOF bool) (advance int, line []byte, err error) {
		advance, line, err = bufio.ScanLines(data, atEOF)
		l.ended, l.ahead = advance > 0 && data[advance-1] == '\n', data[advance:]
		if advance > 0 && !l.ended {
			line = data // keep a final carriage return, which is not a line ending
		}
		return advance, line, err
	})
	return l
}

// Next returns the next line, which is valid until the next call, and whether it has an ending. Its error is
// io.EOF after the last line, or bufio.ErrTooLong, or the error of the underlying reader. A line that an error has
// cut off is not returned.
func (l *Lines) Next() (line []byte, ended bool, err error) {
	switch {
	case !l.scanner.Scan(), !l.ended && l.scanner.Err() != nil:
		return nil, false, cmp.Or(l.scanner.Err(), io.EOF)
	case len(l.scanner.Bytes()) > l.most:
		return nil, false, bufio.ErrTooLong
	}
	return l.scanner.Bytes(), l.ended, nil
}

// Ready reports whether Next has a whole line without reading.
func (l *Lines) Ready() bool { return bytes.IndexByte(l.ahead, '\n') >= 0 }
