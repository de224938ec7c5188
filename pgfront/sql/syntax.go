package sql

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/pgerror"
)

// OwnStatement is a statement that PostgreSQL's grammar does not have: a pointer to a struct that embeds a Source.
type OwnStatement interface {
	Statement
	// Parse reads what follows the statement's keywords. Any token that it leaves unread is a syntax error.
	Parse(*Parser)
	setSource(Source)
}

// Syntax registers an OwnStatement with the parser.
type Syntax struct {
	tag   string
	words []string // in lower case
	mark  string   // see afterName
	new   func() OwnStatement
}

// NewSyntax declares that statements of type T begin with the given keywords, such as "DROP NODE". The keywords are
// also the command tag.
func NewSyntax[T any, S interface {
	*T
	OwnStatement
}](keywords string) Syntax {
	if len(keywords) < len("SELECT(") { // parseSQL and parseExpression write up to this many bytes over the keywords
		panic("sql: the keywords of a statement are too short: " + keywords)
	}
	return Syntax{tag: keywords, words: strings.Fields(lower(keywords)), new: func() OwnStatement { return S(new(T)) }}
}

// syntax finds the Syntax whose keywords begin the piece. If several match, it picks the one with the most keywords. It
// returns nil if the piece is for PostgreSQL's parser.
func (p piece) syntax() (found *Syntax) {
	verb := lower(p.text(p.tokens[0]))
	if verb == "release" && len(p.tokens) == 2 { // this releases a savepoint, whatever its name
		return nil
	}
	for _, grammar := range [...][]Syntax{streamVerbs, consumerVerbs, p.grammar} {
		for i := range grammar {
			s := &grammar[i]
			if s.words[0] == verb && p.matches(s) && (found == nil || len(s.words) > len(found.words)) {
				found = s
			}
		}
	}
	return found
}

// afterName restricts a syntax to statements in which the given word follows the keywords and one name. In a grammar,
// it must come before the unrestricted syntax with the same keywords.
func (s Syntax) afterName(word string) Syntax {
	s.mark = word
	return s
}

func (p piece) matches(s *Syntax) bool {
	at := len(s.words) + 1
	return p.beginsWith(s.words) && (s.mark == "" || at < len(p.tokens) && p.isWord(p.tokens[at], s.mark))
}

// beginsWith reports whether the first tokens are these words.
func (p piece) beginsWith(words []string) bool {
	return len(p.tokens) >= len(words) && slices.EqualFunc(p.tokens[:len(words)], words, p.isWord)
}

// hasOwnVerb reports whether the statement starts with a verb that only WALLE has. PostgreSQL's parser could only
// report an unhelpful syntax error for it.
func (p piece) hasOwnVerb() bool {
	verb := p.tokens[0]
	return p.isWord(verb, "claim") || p.isWord(verb, "renew") || p.isWord(verb, "trim") || p.isWord(verb, "tail") ||
		p.isWord(verb, "ack") || p.isWord(verb, "retry") || p.isWord(verb, "skip") ||
		p.isWord(verb, "postpone") || p.isWord(verb, "park")
}

// parseOwn reads a statement of WALLE's own grammar.
func (p piece) parseOwn(syntax *Syntax) (Statement, *pgerror.Error) {
	src, err := p.source()
	if err != nil {
		return nil, err
	}
	src.tag = syntax.tag
	statement, parser := syntax.new(), &Parser{piece: p, next: len(syntax.words)}
	statement.setSource(src)
	statement.Parse(parser)
	parser.end()
	if parser.err != nil {
		return nil, parser.err
	}
	return statement, nil
}
