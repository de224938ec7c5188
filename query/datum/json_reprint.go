package datum

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/borrowed"
)

// jsonReprinter converts a JSON text directly to the form that AppendJSON would print, without building a tree. It
// gives up on invalid or unusual input, and the caller then uses ParseJSON.
type jsonReprinter struct {
	rest    string // of the input
	out     []byte
	members []printedSpan // of the open objects
	scratch []byte
}

// printedSpan is where a member of an object is in the output.
type printedSpan struct {
	key        string
	start, end int
}

// These limits keep a document within the limits of ParseJSON.
const (
	reprintBytes = 1 << 20
	reprintDepth = 64
)

// reprint returns a text that is valid until the next call.
func (p *jsonReprinter) reprint(text string) (printed []byte, ok bool) {
	p.rest, p.out, p.members = text, borrowed.Reuse(p.out), p.members[:0]
	ok = len(text) <= reprintBytes && p.value(0)
	p.peek()
	return p.out, ok && p.rest == ""
}

// peek skips white space, and returns the next byte; 0 at the end.
func (p *jsonReprinter) peek() byte {
	for ; p.rest != ""; p.rest = p.rest[1:] {
		if c := p.rest[0]; c > ' ' || c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		}
	}
	return 0
}

// copy moves n bytes from the input to the output, and reports whether n is greater than 0.
func (p *jsonReprinter) copy(n int) bool {
	p.out, p.rest = append(p.out, p.rest[:n]...), p.rest[n:]
	return n > 0
}

// copyIf copies the next byte if it is c.
func (p *jsonReprinter) copyIf(c byte) bool {
	if p.peek() != c {
		return false
	}
	p.out, p.rest = append(p.out, c), p.rest[1:]
	return true
}

// separator consumes a comma or a colon, and prints it followed by a space.
func (p *jsonReprinter) separator(c byte) bool {
	if p.peek() != c {
		return false
	}
	p.out, p.rest = append(p.out, c, ' '), p.rest[1:]
	return true
}

func (p *jsonReprinter) value(depth int) bool {
	switch c := p.peek(); {
	case c == '"':
		return p.copy(printedString(p.rest, `"\bfnrt`))
	case c == '-' || isDigit(c):
		return p.copy(printedNumber(p.rest))
	case depth == reprintDepth:
		return false
	case c == '{':
		return p.copy(1) && (p.copyIf('}') || p.object(depth+1))
	case c == '[':
		return p.copy(1) && (p.copyIf(']') || p.array(depth+1))
	}
	for _, word := range [...]string{"true", "false", "null"} {
		if strings.HasPrefix(p.rest, word) {
			return p.copy(len(word))
		}
	}
	return false
}

func (p *jsonReprinter) array(depth int) bool {
	for p.value(depth) {
		if !p.separator(',') {
			return p.copyIf(']')
		}
	}
	return false
}

func (p *jsonReprinter) object(depth int) bool {
	first, ordered := len(p.members), true
	for more := true; more; more = p.separator(',') {
		if p.peek() != '"' {
			return false
		}
		text, start, n := p.rest, len(p.out), printedString(p.rest, "")
		if !p.copy(n) || !p.separator(':') || !p.value(depth) {
			return false
		}
		key := text[1 : n-1]
		ordered = ordered && (len(p.members) == first || compareKeys(p.members[len(p.members)-1].key, key) < 0)
		p.members = append(p.members, printedSpan{key, start, len(p.out)})
	}
	if !ordered {
		p.order(p.members[first:])
	}
	p.members = p.members[:first]
	return p.copyIf('}')
}

// order sorts the given members, which are at the end of the output. If several members have the same key, only the
// last one stays.
func (p *jsonReprinter) order(members []printedSpan) {
	start := members[0].start
	p.scratch, p.out = append(p.scratch[:0], p.out[start:]...), p.out[:start]
	slices.SortStableFunc(members, func(a, b printedSpan) int { return compareKeys(a.key, b.key) })
	for i, m := range members {
		if i+1 < len(members) && members[i+1].key == m.key {
			continue
		}
		if len(p.out) > start {
			p.out = append(p.out, ", "...)
		}
		p.out = append(p.out, p.scratch[m.start-start:m.end-start]...)
	}
}

// printedString returns the length of the JSON string at the start of s. It returns 0 if the string has an escape that
// is not listed in escapes.
func printedString(s, escapes string) int {
	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return i + 1
		case c < ' ':
			return 0
		case c == '\\':
			i++
			if i == len(s) || strings.IndexByte(escapes, s[i]) < 0 {
				return 0
			}
		}
	}
	return 0
}

// printedNumber returns the length of the number at the start of s, or 0 if a numeric would print that number
// differently. It does not consume an exponent, so the caller fails on one.
func printedNumber(s string) int {
	const longest = 100
	first := 0
	if s[0] == '-' {
		first = 1
	}
	point := span(s, first, isDigit)
	end := point
	if point < len(s) && s[point] == '.' {
		end = span(s, point+1, isDigit)
	}
	if point == first || s[first] == '0' && point > first+1 || end == point+1 || end > longest ||
		first == 1 && s[1] == '0' && !strings.ContainsAny(s[:end], "123456789") {
		return 0
	}
	return end
}
