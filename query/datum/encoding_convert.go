package datum

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// Decode converts text of this encoding to UTF-8.
func (e *Encoding) Decode(text []byte) ([]byte, error) {
	switch {
	case e.Name == mule:
		return nil, noConversion(e.Name, "UTF8")
	case !e.Converts():
		return text, ValidText(text)
	}
	out, rest, err := e.AppendDecoded(nil, text)
	if err == nil && len(rest) > 0 {
		err = e.invalid(rest)
	}
	return out, err
}

// Encode converts text, which is UTF-8, to this encoding.
func (e *Encoding) Encode(text []byte) ([]byte, error) {
	switch {
	case e.Name == mule:
		return nil, noConversion("UTF8", e.Name)
	case !e.Converts():
		return text, nil
	}
	return e.AppendEncoded(nil, text)
}

func noConversion(from, to string) error {
	return pgerror.Newf(pgerrcode.UndefinedFunction, "default conversion function for encoding \"%s\" to \"%s\" does not exist", from, to)
}

// AppendDecoded converts text to UTF-8 and appends it to dst. If text ends within a character, rest holds that
// character's bytes. On an error, out has the text before the error.
func (e *Encoding) AppendDecoded(dst, text []byte) (out, rest []byte, err error) {
	c := e.conversion()
	for len(text) > 0 {
		if n := asciiPrefix(text); n > 0 {
			dst, text = append(dst, text[:n]...), text[n:]
			continue
		}
		size, ok := e.form.next(text)
		switch {
		case text[0] == 0:
			return dst, nil, e.invalid(text)
		case !ok && len(text) < size:
			return dst, text, nil
		case !ok:
			return dst, nil, e.invalid(text)
		}
		character, ok := c.Characters[codeOf(text[:size])]
		if !ok && size == 4 && e.Name == gb18030 {
			character, ok = decodeBeyond(text)
		}
		if !ok {
			return dst, nil, noEquivalent(text[:size], e.Name, "UTF8")
		}
		dst, text = append(dst, character...), text[size:]
	}
	return dst, nil, nil
}

// AppendEncoded appends text, which is UTF-8, to dst in this encoding.
func (e *Encoding) AppendEncoded(dst, text []byte) ([]byte, error) {
	c := e.conversion()
	for len(text) > 0 {
		if n := asciiPrefix(text); n > 0 {
			dst, text = append(dst, text[:n]...), text[n:]
			continue
		}
		r, size := utf8.DecodeRune(text)
		if c.Accents {
			size = withAccent(c, text, size)
		}
		code, ok := c.Codes[string(text[:size])]
		switch {
		case ok:
			dst = appendCode(dst, code)
		case r > 0xffff && e.Name == gb18030:
			dst = appendCode(dst, encodeBeyond(r))
		default:
			return dst, noEquivalent(text[:size], "UTF8", e.Name)
		}
		text = text[size:]
	}
	return dst, nil
}

// EncodeFrom converts buf[at:] from UTF-8 to this encoding. If e is nil, it returns buf unchanged.
func (e *Encoding) EncodeFrom(buf []byte, at int) ([]byte, error) {
	if e == nil || IsASCII(buf[at:]) {
		return buf, nil
	}
	return e.AppendEncoded(buf[:at], bytes.Clone(buf[at:]))
}

// Readable converts a message to this encoding. A character that the encoding lacks becomes a question mark.
func (e *Encoding) Readable(text string) string {
	var out []byte
	for _, r := range text {
		encoded, err := e.AppendEncoded(out, []byte(string(r)))
		if err != nil {
			encoded = append(out, '?')
		}
		out = encoded
	}
	return string(out)
}

// withAccent returns the size in bytes of the first character of text. The parameter size is the size of the first
// rune. The result includes a following accent if the encoding has one code for the rune and the accent together.
func withAccent(c *pgdata.Conversion, text []byte, size int) int {
	_, accent := utf8.DecodeRune(text[size:])
	if _, ok := c.Codes[string(text[:size+accent])]; ok {
		return size + accent
	}
	return size
}

// IsASCII says whether text is the same in all encodings.
func IsASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(b byte) bool { return b >= utf8.RuneSelf })
}

// asciiPrefix returns the number of leading bytes of text that are ASCII and not zero.
func asciiPrefix(text []byte) int {
	for i, b := range text {
		if b == 0 || b >= utf8.RuneSelf {
			return i
		}
	}
	return len(text)
}

func codeOf(character []byte) uint32 {
	code := uint32(0)
	for _, b := range character {
		code = code<<8 | uint32(b)
	}
	return code
}

func appendCode(dst []byte, code uint32) []byte {
	var bytes [4]byte
	binary.BigEndian.PutUint32(bytes[:], code)
	first := 0
	for first < 3 && bytes[first] == 0 {
		first++
	}
	return append(dst, bytes[first:]...)
}

// invalid returns the error for a text that does not begin with a valid character.
func (e *Encoding) invalid(text []byte) error {
	size := 1
	if text[0] != 0 {
		size, _ = e.form.next(text)
	}
	return pgerror.Newf(pgerrcode.CharacterNotInRepertoire, "invalid byte sequence for encoding \"%s\": %s", e.Name, byteSequence(text[:min(size, len(text))]))
}

func noEquivalent(character []byte, from, to string) error {
	return pgerror.Newf(pgerrcode.UntranslatableCharacter, "character with byte sequence %s in encoding \"%s\" has no equivalent in encoding \"%s\"", byteSequence(character), from, to)
}

// byteSequence prints bytes as 0xc3 0x28.
func byteSequence(bytes []byte) string { return fmt.Sprintf("% #x", bytes) }
