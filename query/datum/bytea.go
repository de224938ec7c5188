package datum

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

const hexDigits = "0123456789abcdef"

// eachByte, multiplied by a byte, gives a word with that byte in all eight positions.
const eachByte = 0x0101010101010101

// appendBytea prints bytes in PostgreSQL's hex or escape format.
func appendBytea(buf []byte, s string, escape bool) []byte {
	if escape {
		return AppendEscaped(buf, s)
	}
	return appendHex(append(buf, `\x`...), s)
}

// appendHex prints two hexadecimal digits for each byte. It converts four bytes at a time, because this function
// dominates the cost of sending entries as text.
func appendHex(buf []byte, s string) []byte {
	buf = slices.Grow(buf, 2*len(s))
	for ; len(s) >= 4; s = s[4:] {
		buf = binary.LittleEndian.AppendUint64(buf, hexOf(uint32(s[0])|uint32(s[1])<<8|uint32(s[2])<<16|uint32(s[3])<<24))
	}
	for i := range len(s) {
		buf = append(buf, hexDigits[s[i]>>4], hexDigits[s[i]&15])
	}
	return buf
}

// hexOf converts four bytes to eight hexadecimal digits, beginning with the lowest byte.
func hexOf(bytes uint32) uint64 {
	x := uint64(bytes)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff // spread the bytes over every other position
	x = (x>>4 | x<<8) & (15 * eachByte) // split each byte into its two nibbles
	return digitsOf(x)
}

// digitsOf turns each byte of x, which is below 16, into its digit.
func digitsOf(x uint64) uint64 {
	letters := (x + 6*eachByte) >> 4 & eachByte
	return x + '0'*eachByte + letters*('a'-'9'-1)
}

// AppendFromHex decodes pairs of hexadecimal digits and appends the bytes. It reports whether the input consists only
// of such pairs. It decodes eight digits at a time while they are in lower case, as PostgreSQL and its drivers write
// them.
func AppendFromHex(buf, digits []byte) ([]byte, bool) {
	for ; len(digits) >= 8; digits = digits[8:] {
		word := binary.LittleEndian.Uint64(digits)
		letters := word >> 6 & eachByte
		x := (word + 9*letters) & (15 * eachByte)
		if digitsOf(x) != word {
			break
		}
		x = (x<<4 | x>>8) & 0x00ff00ff00ff00ff // a byte in every other place
		x = (x | x>>8) & 0x0000ffff0000ffff
		buf = binary.LittleEndian.AppendUint32(buf, uint32(x|x>>16))
	}
	buf, err := hex.AppendDecode(buf, digits)
	return buf, err == nil
}

// AppendEscaped prints bytes in the escape format.
func AppendEscaped(buf []byte, s string) []byte {
	for i := range len(s) {
		switch c := s[i]; {
		case c == '\\':
			buf = append(buf, `\\`...)
		case c < 0x20 || c > 0x7e:
			buf = append(buf, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		default:
			buf = append(buf, c)
		}
	}
	return buf
}

// ParseBytea reads either format.
func ParseBytea(s string) (string, error) {
	if strings.HasPrefix(s, `\x`) {
		return DecodeHex(s[2:])
	}
	return ParseEscaped(s)
}

// DecodeHex reads pairs of hexadecimal digits. Between pairs there may be blanks.
func DecodeHex(s string) (string, error) {
	raw := make([]byte, 0, len(s)/2)
	if raw, ok := AppendFromHex(raw, String(s).Bytes()); ok {
		return Bytes(raw).Str(), nil
	}
	for s != "" {
		if strings.IndexByte(" \t\n\r", s[0]) >= 0 {
			s = s[1:]
			continue
		}
		pair, err := hex.DecodeString(s[:min(2, len(s))])
		if err != nil {
			return "", badHex(s)
		}
		raw, s = append(raw, pair...), s[2:]
	}
	return string(raw), nil
}

// badHex says why s does not begin with a pair of digits.
func badHex(s string) error {
	noDigit := func(r rune) bool { return !strings.ContainsRune("0123456789abcdefABCDEF", r) }
	if i := strings.IndexFunc(s, noDigit); i == 0 || i == 1 {
		r, _ := utf8.DecodeRuneInString(s[i:])
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid hexadecimal digit: \"%c\"", r)
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
}

// ParseEscaped reads the escape format.
func ParseEscaped(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	octal := func(c, most byte) bool { return c >= '0' && c <= most }
	var b strings.Builder
	for i := 0; i < len(s); {
		switch {
		case s[i] != '\\':
			b.WriteByte(s[i])
			i++
		case i+1 < len(s) && s[i+1] == '\\':
			b.WriteByte('\\')
			i += 2
		case i+3 < len(s) && octal(s[i+1], '3') && octal(s[i+2], '7') && octal(s[i+3], '7'):
			b.WriteByte((s[i+1]-'0')<<6 | (s[i+2]-'0')<<3 | (s[i+3] - '0'))
			i += 4
		default:
			return "", pgerror.Newf(pgerrcode.InvalidTextRepresentation, "invalid input syntax for type bytea").
				WithHint(`A bytea has \\ for one backslash. convert_to('…', 'UTF8') makes one of a text as it is.`)
		}
	}
	return b.String(), nil
}

// CheckByteaInput calls check for each part of text that type t would parse as a bytea, if that part has an escaped
// backslash.
func CheckByteaInput(c *Codec, t OID, text string, check func(string) error) error {
	switch {
	case !strings.Contains(text, `\\`):
	case t == ByteaOID:
		return check(text)
	case ElemType(t) == ByteaOID:
		texts, err := c.ParseText(TextArrayOID, text)
		if err != nil {
			return err
		}
		for _, e := range texts.Array().Elems {
			if err == nil && !e.IsNull() {
				err = CheckByteaInput(c, ByteaOID, e.Str(), check)
			}
		}
		return err
	}
	return nil
}
