package table

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"

	"github.com/walle-log/walle/cmd/walle/internal/row"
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

// elementReader splits JSON into the elements of its top-level arrays, and any top-level objects. It holds one element
// at a time. It returns each as a line of JSON Lines, with the number of the line in which the element begins.
type elementReader struct {
	decoder *jsontext.Decoder
	decode  func(data []byte) ([]byte, error)
	text    io.Reader
	unseen  bytes.Buffer // the bytes that the decoder has read, starting at offset seen
	seen    int64
	breaks  int // line endings before seen

	peeked bool // next and err are valid
	next   line
	err    error
}

func newElementReader(text io.Reader, decode func([]byte) ([]byte, error)) *elementReader {
	r := &elementReader{text: text, decode: decode}
	r.decoder = row.NewDecoder(r)
	return r
}

var errLargeElement = errors.New("this JSON object has more than 64 MiB")

// Read feeds the decoder, and enforces the size limit that the decoder lacks.
func (r *elementReader) Read(p []byte) (int, error) {
	if r.unseen.Len() > maxRecord {
		return 0, errLargeElement
	}
	n, err := r.text.Read(p[:min(len(p), 64<<10)])
	r.unseen.Write(p[:n])
	return n, err
}

// lineAt returns the number of the line at an offset, which must not be before that of the previous call.
func (r *elementReader) lineAt(offset int64) int {
	r.breaks += bytes.Count(r.unseen.Next(int(max(offset-r.seen, 0))), []byte("\n"))
	r.seen = max(offset, r.seen)
	return r.breaks + 1
}

// peek returns the next element, or io.EOF if there is none. It keeps returning the same element until discard is
// called.
func (r *elementReader) peek() (line, error) {
	if !r.peeked {
		r.next, r.err = r.read()
		r.peeked = true
	}
	return r.next, r.err
}

func (r *elementReader) discard() { r.peeked = false }

func (r *elementReader) read() (line, error) {
	d := r.decoder
	for kind := d.PeekKind(); kind == ']' || kind == '[' && d.StackDepth() == 0; kind = d.PeekKind() {
		if _, err := d.ReadToken(); err != nil {
			return line{}, r.explain(err)
		}
	}
	value, err := d.ReadValue()
	if err != nil {
		return line{}, r.explain(err)
	}
	number := r.lineAt(d.InputOffset() - int64(len(value)))
	r.lineAt(d.InputOffset())
	if value.Kind() != '{' {
		return line{}, lineError(number, "expected a JSON object, but found %s", shown(string(value)))
	}
	data, err := r.decode(value)
	if err != nil {
		return line{}, lineError(number, "%w", plain(err))
	}
	compact := jsontext.Value(bytes.Clone(data)) // the file's indentation is no part of a nested value
	if err := compact.Compact(); err != nil {
		return line{}, lineError(number, "%w", err)
	}
	return line{number: number, text: string(compact)}, nil
}

// explain adds the line number to an error of the decoder.
func (r *elementReader) explain(err error) error {
	switch syntax, ok := errors.AsType[*jsontext.SyntacticError](err); {
	case errors.Is(err, errLargeElement):
		return lineError(r.breaks+1, "%w", errLargeElement)
	case !ok:
		return cmp.Or(errors.Unwrap(err), err) // io.EOF, or an error of the text
	case errors.Is(err, io.ErrUnexpectedEOF):
		return lineError(r.lineAt(syntax.ByteOffset), "the file ends before its JSON does")
	default:
		return lineError(r.lineAt(syntax.ByteOffset), "this is not valid JSON: %w", syntax.Err)
	}
}
