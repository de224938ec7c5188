// Package usertext reads text as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark.
package usertext

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader returns a text without its byte order mark, and converts UTF-16 to UTF-8. An input without a mark stays as it
// is, whether it is valid UTF-8 or not. UTF-16 ends with ErrHalfCharacter where it is not valid.
type Reader struct {
	io.Reader
	unmarked passThrough
}

func NewReader(from io.Reader) *Reader {
	r := new(Reader)
	r.Reader = transform.NewReader(from, &prompt{Transformer: &strict{Transformer: unicode.BOMOverride(&r.unmarked)}})
	return r
}

// Marked reports whether the input began with a byte order mark. It is valid after the first Read.
func (r *Reader) Marked() bool { return !r.unmarked.used }

// passThrough copies its input.
type passThrough struct {
	transform.NopResetter
	used bool
}

func (p *passThrough) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	p.used = true
	return transform.Nop.Transform(dst, src, atEOF)
}

// prompt keeps BOMOverride from waiting for a third byte after a whole first line: a pipe may have no more for hours.
type prompt struct {
	transform.Transformer
	begun bool
}

func (p *prompt) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	shortLine := !p.begun && len(src) < 3 && bytes.HasSuffix(src, []byte("\n"))
	nDst, nSrc, err = p.Transformer.Transform(dst, src, atEOF || shortLine)
	p.begun = p.begun || nSrc > 0
	return nDst, nSrc, err
}
