package table

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// groupMarks may separate thousands in either notation. They are a space, two no-break spaces, and apostrophes.
const groupMarks = " \u00a0\u202f'’"

// listShape matches numbers with commas that may as well be lists of whole numbers: 3,10 but not 3,05 or 1,000.
var listShape = regexp.MustCompile(`^(0|[1-9]\d*)(,(0|[1-9]\d*))+$`)

// dottedShape matches numbers with points that may as well be versions or article numbers: 12.300.400.
var dottedShape = regexp.MustCompile(`^\d+(\.\d+){2,}$`)

// readNumber returns a number as SQL writes it, for each notation in which the text is a valid number.
func readNumber(text string) readings {
	return readings{plainNumber(text, ".", ','), plainNumber(text, ",", '.')}
}

// plainNumber returns "" unless text is a number with this decimal separator.
func plainNumber(text, decimal string, thousands rune) string {
	sign, text := cutSign(text)
	exponent := ""
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		if _, digits := cutSign(text[i+1:]); digits == "" || !allDigits(digits) {
			return ""
		}
		text, exponent = text[:i], text[i:]
	}
	whole, fraction, _ := strings.Cut(text, decimal)
	if !allDigits(whole) {
		if whole = ungroup(whole, thousands); whole == "" || exponent != "" {
			return ""
		}
	}
	switch {
	case !allDigits(fraction), whole == "" && fraction == "":
		return ""
	case fraction == "":
		return sign + whole + exponent
	}
	return sign + whole + "." + fraction + exponent
}

// cutSign returns "-" or "", and the rest.
func cutSign(text string) (sign, rest string) {
	for _, minus := range [...]string{"-", "\u2212"} {
		if rest, ok := strings.CutPrefix(text, minus); ok {
			return "-", rest
		}
	}
	return "", strings.TrimPrefix(text, "+")
}

// ungroup returns the digits of a number such as 1,234,567, or "" if its groups are not thousands.
func ungroup(text string, thousands rune) string {
	first := leadingDigits(text)
	mark, _ := utf8.DecodeRuneInString(text[first:])
	if first < 1 || first > 3 || text[0] == '0' || mark != thousands && !strings.ContainsRune(groupMarks, mark) {
		return ""
	}
	for rest := text[first:]; rest != ""; {
		group, marked := strings.CutPrefix(rest, string(mark))
		if !marked || leadingDigits(group) != 3 {
			return ""
		}
		rest = group[3:]
	}
	return strings.ReplaceAll(text, string(mark), "")
}

func leadingDigits(text string) int {
	n := 0
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return n
}

func allDigits(text string) bool { return leadingDigits(text) == len(text) }
