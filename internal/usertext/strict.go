package usertext

import (
	"bytes"
	"errors"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/transform"
)

// ErrHalfCharacter is the error for UTF-16 with an odd number of bytes, or with a surrogate that has no partner.
var ErrHalfCharacter = errors.New("the text is UTF-16, and has half a character: it is cut off or damaged")

// replacements has U+FFFD in each byte order, by the mark of that order.
var replacements = map[string][]byte{"\xff\xfe": {0xfd, 0xff}, "\xfe\xff": {0xff, 0xfd}}

// strict fails where the decoder of UTF-16 would silently put U+FFFD in the place of half a character.
type strict struct {
	transform.Transformer
	begun       bool
	replacement []byte // U+FFFD as the input may have it itself; nil unless the input is UTF-16
}

func (s *strict) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = s.Transformer.Transform(dst, src, atEOF)
	offset := 0 // in src
	if !s.begun && nSrc > 0 {
		offset = min(nSrc, 2)
		s.begun, s.replacement = true, replacements[string(src[:offset])]
	}
	if s.replacement == nil {
		return nDst, nSrc, err
	}
	for i, r := range string(dst[:nDst]) {
		if r == utf8.RuneError && !bytes.HasPrefix(src[offset:], s.replacement) {
			return i, offset, ErrHalfCharacter
		}
		offset += 2 * utf16.RuneLen(r)
	}
	return nDst, nSrc, err
}
