package datum

import (
	"unicode/utf8"

	"github.com/walle-log/walle/query/pgdata"
)

// GB18030 has all of Unicode. What has no code of 2 bytes has one of 4, which count as digits do:
// the first and third byte from 0x81 to 0xfe, the others from 0x30 to 0x39.
const gb18030 = "GB18030"

// beyond is the number of the code for the first character beyond the 65536 that were there first.
const beyond = 15 * 10 * 126 * 10

// loadConversion adds to the table of GB18030 the codes of 4 bytes up to U+FFFF: they follow Unicode.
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

// decodeBeyond reads such a code.
func decodeBeyond(b []byte) (character string, ok bool) {
	n := ((int(b[0])-0x81)*10+int(b[1])-0x30)*1260 + (int(b[2])-0x81)*10 + int(b[3]) - 0x30
	r := rune(n - beyond + 0x10000)
	return string(r), r > 0xffff && utf8.ValidRune(r)
}
