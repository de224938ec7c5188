package table

import (
	"math"
	"strconv"
	"strings"
)

// amount is a number that a row of totals may add up. The file's notation may not be known yet, so an amount has two
// values: one read with a decimal point, and one with a decimal comma.
type amount [2]float64

func (a *amount) add(b amount) { a[0], a[1] = a[0]+b[0], a[1]+b[1] }

// affixMax limits the bytes of a sign and a currency or a unit, before or behind the digits.
const affixMax = 6

// readAmount reads texts such as 1,234.50, -$12, (3.50), 1.2E+3 and 20 EUR. unit is the place value of the last digit.
// Every field of a load passes through here, so unlike readNumber it makes one pass, and does not check the groups of
// thousands.
func readAmount(text string) (value, unit amount, ok bool) {
	text = strings.TrimSpace(text)
	begin, end := 0, len(text)
	for begin < min(end, affixMax) && !isDigit(text[begin]) {
		begin++
	}
	for end > max(begin, len(text)-affixMax) && !isDigit(text[end-1]) {
		end--
	}
	if begin == end || !isDigit(text[begin]) || !isDigit(text[end-1]) || begin > 0 && isASCIILetter(text[begin-1]) {
		return value, unit, false
	}
	if begin > 0 && text[begin-1] == '.' { // as in .5
		begin--
	}
	digits, unit, inFraction := 0.0, amount{1, 1}, [2]bool{}
mantissa:
	for at, r := range text[begin:end] {
		switch {
		case '0' <= r && r <= '9':
			digits = 10*digits + float64(r-'0')
			for i := range unit {
				if inFraction[i] {
					unit[i] /= 10
				}
			}
		case r == '.':
			inFraction[0] = true
		case r == ',':
			inFraction[1] = true
		case r == 'e' || r == 'E':
			exponent, err := strconv.Atoi(text[begin+at+1 : end])
			if err != nil {
				return value, unit, false
			}
			unit = amount{unit[0] * math.Pow10(exponent), unit[1] * math.Pow10(exponent)}
			break mantissa
		case !strings.ContainsRune(groupMarks, r):
			return value, unit, false
		}
	}
	if strings.ContainsAny(text[:begin], "-\u2212(") || text[end:] == "-" {
		digits = -digits
	}
	value = amount{digits * unit[0], digits * unit[1]}
	return value, unit, max(math.Abs(value[0]), math.Abs(value[1])) < 1e30 // a larger one would swamp the sums
}

func isDigit(b byte) bool       { return '0' <= b && b <= '9' }
func isASCIILetter(b byte) bool { return 'a' <= b|0x20 && b|0x20 <= 'z' }
