package sql

import (
	"errors"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"
	"github.com/pganalyze/pg_query_go/v5/parser"

	"github.com/walle-log/walle/query/pgerror"
)

// parseSQL reads a statement of PostgreSQL's grammar. A stream verb in it, as in
// COPY (TAIL STREAM s) TO STDOUT, is hidden from PostgreSQL's parser behind an
// empty SELECT of the same length and read on its own.
func (p piece) parseSQL() (Statement, *pgerror.Error) {
	text := p.query[p.base:p.after.end]
	if inner, ok := p.inner(); ok && inner.syntax() != nil {
		from := inner.tokens[0].start - p.base
		to := inner.tokens[len(inner.tokens)-1].end - p.base
		const blank = "SELECT"
		text = text[:from] + blank + strings.Repeat(" ", int(to-from)-len(blank)) + text[to:]
	}
	if len(p.tokens) >= manyTokens {
		if node, ok := p.parseRows(text); ok {
			return p.convert(node)
		}
	}
	node, err := p.parseTree(p.tablesForStreams(text))
	if err != nil {
		return nil, err
	}
	return p.convert(node)
}

// inner returns the statement that is nested in an EXPLAIN, PREPARE, DECLARE or COPY.
func (p piece) inner() (piece, bool) {
	first, end := 0, len(p.tokens)
	switch {
	case p.isWord(p.tokens[0], "explain"):
		first = p.explained()
	case p.isWord(p.tokens[0], "prepare"):
		first = 1 + p.find("as")
	case p.isWord(p.tokens[0], "declare"):
		first = 1 + p.find("for")
	case p.isWord(p.tokens[0], "copy") && p.at(1, '('):
		first, end = 2, p.closing(1)
	}
	if first == 0 || first >= end {
		return piece{}, false
	}
	after := p.after
	if end < len(p.tokens) {
		after = p.tokens[end]
	}
	return piece{scanned: p.scanned, tokens: p.tokens[first:end], after: after, base: p.base}, true
}

// explained returns the index of the first token after EXPLAIN and its options.
func (p piece) explained() int {
	i := 1
	if p.at(1, '(') && len(p.tokens) > 2 && !p.at(2, '(') && !p.startsQuery(p.tokens[2]) {
		i = p.closing(1) + 1
	}
	for i < len(p.tokens) && (p.isWord(p.tokens[i], "analyze") ||
		p.isWord(p.tokens[i], "analyse") || p.isWord(p.tokens[i], "verbose")) {
		i++
	}
	return i
}

func (p piece) at(i int, c byte) bool { return i < len(p.tokens) && p.is(p.tokens[i], c) }

// find returns the index of the word's first occurrence outside of brackets, or -1.
func (p piece) find(word string) int {
	for i := 0; i < len(p.tokens); i++ {
		if p.at(i, '(') {
			i = p.closing(i)
		} else if p.isWord(p.tokens[i], word) {
			return i
		}
	}
	return -1
}

// closing returns the index of the bracket that closes the one at index i. If there is no such bracket, it returns the
// number of tokens.
func (p piece) closing(i int) int {
	depth := 0
	for ; i < len(p.tokens); i++ {
		switch {
		case p.at(i, '('):
			depth++
		case p.at(i, ')'):
			depth--
		}
		if depth == 0 {
			return i
		}
	}
	return len(p.tokens)
}

// parseTree calls PostgreSQL's parser for a text that begins at the piece's base. The piece must have passed weigh, which
// refuses statements that could overflow the C stack.
func (p piece) parseTree(text string) (*pg_query.Node, *pgerror.Error) {
	if err := p.ask(bytesPerToken * p.tokensIn(text)); err != nil {
		return nil, err
	}
	tree, err := pg_query.Parse(text)
	if err != nil {
		return nil, p.errPostgres(text, err)
	}
	if len(tree.Stmts) != 1 {
		// Our scanner found one statement, but PostgreSQL's found several or none. It is not safe to run a text on
		// which the two disagree.
		return nil, p.errSyntax(p.tokens[0])
	}
	return tree.Stmts[0].Stmt, nil
}

// tokensIn counts the piece's tokens that are present in a text that is about to be passed to parseTree. Tokens that
// were replaced with blanks do not count.
func (p piece) tokensIn(text string) (n int) {
	for _, t := range p.tokens {
		if at := int(t.start - p.base); at >= 0 && at < len(text) && text[at] != ' ' {
			n++
		}
	}
	return n
}

// errPostgres converts an error of PostgreSQL's parser. It makes the position relative to the whole query, and adds the
// SQLSTATE that pg_query omits. The given text has the same byte offsets as the query, but blanks may have replaced
// some characters.
func (p piece) errPostgres(text string, err error) *pgerror.Error {
	var failed *parser.Error
	if !errors.As(err, &failed) {
		// The tree is too deep to be converted from C to Go: see maxWeight.
		return p.errTooHeavy(p.tokens[0])
	}
	at := 0
	if failed.Cursorpos > 0 {
		at = position(p.query, min(int(p.base)+byteOf(text, failed.Cursorpos), len(p.query)))
	}
	code, hint := diagnose(failed)
	if code == pgerrcode.StatementTooComplex {
		return &pgerror.Error{Code: code, Message: "statement too complex", Detail: clip(failed.Message) + ".", Position: at}
	}
	return &pgerror.Error{Code: code, Message: clip(failed.Message), Hint: hint, Position: at}
}

// byteOf converts a 1-based character position in text to a byte offset. It is the inverse of the function position.
func byteOf(text string, position int) int {
	for i := range text {
		position--
		if position == 0 {
			return i
		}
	}
	return len(text)
}

// diagnose gives the SQLSTATE and the hint that PostgreSQL has for a message of
// its scanner and grammar.
func diagnose(failed *parser.Error) (code, hint string) {
	message := failed.Message
	begins := func(with string) bool { return strings.HasPrefix(message, with) }
	switch {
	case begins("memory exhausted"), begins("stack depth"):
		return pgerrcode.StatementTooComplex, ""
	case begins("out of memory"):
		return pgerrcode.OutOfMemory, ""
	case begins("invalid byte sequence"):
		return pgerrcode.CharacterNotInRepertoire, ""
	case message == "invalid Unicode escape" && failed.Funcname == "str_udeescape":
		return pgerrcode.SyntaxError, `Unicode escapes must be \XXXX or \+XXXXXX.`
	case message == "invalid Unicode escape":
		return pgerrcode.InvalidEscapeSequence, `Unicode escapes must be \uXXXX or \UXXXXXXXX.`
	case begins("frame "):
		return pgerrcode.WindowingError, ""
	case begins("LIMIT #,#"):
		return pgerrcode.SyntaxError, "Use separate LIMIT and OFFSET clauses."
	case strings.HasSuffix(message, "not supported"), strings.HasSuffix(message, "not implemented"),
		strings.HasSuffix(message, "not yet implemented"):
		return pgerrcode.FeatureNotSupported, ""
	}
	return pgerrcode.SyntaxError, ""
}
