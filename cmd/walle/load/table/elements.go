package table

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"strings"
)

const jsonSpace = " \t\r\n"

// beginsArray reports whether a text begins with an array of objects or an empty one, and whether a line ends before its
// first key. It reads no further than it must, since a pipe may have no more for a long time.
func beginsArray(text *bufio.Reader) (array, indented bool) {
	seen := ""
	for n := 1; ; n++ {
		head, err := text.Peek(n)
		if err != nil {
			return seen == "[]", indented
		}
		switch c := head[n-1]; {
		case strings.HasPrefix(byteOrderMark, string(head[:min(n, len(byteOrderMark)+1)])):
		case strings.IndexByte(jsonSpace, c) >= 0:
			indented = indented || (seen == "[" || seen == "[{") && (c == '\n' || c == '\r')
		default:
			seen += string(c)
			if seen != "[" && seen != "[{" && seen != "[]" {
				return seen == `[{"` || seen == "[{}", indented
			}
		}
	}
}

// elementReader cuts JSON into the elements of its outermost arrays, and any objects beside those. It holds one element
// at a time, and returns it as a line of JSON Lines, with the number of the line in which it begins.
type elementReader struct {
	text   *bufio.Reader
	decode func(data []byte, line int) ([]byte, error)
	breaks int  // line endings so far
	last   byte // that was read
	place  place
	buf    []byte

	peeked bool // next and err are valid
	next   line
	err    error
}

// place is where the reader is between two elements.
type place int

const (
	outside place = iota
	afterBracket
	afterComma
	afterElement
)

// peek returns the next element until discard is called, or io.EOF.
func (r *elementReader) peek() (line, error) {
	if !r.peeked {
		r.next, r.err = r.read()
		r.peeked = true
	}
	return r.next, r.err
}

func (r *elementReader) discard() { r.peeked = false }

func (r *elementReader) readByte() (byte, error) {
	c, err := r.text.ReadByte()
	if c == '\r' || c == '\n' && r.last != '\r' {
		r.breaks++
	}
	r.last = c
	return c, err
}

func (r *elementReader) read() (line, error) {
	for {
		switch c, err := r.readByte(); {
		case err == io.EOF && r.place != outside:
			return line{}, lineError(r.breaks+1, "the file ends before its JSON array does")
		case err != nil:
			return line{}, err
		case strings.IndexByte(jsonSpace, c) >= 0, r.place == outside && r.skipMark():
		case c == '[' && r.place == outside:
			r.place = afterBracket
		case c == ']' && (r.place == afterBracket || r.place == afterElement):
			r.place = outside
		case c == ',' && r.place == afterElement:
			r.place = afterComma
		case r.place == afterElement:
			return line{}, lineError(r.breaks+1, "expected a comma or the end of the JSON array, but found %q", []byte{c})
		case c != '{':
			return line{}, lineError(r.breaks+1, "expected a JSON object, but found %q", []byte{c})
		default:
			if r.place != outside {
				r.place = afterElement
			}
			return r.readObject()
		}
	}
}

// skipMark passes over a byte order mark, if the last byte has begun one.
func (r *elementReader) skipMark() bool {
	if r.last != byteOrderMark[0] {
		return false
	}
	if rest, _ := r.text.Peek(2); string(rest) != byteOrderMark[1:] {
		return false
	}
	_, _ = r.text.Discard(2)                  // it is buffered
	_, _ = r.decode([]byte(byteOrderMark), 1) // the rest needs no conversion
	return true
}

// readObject reads up to the brace that matches the last byte. Whoever parses the object finds any other mistake in it.
func (r *elementReader) readObject() (line, error) {
	number := r.breaks + 1
	r.buf = append(r.buf[:0], '{')
	for depth, quoted, escaped := 1, false, false; depth > 0; {
		c, err := r.readByte()
		switch {
		case err == io.EOF:
			return line{}, lineError(number, "the file ends before this JSON object does")
		case err != nil:
			return line{}, err
		case len(r.buf) == maxRecord:
			return line{}, lineError(number, "this JSON object has more than 64 MiB")
		case escaped:
			escaped = false
		case c == '"':
			quoted = !quoted
		case quoted:
			escaped = c == '\\'
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
		r.buf = append(r.buf, c)
	}
	data, err := r.decode(r.buf, number)
	if err != nil {
		return line{}, lineError(number, "%w", plain(err))
	}
	var compact bytes.Buffer // the file's indentation is no part of a nested value
	if json.Compact(&compact, data) == nil {
		data = compact.Bytes()
	}
	return line{number: number, text: string(data)}, nil
}
