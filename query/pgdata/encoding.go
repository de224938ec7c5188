package pgdata

import (
	_ "embed"
	"unicode/utf8"
)

//go:embed encodings.tsv
var encodingsTSV string

// Conversion holds PostgreSQL's mapping of the non-ASCII characters of an encoding. A code is the bytes of a
// character, read as one number.
//
// golang.org/x/text cannot be used instead, because it follows the web's standard: 20 of its 35 tables differ from
// PostgreSQL's in some characters, and it lacks four encodings.
type Conversion struct {
	Characters map[uint32]string // by code, in UTF-8
	Codes      map[string]uint32 // by character
	// Accents is set if some codes stand for two Unicode characters, a letter and its accent.
	Accents bool
}

// LoadConversion reads the conversion between UTF-8 and an encoding by PostgreSQL's name for it.
func LoadConversion(encoding string) *Conversion {
	c := &Conversion{Characters: map[uint32]string{}, Codes: map[string]uint32{}}
	for r := range rows(encodingsTSV) {
		if r[0] == encoding {
			c.add(r.char(1), uint32(number(r[2], 16)), r[3])
		}
	}
	return c
}

// add adds the characters from code on. dump_encodings.sh explains the directions.
func (c *Conversion) add(direction byte, code uint32, characters string) {
	for size := 0; characters != ""; characters = characters[size:] {
		_, size = utf8.DecodeRuneInString(characters)
		if direction == '&' {
			size, c.Accents = len(characters), true
		}
		if direction != '>' {
			c.Characters[code] = characters[:size]
		}
		if direction != '<' {
			c.Codes[characters[:size]] = code
		}
		code++
	}
}
