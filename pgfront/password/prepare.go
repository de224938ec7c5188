package password

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// Prepare returns the bytes that PostgreSQL and libpq hash for a password. That is SASLprep (RFC 4013) with two
// differences, which rule out using a library's implementation: characters are checked before the normalization and
// not after it, and a password that fails the check is used as it is.
//
// The result differs from PostgreSQL's only after more than 30 combining marks in a row, where package norm starts
// anew.
func Prepare(password string) string {
	mapped := []rune(strings.Map(mapRune, password))
	if !utf8.ValidString(password) || len(mapped) == 0 ||
		slices.ContainsFunc(mapped, prohibited) || mixesDirections(mapped) {
		return password
	}
	return norm.NFKC.String(string(mapped))
}

// mongolianSoftHyphen is in table B.1 of RFC 3454, but not in the library's copy of it.
const mongolianSoftHyphen = '\u1806'

// mapRune turns all spaces into the ASCII one, and drops invisible characters. U+200B is both, and counts as a space.
func mapRune(r rune) rune {
	if stringprep.TableC1_2.Contains(r) {
		return ' '
	}
	if _, invisible := stringprep.TableB1[r]; invisible || r == mongolianSoftHyphen {
		return -1
	}
	return r
}

func prohibited(r rune) bool {
	return slices.ContainsFunc(stringprep.SASLprep.Prohibits, func(s stringprep.Set) bool { return s.Contains(r) })
}

// mixesDirections reports whether a text with right-to-left characters has left-to-right ones too, or does not begin
// and end with a right-to-left one.
func mixesDirections(text []rune) bool {
	rightToLeft, leftToRight := stringprep.TableD1.Contains, stringprep.TableD2.Contains
	return slices.ContainsFunc(text, rightToLeft) &&
		(slices.ContainsFunc(text, leftToRight) || !rightToLeft(text[0]) || !rightToLeft(text[len(text)-1]))
}
