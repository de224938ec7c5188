package sql

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Parse reads every statement of a query. The statements between semicolons
// that have no token are left out, so that an empty query has none. An error is
// always an *pgerror.Error, and then no statement of the query is to be run.
// grammar has the statements that there are beside SQL and the stream verbs.
func Parse(query string, grammar ...Syntax) ([]Statement, error) {
	return parseAdmitted(query, grammar, nil)
}

// Admit is asked before each step of the parser that takes about so many bytes. Its error ends the parsing.
type Admit func(bytes int64) error

// What a statement takes, and each token that PostgreSQL's parser reads, with the copies of its tree in C.
const bytesPerStatement, bytesPerToken = 2 << 10, 460

// ask asks Admit, if there is one.
func (s *scanned) ask(bytes int) *pgerror.Error {
	if s.admit == nil {
		return nil
	}
	err := s.admit(int64(bytes))
	if refused, ok := errors.AsType[*pgerror.Error](err); ok || err == nil {
		return refused
	}
	return pgerror.Newf(pgerrcode.QueryCanceled, "%v", err)
}

func parseAdmitted(query string, grammar []Syntax, admit Admit) ([]Statement, error) {
	statements, err := parse(query, grammar, admit)
	if refused, ok := errors.AsType[*pgerror.Error](err); ok {
		return nil, hideToken(query, hidePassword(query, refused))
	}
	return statements, err
}

func parse(query string, grammar []Syntax, admit Admit) ([]Statement, error) {
	if err := checkText(query); err != nil {
		return nil, err
	}
	s, err := scan(query, maxTokens)
	if err != nil {
		return nil, err
	}
	s.grammar, s.admit = grammar, admit
	var statements []Statement
	for rest := s.tokens; len(rest) > 0; {
		var p piece
		p, rest = s.cut(rest)
		if len(p.tokens) == 0 {
			continue
		}
		statement, err := p.parse()
		if err != nil {
			return nil, err
		}
		statements = append(statements, statement)
	}
	return statements, nil
}

// piece is the part of a query that is one statement, or a statement within
// one: EXPLAIN's, say.
type piece struct {
	*scanned
	tokens []token // without the semicolon
	after  token   // the semicolon, the closing bracket, or the end
	base   int32   // byte of the query where the parser begins to read
}

// cut takes the first statement off the tokens. A semicolon in brackets does
// not end one: it is an error there, which the parser tells best.
func (s *scanned) cut(tokens []token) (p piece, rest []token) {
	depth := 0
	for i, t := range tokens {
		switch {
		case s.is(t, '('), s.is(t, '['):
			depth++
		case s.is(t, ')'), s.is(t, ']'):
			depth--
		case t.kind == tokenEnd, s.is(t, ';') && depth <= 0:
			return s.piece(tokens[:i], t), tokens[i+1:]
		}
	}
	return s.piece(tokens, token{tokenEnd, int32(len(s.query)), int32(len(s.query))}), nil
}

func (s *scanned) piece(tokens []token, after token) piece {
	p := piece{scanned: s, tokens: tokens, after: after}
	if len(tokens) > 0 {
		p.base = tokens[0].start
	}
	return p
}

// parse gives a statement to the parser that knows it.
func (p piece) parse() (Statement, error) {
	if err := cmp.Or(p.weigh(p.tokens), p.checkCopies(), p.ask(bytesPerStatement)); err != nil {
		return nil, err
	}
	statement, err := p.parseAny()
	if err != nil {
		return nil, err
	}
	return statement, nil
}

func (p piece) parseAny() (Statement, *pgerror.Error) {
	if syntax := p.syntax(); syntax != nil {
		return p.parseOwn(syntax)
	}
	if p.hasOwnVerb() {
		return nil, (&Parser{piece: p, next: 1}).errUnexpected()
	}
	return p.parseSQL()
}

// source is what the piece's statement remembers of its text.
func (p piece) source() (Source, *pgerror.Error) {
	src := Source{
		query:  p.query,
		base:   int(p.base),
		offset: int(p.tokens[0].start),
		end:    int(p.tokens[len(p.tokens)-1].end),
		tokens: len(p.tokens),
	}
	for _, t := range p.tokens {
		if t.kind != tokenParam {
			continue
		}
		if int(t.end) < len(p.query) && isIdentStart(p.query[t.end]) {
			return src, p.errJunk(t, "parameter")
		}
		n, err := strconv.Atoi(p.text(t)[1:])
		if err != nil || n < 1 || n > maxParam {
			return src, p.errNoParam(t)
		}
		src.params = max(src.params, n)
	}
	if p.hasPassword() {
		src.shown = p.withoutPassword()
	} else {
		src.shown = cmp.Or(p.withoutToken(), p.withoutCredentials())
	}
	if src.isSecret() { // a secret may be written like a name, and its hash would let others test their guesses
		p = pieceOf(src.shown)
	}
	src.fingerprint = p.fingerprint()
	return src, nil
}
