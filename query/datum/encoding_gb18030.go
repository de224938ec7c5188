package datum

import (
	"unicode/utf8"

	"github.com/walle-log/walle/query/pgdata"
)

// GB18030 covers all of Unicode. A character without a code of 2 bytes has a code of 4 bytes. The 4-byte codes are
// numbered consecutively, with the bytes as digits: the first and third run from 0x81 to 0xfe, and the others from 0x30 to
// 0x39.
const gb18030 = "GB18030"

// beyond is the number of the 4-byte code for U+10000.
const beyond = 15 * 10 * 126 * 10

// loadConversion loads the table of an encoding. For GB18030, it adds the 4-byte codes up to U+FFFF, which are in the
// order of Unicode.
func loadConversion(name string) *pgdata.Conversion {
	c := pgdata.LoadConversion(name)
	if name != gb18030 {
		return c
	}
	n := uint32(0)
	for r := rune(utf8.RuneSelf); r <= 0xffff; r++ {
		character := string(r)
		if _, ok := c.Codes[character]; ok || !utf8.ValidRune(r) {
			continue
		}
		code := fourBytes(n)
		c.Codes[character], c.Characters[code] = code, character
		n++
	}
	return c
}

func fourBytes(n uint32) uint32 {
	return (0x81+n/12600)<<24 | (0x30+n/1260%10)<<16 | (0x81+n/10%126)<<8 | 0x30 + n%10
}

// encodeBeyond is the code of a character beyond U+FFFF.
func encodeBeyond(r rune) uint32 { return fourBytes(beyond + uint32(r) - 0x10000) }

// decodeBeyond decodes the code of a character beyond U+FFFF.
func decodeBeyond(b []byte) (character string, ok bool) {
	n := ((int(b[0])-0x81)*10+int(b[1])-0x30)*1260 + (int(b[2])-0x81)*10 + int(b[3]) - 0x30
	r := rune(n - beyond + 0x10000)
	return string(r), r > 0xffff && utf8.ValidRune(r)
}
