package datum

import "strings"

// A datetimePart is a part of the text of a date or time, in lower case.
type datetimePart struct {
	kind datetimeKind
	text string
}

type datetimeKind uint8

const (
	numberPart datetimeKind = iota // digits, with a point or without
	datePart                       // a part with separators, or with letters and digits: 2024-01-02, 2-jan-24, gmt-8
	clockPart                      // digits with colons
	wordPart
	signedPart // a sign and a word
	offsetPart // a sign and digits
)

// maxDatetimeParts is the most parts that the text of a date or time may have.
const maxDatetimeParts = 25

// scanDatetime splits a text into parts as PostgreSQL does. Punctuation between the parts is ignored.
func scanDatetime(text string) ([]datetimePart, bool) {
	text = strings.ToLower(text)
	parts := make([]datetimePart, 0, 4)
	for i := 0; i < len(text); {
		part, end := datetimePart{}, i+1
		switch c := text[i]; {
		case isDigit(c):
			part.kind, end = scanDigits(text, i)
		case c == '.':
			end = span(text, end, isDigit)
		case isLetter(c):
			part.kind, end = scanWord(text, i)
		case c == '+' || c == '-':
			sign := text[i:end]
			i = span(text, end, isSpace)
			switch {
			case i < len(text) && isDigit(text[i]):
				part.kind, end = offsetPart, span(text, i, isOffset)
			case i < len(text) && isLetter(text[i]):
				part.kind, end = signedPart, span(text, i, isLetter)
			default:
				return nil, false
			}
			part.text = sign + text[i:end]
		case isSpace(c) || c > ' ' && c < 0x7f:
			i++
			continue
		default:
			return nil, false
		}
		if part.text == "" {
			part.text = text[i:end]
		}
		if parts = append(parts, part); len(parts) > maxDatetimeParts {
			return nil, false
		}
		i = end
	}
	return parts, true
}

// scanDigits reads what starts with a digit.
func scanDigits(text string, start int) (datetimeKind, int) {
	i := span(text, start, isDigit)
	if i == len(text) {
		return numberPart, i
	}
	switch c := text[i]; {
	case c == ':':
		return clockPart, span(text, i, func(c byte) bool { return isDigit(c) || c == ':' || c == '.' })
	case c != '-' && c != '/' && c != '.':
		return numberPart, i
	case i+1 == len(text) || !isDigit(text[i+1]): // a month's name
		return datePart, span(text, i, func(d byte) bool { return isDigit(d) || isLetter(d) || d == c })
	default:
		kind, end := datePart, span(text, i+1, isDigit)
		if end < len(text) && text[end] == c {
			end = span(text, end, func(d byte) bool { return isDigit(d) || d == c })
		} else if c == '.' {
			kind = numberPart
		}
		return kind, end
	}
}

// scanWord reads a part that starts with a letter: a plain word, or a date or zone that begins with one.
func scanWord(text string, start int) (datetimeKind, int) {
	i := span(text, start, isLetter)
	if i == len(text) {
		return wordPart, i
	}
	switch c := text[i]; {
	case c == '-' || c == '/' || c == '.':
	case c == '+' || isDigit(c):
		if _, known := datetimeWords[text[start:i]]; known { // T10:00, J2451187
			return wordPart, i
		}
	default:
		return wordPart, i
	}
	return datePart, span(text, i, isZoneName)
}

// span passes over the bytes that are in a set.
func span(text string, i int, in func(byte) bool) int {
	for i < len(text) && in(text[i]) {
		i++
	}
	return i
}

// skipSign passes over a plus or a minus, if there is one.
func skipSign(text string, i int) int {
	if i < len(text) && (text[i] == '+' || text[i] == '-') {
		return i + 1
	}
	return i
}

func isOffset(c byte) bool   { return isDigit(c) || c == ':' || c == '.' || c == '-' }
func isZoneName(c byte) bool { return isDigit(c) || isLetter(c) || strings.IndexByte("+-/_.:", c) >= 0 }
func isDigit(c byte) bool    { return c >= '0' && c <= '9' }
func isLetter(c byte) bool   { return c|0x20 >= 'a' && c|0x20 <= 'z' }
