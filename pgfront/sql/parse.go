package sql

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Parse parses all statements of a query. It omits empty statements, so an empty query yields none. An error is always
// a *pgerror.Error, and means that none of the statements may be run. The parameter grammar lists additional
// statements, beyond SQL and the stream verbs.
func Parse(query string, grammar ...Syntax) ([]Statement, error) {
	return parseAdmitted(query, grammar, nil)
}

// Admit is called before each parsing step, with an estimate of the bytes that the step needs. If it returns an
// error, parsing stops.
type Admit func(bytes int64) error

// These constants estimate the parser's memory for each statement, and for each token that PostgreSQL's parser reads.
// They include the copies of the tree in C.
const bytesPerStatement, bytesPerToken = 2 << 10, 460

// ask calls the Admit function, if there is one.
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

// piece is the part of a query that forms one statement. It may also be a nested statement, such as the one after
// EXPLAIN.
type piece struct {
	*scanned
	tokens []token // without the semicolon
	after  token   // the semicolon, the closing bracket, or the end
	base   int32   // byte of the query where the parser begins to read
}

// cut splits the first statement off the tokens. A semicolon inside brackets does not end a statement. It is a syntax
// error, which is left to the parser to report.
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

// parse passes a statement to whichever of the two parsers knows its grammar.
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

// source returns the Source for the piece's statement.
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
	if src.isSecret() { // hash the masked text: a secret may be written like a name, and others could test guesses against its hash
		p = pieceOf(src.shown)
	}
	src.fingerprint = p.fingerprint()
	return src, nil
}
