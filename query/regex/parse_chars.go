package regex

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/walle-log/walle/query/pgerror"
)

// anyChar returns the set that a dot matches. A negated bracket expression starts from this set and removes
// characters.
func (p *parser) anyChar() charSet {
	if p.lineDots {
		return charSet{negated: true, ranges: [][2]rune{{'\n', '\n'}}}
	}
	return charSet{negated: true}
}

// bracket reads what follows the [ of a bracket expression.
func (p *parser) bracket() (set charSet) {
	if p.take("^") {
		set = p.anyChar()
	}
	for first := true; p.err == nil && (first || !p.take("]")); first = false {
		low, class := p.member()
		if class != nil {
			set.classes = append(set.classes, class)
			continue
		}
		high := low
		if !strings.HasPrefix(p.rest, "-]") && p.take("-") {
			if high, class = p.member(); class != nil || high < low {
				p.invalid("invalid character range")
			}
		}
		set.ranges = append(set.ranges, [2]rune{low, high})
	}
	return set
}

// member reads a character or a class within brackets.
func (p *parser) member() (r rune, class charClass) {
	switch {
	case p.rest == "":
		p.invalid("brackets [] not balanced")
	case p.take("[.") || p.take("[="):
		p.fail(pgerror.Unsupported("collating element in a regular expression"))
	case p.take("[:"):
		return 0, p.namedClass()
	case !p.extended && p.take(`\`):
		return p.escape()
	}
	return p.next(), nil
}

func (p *parser) namedClass() charClass {
	name, rest, closed := strings.Cut(p.rest, ":]")
	p.rest = rest
	if !closed {
		p.invalid("brackets [] not balanced")
	}
	if p.fold && (name == "upper" || name == "lower") {
		name = "alpha"
	}
	if namedClasses[name] == nil {
		p.invalid("invalid character class")
	}
	return namedClasses[name]
}

const invalidEscape = `invalid escape \ sequence`

// escape reads the character or the class that follows a backslash.
func (p *parser) escape() (r rune, class charClass) {
	const letters, meanings, hex = "abBefnrtv", "\a\b\\\x1b\f\n\r\t\v", "0123456789abcdefABCDEF"
	switch {
	case p.rest == "":
		p.invalid(invalidEscape)
	case !p.extended && isDigit(rune(p.rest[0])):
		return p.octal(), nil
	}
	switch r = p.next(); {
	case p.extended || r >= utf8.RuneSelf || !unicode.IsLetter(r):
		return r, nil
	case escapedClasses[r] != nil:
		return 0, escapedClasses[r]
	case strings.ContainsRune(letters, r):
		return rune(meanings[strings.IndexRune(letters, r)]), nil
	case r == 'c' && p.rest != "": // a control character, such as \cA
		return p.next() & 0x1f, nil
	case r == 'x':
		return p.codePoint(p.takeAny(hex, maxCount), 1, 16), nil
	case r == 'u':
		return p.codePoint(p.takeAny(hex, 4), 4, 16), nil
	case r == 'U':
		return p.codePoint(p.takeAny(hex, 8), 8, 16), nil
	}
	p.invalid(invalidEscape)
	return 0, nil
}

// octal reads an octal escape after a backslash. Digits without a leading zero are a back reference instead if there
// is only one, or if they are the number of an earlier group.
func (p *parser) octal() rune {
	start := p.rest
	digits := p.takeAny("0123456789", maxCount)
	if n, err := strconv.Atoi(digits); digits[0] != '0' && (len(digits) == 1 || (err == nil && n <= p.groups)) {
		p.fail(pgerror.Unsupported("back reference in a regular expression"))
		return 0
	}
	p.rest = start
	if start[0] > '3' { // three digits would exceed a byte
		return p.codePoint(p.takeAny("01234567", 2), 1, 8)
	}
	return p.codePoint(p.takeAny("01234567", 3), 1, 8)
}

func (p *parser) codePoint(digits string, fewest, base int) rune {
	n, err := strconv.ParseInt(digits, base, 32)
	if err != nil || len(digits) < fewest {
		p.invalid(invalidEscape)
	}
	return rune(n)
}
