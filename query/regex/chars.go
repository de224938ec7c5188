package regex

import (
	"slices"
	"unicode"
	"unicode/utf8"
)

// charSet is what a character, a dot, an escape or a bracket expression matches.
type charSet struct {
	ranges  [][2]rune
	classes []charClass
	negated bool
}

// has reports whether the set matches r. With fold, r also matches if another case of it is in a range. But a
// non-ASCII character never matches through an ASCII letter, so [a-z] does not match the Kelvin sign.
func (s *charSet) has(r rune, fold bool) bool {
	inRange := func(r rune) bool {
		return slices.ContainsFunc(s.ranges, func(span [2]rune) bool { return span[0] <= r && r <= span[1] })
	}
	found := inRange(r) || slices.ContainsFunc(s.classes, func(class charClass) bool { return class(r) })
	for other := unicode.SimpleFold(r); fold && !found && other != r; other = unicode.SimpleFold(other) {
		found = (r < utf8.RuneSelf || other >= utf8.RuneSelf) && inRange(other)
	}
	return found != s.negated
}

type charClass = func(rune) bool

// namedClasses are those of [[:name:]].
var namedClasses = map[string]charClass{
	"alpha": unicode.IsLetter, "upper": unicode.IsUpper, "lower": unicode.IsLower, "digit": isDigit, "word": isWord,
	"space": unicode.IsSpace, "cntrl": unicode.IsControl, "print": unicode.IsGraphic,
	"alnum":  func(r rune) bool { return r != '_' && isWord(r) },
	"ascii":  func(r rune) bool { return r < utf8.RuneSelf },
	"blank":  func(r rune) bool { return r == ' ' || r == '\t' },
	"graph":  func(r rune) bool { return r != ' ' && unicode.IsPrint(r) },
	"punct":  func(r rune) bool { return unicode.IsPunct(r) || unicode.IsSymbol(r) },
	"xdigit": func(r rune) bool { return unicode.Is(unicode.ASCII_Hex_Digit, r) },
}

// escapedClasses are the classes of \d and similar escapes.
var escapedClasses = map[rune]charClass{
	'd': isDigit, 's': unicode.IsSpace, 'w': isWord, 'D': not(isDigit), 'S': not(unicode.IsSpace), 'W': not(isWord),
}

func not(class charClass) charClass { return func(r rune) bool { return !class(r) } }

func isDigit(r rune) bool { return '0' <= r && r <= '9' }
func isWord(r rune) bool  { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }

// edge stands for the missing character before the start of a text, and after its end.
const edge rune = -1

// A kind is what anchors need to know of a character.
type kind uint8

const (
	otherKind kind = iota
	edgeKind
	newlineKind
	wordKind
	kindCount
)

// holds reports whether an anchor matches between two characters.
func holds(anchor rune, before, after kind) bool {
	switch anchor {
	case 'A':
		return before == edgeKind
	case 'Z':
		return after == edgeKind
	case '^':
		return before == edgeKind || before == newlineKind
	case '$':
		return after == edgeKind || after == newlineKind
	case 'm':
		return before != wordKind && after == wordKind
	case 'M':
		return before == wordKind && after != wordKind
	}
	atWordEdge := (before == wordKind) != (after == wordKind)
	return atWordEdge == (anchor == 'y')
}
