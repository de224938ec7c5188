package logical

import (
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// parser splits a text into tokens. It records its first error, and from then on returns only the end token.
type parser struct {
	next token
	rest string
	err  error
}

type token struct {
	kind tokenKind
	text string // a word is converted to lower case, and a quoted token has lost its quotes
}

type tokenKind uint8

const (
	end        tokenKind = iota
	word                 // a keyword, a plain name, a number or an LSN
	identifier           // "name"
	literal              // 'text'
	symbol               // any other character
)

// advance returns the next token, and moves past it.
func (p *parser) advance() token {
	passed := p.next
	p.rest = strings.TrimLeft(p.rest, " \t\r\n\f")
	n := 0
	for n < len(p.rest) && inWord(p.rest[n]) {
		n++
	}
	switch {
	case p.rest == "":
		p.next = token{}
	case n > 0:
		p.next, p.rest = token{word, strings.Map(lowerASCII, p.rest[:n])}, p.rest[n:]
	case p.rest[0] == '"':
		p.quoted(identifier)
	case p.rest[0] == '\'':
		p.quoted(literal)
	default:
		p.next, p.rest = token{symbol, p.rest[:1]}, p.rest[1:]
	}
	return passed
}

func inWord(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '$' || c == '/' ||
		c >= 0x80
}

func lowerASCII(c rune) rune {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// quoted reads up to the closing quote. Two quotes stand for one.
func (p *parser) quoted(kind tokenKind) {
	mark := p.rest[:1]
	var parts []string
	for strings.HasPrefix(p.rest, mark) {
		part, rest, closed := strings.Cut(p.rest[1:], mark)
		if !closed {
			p.fail(pgerror.Newf(pgerrcode.SyntaxError, "unterminated quoted string"))
			return
		}
		parts, p.rest = append(parts, part), rest
	}
	p.next = token{kind, strings.Join(parts, mark)}
}

// maybe moves past the next token if that token is the given keyword or symbol.
func (p *parser) maybe(text string) bool {
	if k := p.next.kind; k != word && k != symbol || p.next.text != text {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(text string) {
	if !p.maybe(text) {
		p.unexpected()
	}
}

func (p *parser) name() string {
	if k := p.next.kind; k != word && k != identifier {
		p.unexpected()
	}
	return datum.TruncateName(p.advance().text)
}

func (p *parser) unexpected() {
	if p.next.kind == end {
		p.fail(pgerror.Newf(pgerrcode.SyntaxError, "syntax error at end of input"))
	} else {
		p.fail(pgerror.Newf(pgerrcode.SyntaxError, "syntax error at or near \"%s\"", datum.TruncateName(p.next.text)))
	}
}

// fail ends the parsing, unless err is nil.
func (p *parser) fail(err error) {
	if err != nil && p.err == nil {
		*p = parser{err: err}
	}
}
