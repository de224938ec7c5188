package regex

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

const (
	maxSize  = 1 << 20 // of a pattern's source in bytes, and of its tree
	maxDepth = 1000    // of parentheses
	maxCount = 255     // in braces
)

// parser fills in a Pattern. At the first error it discards the rest of the input, which ends all its loops.
type parser struct {
	*Pattern
	rest     string
	depth    int
	literals map[rune]*node
	err      error
}

func parse(into *Pattern, source string) error {
	p := parser{Pattern: into, rest: source, literals: map[rune]*node{}}
	p.checkSize(len(source))
	p.embeddedOptions()
	p.root = p.choice()
	if p.rest != "" {
		p.invalid("parentheses () not balanced")
	}
	return p.err
}

func (p *parser) fail(err error) { p.err, p.rest = cmp.Or(p.err, err), "" }

func (p *parser) invalid(what string) {
	p.fail(pgerror.Newf(pgerrcode.InvalidRegularExpression, "invalid regular expression: %s", what))
}

func (p *parser) checkSize(size int) {
	if size > maxSize || p.depth > maxDepth {
		p.invalid("regular expression is too complex")
	}
}

func (p *parser) take(prefix string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, prefix)
	return ok
}

// takeAny reads characters that belong to an ASCII alphabet. The parameter most limits their number.
func (p *parser) takeAny(alphabet string, most int) (taken string) {
	n := 0
	for n < min(most, len(p.rest)) && strings.IndexByte(alphabet, p.rest[n]) >= 0 {
		n++
	}
	taken, p.rest = p.rest[:n], p.rest[n:]
	return taken
}

func (p *parser) next() rune {
	r, width := utf8.DecodeRuneInString(p.rest)
	p.rest = p.rest[width:]
	return r
}

// skipIgnored passes over comments, and over the blanks of an expanded pattern.
func (p *parser) skipIgnored() {
	for !p.literal {
		if p.expanded {
			p.rest = strings.TrimLeftFunc(p.rest, unicode.IsSpace)
		}
		switch {
		case p.expanded && p.take("#"):
			_, p.rest, _ = strings.Cut(p.rest, "\n")
		case p.take("(?#"):
			_, p.rest, _ = strings.Cut(p.rest, ")")
		default:
			return
		}
	}
}

// embeddedOptions reads what a pattern may begin with: ***=, ***: and flags such as (?i).
func (p *parser) embeddedOptions() {
	if p.literal = p.literal || p.take("***="); p.literal {
		return
	}
	p.take("***:")
	if len(p.rest) < 3 || p.rest[:2] != "(?" || !unicode.IsLetter(rune(p.rest[2])) {
		return
	}
	p.take("(?")
	if flags := p.takeAny("bceimnpqstwx", maxSize); !p.take(")") {
		p.invalid("invalid embedded option")
	} else if err := p.set(flags); err != nil {
		p.fail(err)
	}
}

func (p *parser) choice() *node {
	branches := []*node{p.branch()}
	for p.take("|") {
		branches = append(branches, p.branch())
	}
	n := branches[0]
	if len(branches) > 1 {
		n = newNode(choice, long, branches...)
	}
	p.checkSize(n.size)
	return n
}

func (p *parser) branch() *node {
	var atoms []*node
	for p.literal && p.rest != "" {
		atoms = append(atoms, p.character(p.next()))
	}
	for p.skipIgnored(); p.rest != "" && p.rest[0] != '|' && p.rest[0] != ')'; p.skipIgnored() {
		atoms = append(atoms, p.quantified(p.atom()))
	}
	return newSequence(atoms)
}

// quantified reads the quantifier of an atom, if it has one.
func (p *parser) quantified(atom *node) *node {
	least, most, own := 0, unbounded, long
	switch p.skipIgnored(); {
	case p.take("*"):
	case p.take("+"):
		least = 1
	case p.take("?"):
		most = 1
	case p.takeBrace():
		least, most, own = p.counts()
	default:
		return atom
	}
	if p.take("?") && own != 0 {
		own = short
	}
	return newRepeat(atom, least, most, own)
}

// takeBrace reads the brace that opens a repeat count. A brace that is not followed by a digit is an ordinary
// character.
func (p *parser) takeBrace() bool {
	start := p.rest
	if !p.take("{") {
		return false
	}
	p.skipIgnored()
	if p.rest != "" && isDigit(rune(p.rest[0])) {
		return true
	}
	p.rest = start
	return false
}

// counts reads the rest of {m}, {m,} or {m,n}. The form {m} prefers neither long nor short matches.
func (p *parser) counts() (least, most int, own greed) {
	least = p.count()
	most = least
	if p.take(",") {
		most, own = p.count(), long
	}
	switch {
	case p.rest == "":
		p.invalid("braces {} not balanced")
	case !p.take("}") || max(least, most) > maxCount || (most != unbounded && least > most):
		p.invalid("invalid repetition count(s)")
	}
	return least, most, own
}

func (p *parser) count() int {
	p.skipIgnored()
	n, err := strconv.Atoi(p.takeAny("0123456789", 9))
	p.skipIgnored()
	if err != nil {
		return unbounded
	}
	return n
}

func (p *parser) atom() *node {
	switch {
	case p.takeAny("*+?", 1) != "" || p.takeBrace():
		p.invalid("quantifier operand invalid")
	case p.take("[[:<:]]"):
		return p.newAnchor('m')
	case p.take("[[:>:]]"):
		return p.newAnchor('M')
	}
	switch r := p.next(); r {
	case '(':
		return p.parenthesized()
	case '[':
		return p.newChar(p.bracket())
	case '.':
		return p.newChar(p.anyChar())
	case '^', '$':
		return p.newAnchor(r)
	case '\\':
		if !p.extended && p.rest != "" && strings.Contains("AZmMyY", p.rest[:1]) {
			return p.newAnchor(p.next())
		}
		r, class := p.escape()
		if class != nil {
			return p.newChar(charSet{classes: []charClass{class}})
		}
		return p.character(r)
	default:
		return p.character(r)
	}
}

func (p *parser) parenthesized() *node {
	if p.take("?=") || p.take("?!") || p.take("?<=") || p.take("?<!") {
		p.fail(pgerror.Unsupported("lookaround in a regular expression"))
	}
	number := 0
	if !p.take("?:") {
		p.groups++
		number = p.groups
	}
	p.depth++
	p.checkSize(0)
	n := p.choice()
	p.depth--
	if !p.take(")") {
		p.invalid("parentheses () not balanced")
	}
	if number > 0 {
		n = newNode(group, 0, n)
		n.number = number
	}
	return n
}

func (p *parser) newAnchor(letter rune) *node {
	switch {
	case letter == '^' && !p.lineAnchors:
		letter = 'A'
	case letter == '$' && !p.lineAnchors:
		letter = 'Z'
	case letter == '^' || letter == '$':
		p.seesLines = true
	case letter != 'A' && letter != 'Z':
		p.seesWords = true
	}
	return &node{op: anchor, anchor: letter, size: 1}
}

func (p *parser) newChar(set charSet) *node {
	p.sets = append(p.sets, set)
	return &node{op: char, number: len(p.sets) - 1, width: 1, size: 1}
}

// character returns the node for an ordinary character. All occurrences of the character share one node.
func (p *parser) character(r rune) *node {
	n := p.literals[r]
	if n == nil {
		n = p.newChar(charSet{ranges: [][2]rune{{r, r}}})
		if !p.fold || unicode.SimpleFold(r) == r {
			n.literal = string(r)
		}
		p.literals[r] = n
	}
	return n
}
