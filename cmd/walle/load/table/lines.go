package table

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/walle-log/walle/query/datum"
)

// maxRecord limits the text of a row. An entry has at most 16 MiB, but escapes can make its text longer.
const maxRecord = 64 << 20

const byteOrderMark = "\ufeff"

type line struct {
	number int
	mark   string // a byte order mark before the text, or "". Each of several joined files may have one
	text   string
	ending string // "\n", "\r\n", "\r", or "" at the end of the file
}

// lineReader splits a text into lines, and keeps the lines that were peeked at until they are discarded. It keeps only
// their bytes, because an unclosed quote can make it look at millions of short lines.
type lineReader struct {
	source   Source
	encoding *datum.Encoding // nil: UTF-8
	scanner  *bufio.Scanner
	searched int   // how many bytes of the scanner's next line are known to have no ending
	read     int   // the number of the last line that was read
	err      error // the error after the last line that was read; io.EOF at the end

	ahead strings.Builder // the kept lines, beginning at offset start
	start int
	kept  int    // the number of kept lines
	last  cursor // the line that peek has returned last, from which the next one is quickly found

	// These count the lines that were converted from the encoding and are not ASCII.
	validUTF8, otherBytes int
}

// cursor is the place of a line in lineReader.ahead. The index -1 is before the first one.
type cursor struct{ index, begin, end int }

func newLineReader(source Source, encoding *datum.Encoding) *lineReader {
	if source.Unicode {
		encoding = nil
	}
	r := &lineReader{source: source, encoding: encoding, scanner: bufio.NewScanner(source.Text), last: cursor{index: -1}}
	r.scanner.Buffer(make([]byte, 64<<10), maxRecord)
	r.scanner.Split(r.cutLine)
	return r
}

// cutLine is a bufio.SplitFunc for lines with their endings. It is called again after each read of a long line.
func (r *lineReader) cutLine(data []byte, atEOF bool) (int, []byte, error) {
	end := bytes.IndexAny(data[r.searched:], "\r\n") + 1
	if end > 0 {
		end += r.searched
	}
	switch {
	case end > 0 && bytes.HasPrefix(data[end-1:], []byte("\r\n")):
		end++
	case end > 0 && (data[end-1] == '\n' || end < len(data)):
	case atEOF && len(data) > 0:
		end = len(data)
	default:
		r.searched = max(len(data)-len("\r"), 0)
		return 0, nil, nil
	}
	r.searched = 0
	return end, data[:end], nil
}

// peek returns the kept line at index i, and reads more lines if necessary.
func (r *lineReader) peek(i int) (line, error) {
	for r.kept <= i && r.err == nil {
		r.err = r.readLine()
	}
	if i >= r.kept {
		return line{}, r.err
	}
	r.seek(i)
	whole := r.ahead.String()[r.last.begin:r.last.end]
	unmarked := strings.TrimPrefix(whole, byteOrderMark)
	text := strings.TrimRight(unmarked, "\r\n")
	return line{r.read - r.kept + 1 + i, whole[:len(whole)-len(unmarked)], text, unmarked[len(text):]}, nil
}

// seek moves the cursor to a line that is kept.
func (r *lineReader) seek(i int) {
	if i < r.last.index {
		r.last = cursor{index: -1, end: r.start}
	}
	for all := r.ahead.String(); r.last.index < i; {
		r.last = cursor{r.last.index + 1, r.last.end, len(all)}
		if r.last.index < r.kept-1 {
			r.last.end = r.last.begin + strings.IndexAny(all[r.last.begin:], "\r\n") + 1
			if strings.HasPrefix(all[r.last.end-1:], "\r\n") {
				r.last.end++
			}
		}
	}
}

// discard drops the first n lines, which must have been looked at.
func (r *lineReader) discard(n int) {
	if n == r.kept {
		r.ahead.Reset()
		r.start = 0
	} else if n > 0 {
		r.seek(n - 1)
		r.start = r.last.end
	}
	r.kept, r.last = r.kept-n, cursor{index: -1, end: r.start}
}

// failure returns the error that has ended the text early, if the reader has already reached that error.
func (r *lineReader) failure() error {
	if r.err == io.EOF {
		return nil
	}
	return r.err
}

func (r *lineReader) readLine() error {
	number := r.read + 1
	if !r.scanner.Scan() {
		if errors.Is(r.scanner.Err(), bufio.ErrTooLong) {
			return lineError(number, "it has more than 64 MiB")
		}
		return cmp.Or(r.scanner.Err(), io.EOF)
	}
	data, err := r.decode(r.scanner.Bytes())
	switch {
	case err != nil:
		return lineError(number, "%w", plain(err))
	case data[len(data)-1] != '\n' && data[len(data)-1] != '\r':
		if err := r.checkUnended(number); err != nil {
			return err
		}
	}
	r.ahead.Grow(len(data)) // Grow doubles the buffer, and so leaves less garbage than Write alone
	r.ahead.Write(data)
	r.read, r.kept = number, r.kept+1
	return nil
}

// decode converts a line to UTF-8. Where files were joined, a byte order mark shows that the rest needs no conversion.
func (r *lineReader) decode(data []byte) ([]byte, error) {
	if r.encoding != nil && bytes.HasPrefix(data, []byte(byteOrderMark)) {
		r.encoding = nil
	}
	switch {
	case r.encoding == nil:
		return data, r.source.CheckConverted(data)
	case !r.encoding.Converts():
	case !utf8.Valid(data):
		r.otherBytes++
	case utf8.RuneCount(data) < len(data):
		r.validUTF8++
	}
	return r.encoding.Decode(data)
}

// checkEncoding refuses a file with a declared encoding if too many of its non-ASCII lines are valid UTF-8. Text in a
// single-byte encoding is rarely valid UTF-8 by chance. A short line of Chinese or Korean can be, so a multi-byte
// encoding gets more tolerance.
func (r *lineReader) checkEncoding() error {
	switch {
	case r.encoding == nil, 10*r.validUTF8 <= r.otherBytes:
		return nil
	case r.encoding.MaxBytes() > 1 && r.validUTF8 < max(5, r.otherBytes):
		return nil
	case r.otherBytes > 0:
		return fmt.Errorf("only a part of the file is in %s, and another is in UTF-8. Load the parts separately", r.encoding.Name)
	}
	return fmt.Errorf("the file is in UTF-8, not in %s. Load it without --encoding", r.encoding.Name)
}

// checkUnended checks a last line that has no line ending, and so may be cut off.
func (r *lineReader) checkUnended(number int) error {
	switch {
	case r.scanner.Err() != nil:
		return r.scanner.Err()
	case r.source.Growing():
		return lineError(number, "%w: it has no line ending, and the file is still being written", ErrUnfinished)
	}
	return nil
}
