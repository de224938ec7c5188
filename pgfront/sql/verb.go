package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
)

// Parser reads a statement of WALLE's own grammar, token by token. It records the first error and keeps going, so a
// statement's Parse method needs no error handling.
type Parser struct {
	piece
	next  int
	err   *pgerror.Error
	table bool // the statement is about a table
}

func (p *Parser) fail(err *pgerror.Error) {
	if p.err == nil {
		p.err = err
	}
}

// peek returns the next token. After the last one, it returns the token that ends the statement.
func (p *Parser) peek() token {
	if p.next < len(p.tokens) {
		return p.tokens[p.next]
	}
	return p.after
}

func (p *Parser) errUnexpected() *pgerror.Error { return p.errSyntax(p.peek()) }

// Unexpected reports a syntax error at the next token.
func (p *Parser) Unexpected() { p.fail(p.errUnexpected()) }

// Maybe consumes the given keywords if all of them come next, and reports whether it did. Pass them in lower case.
func (p *Parser) Maybe(words ...string) bool {
	if rest := (piece{scanned: p.scanned, tokens: p.tokens[p.next:]}); !rest.beginsWith(words) {
		return false
	}
	p.next += len(words)
	return true
}

// AtList reports whether a keyword and an opening bracket come next. It consumes neither of them.
func (p *Parser) AtList(word string) bool {
	return p.next+1 < len(p.tokens) && p.isWord(p.peek(), word) && p.is(p.tokens[p.next+1], '(')
}

// Expect consumes the given keyword, or reports a syntax error if another token comes next.
func (p *Parser) Expect(word string) {
	if !p.Maybe(word) {
		p.Unexpected()
	}
}

// maybePunct consumes the given bracket, comma, dot or equals sign, if it comes next.
func (p *Parser) maybePunct(c byte) bool {
	t := p.peek()
	if p.next == len(p.tokens) || int(t.end-t.start) != 1 || p.query[t.start] != c {
		return false
	}
	p.next++
	return true
}

func (p *Parser) punct(c byte) {
	if !p.maybePunct(c) {
		p.Unexpected()
	}
}

// end reports a syntax error if any token is left.
func (p *Parser) end() {
	if p.next < len(p.tokens) {
		p.Unexpected()
	}
}

// Name reads a name of the form [[database.]schema.]stream.
func (p *Parser) Name() Name {
	n := Name{Location: p.peek().start - p.base}
	n.Name = p.Identifier()
	for dots := 1; p.maybePunct('.'); dots++ {
		if dots > 2 {
			p.Unexpected()
			break
		}
		n.Database, n.Schema, n.Name = n.Schema, n.Name, p.Identifier()
	}
	return n
}

// Identifier reads an identifier. It converts a plain word to lower case, and removes the double quotes from a quoted
// one.
func (p *Parser) Identifier() string {
	t := p.peek()
	text := p.text(t)
	switch {
	case t.kind == tokenWord && (!quote.IsReserved(lower(text)) || p.at(p.next-1, '.')):
		text = lower(text)
	case t.kind == tokenQuoted && text[0] == '"':
		text = unquote(text)
	case t.kind == tokenQuoted:
		text = p.escapedIdentifier(t)
	default:
		p.Unexpected()
		return ""
	}
	if err := p.checkIdentifier(t, text); err != nil {
		p.fail(err)
	}
	p.next++
	return text
}

// escapedIdentifier decodes a U&"…" identifier with PostgreSQL's parser.
func (p *Parser) escapedIdentifier(t token) string {
	fields := p.parseExpression(t.start, t.end).GetColumnRef().GetFields()
	if len(fields) != 1 {
		p.fail(p.errSyntax(t))
		return ""
	}
	return fields[0].GetString_().GetSval()
}

// unquote removes the double quotes from an identifier. It does not fold case.
func unquote(text string) string {
	if text[0] != '"' {
		return text
	}
	return strings.ReplaceAll(text[1:len(text)-1], `""`, `"`)
}

// maxIdentifier is NAMEDATALEN-1.
const maxIdentifier = 63

// checkIdentifier refuses a name that PostgreSQL would truncate to 63 bytes, because truncating could make two
// streams' names equal.
func (s *scanned) checkIdentifier(t token, name string) *pgerror.Error {
	switch {
	case name == "":
		return &pgerror.Error{
			Code:     pgerrcode.SyntaxError,
			Message:  `zero-length delimited identifier at or near """"`,
			Position: s.position(t),
		}
	case len(name) > maxIdentifier:
		return &pgerror.Error{
			Code:     pgerrcode.NameTooLong,
			Message:  fmt.Sprintf(`identifier "%s" is too long`, clip(name)),
			Detail:   fmt.Sprintf("It has %d bytes, of %d that a name may have.", len(name), maxIdentifier),
			Position: s.position(t),
		}
	}
	return nil
}

// NodeName reads a node's name, which is an identifier, or a string for names such as 'n-1'.
func (p *Parser) NodeName() string {
	if p.peek().kind == tokenString {
		return p.Literal()
	}
	return p.Identifier()
}

// nodes reads a list of node names.
func (p *Parser) nodes() []string {
	names := []string{p.NodeName()}
	for p.err == nil && p.maybePunct(',') {
		names = append(names, p.NodeName())
	}
	return names
}

// Literal reads a single-quoted or dollar-quoted string. It passes strings with escapes to PostgreSQL's parser.
func (p *Parser) Literal() string {
	t := p.peek()
	text := p.text(t)
	if t.kind != tokenString {
		p.Unexpected()
		return ""
	}
	p.next++
	switch {
	case text[0] == '\'' && !strings.ContainsAny(text, "\r\n"):
		return strings.ReplaceAll(text[1:len(text)-1], "''", "'")
	case text[0] == '$':
		tag := strings.IndexByte(text[1:], '$') + 2
		return text[tag : len(text)-tag]
	}
	constant := p.valueOf(p.parseExpression(t.start, t.end))
	if constant.Kind != ValueString {
		p.fail(p.errSyntax(t))
	}
	return constant.Text
}

// Options reads a list of the form (name = value, …).
func (p *Parser) Options() []Option { return p.options(false) }

// options is like Options. If parameters is true, a value may be a parameter such as $1.
func (p *Parser) options(parameters bool) []Option {
	var options []Option
	seen := make(map[string]bool)
	p.punct('(')
	for more := true; more && p.err == nil; more = p.maybePunct(',') {
		o := p.option(parameters)
		if seen[o.Name] {
			p.fail(p.errConflict(o.Location))
		}
		seen[o.Name] = true
		options = append(options, o)
	}
	p.punct(')')
	return p.withoutStorage(options)
}

// OptionNames reads a list of the form (name, …).
func (p *Parser) OptionNames() []Option {
	var options []Option
	p.punct('(')
	for more := true; more && p.err == nil; more = p.maybePunct(',') {
		o := Option{Location: p.peek().start - p.base}
		o.Name = p.restOfOptionName(p.Identifier())
		options = append(options, o)
	}
	p.punct(')')
	return p.withoutStorage(options)
}

func (p *Parser) option(parameters bool) Option {
	t := p.peek()
	o := Option{Kind: OptionBool, Value: "true", Location: t.start - p.base}
	if t.kind == tokenWord {
		o.Name = lower(p.text(t)) // even a reserved word is unambiguous here
		p.next++
	} else {
		o.Name = p.Identifier()
	}
	o.Name = p.restOfOptionName(o.Name)
	if !p.maybePunct('=') {
		return o
	}
	if parameters && p.atParameter() {
		o.Kind, o.Value, o.Expression = OptionParameter, "", p.Expression()
		return o
	}
	switch t := p.peek(); t.kind {
	case tokenString:
		o.Kind, o.Value = OptionString, p.Literal()
	case tokenNumber, tokenOperator:
		o.Kind, o.Value = OptionNumber, p.Number()
	case tokenWord:
		o.Kind, o.Value = optionWord(lower(p.text(t)))
		p.next++
	default:
		o.Kind, o.Value = OptionWord, p.Identifier()
	}
	return o
}

// atParameter reports whether the next value must be treated as an expression. That is a parameter, or a form that
// drivers substitute for one: NULL, '5s'::interval, INTERVAL '5s' or ('5s').
func (p *Parser) atParameter() bool {
	t := p.peek()
	if t.kind == tokenParam || p.isWord(t, "null") || p.is(t, '(') {
		return true
	}
	if p.next+1 >= len(p.tokens) {
		return false
	}
	next := p.tokens[p.next+1]
	isCast := p.text(next) == "::" || (p.isWord(t, "cast") && p.is(next, '('))
	return isCast || (p.isOneOf(p.next, "interval", "uuid") && next.kind == tokenString)
}

func optionWord(word string) (OptionKind, string) {
	switch word {
	case "true", "on":
		return OptionBool, "true"
	case "false", "off":
		return OptionBool, "false"
	}
	return OptionWord, word
}

// Number reads a number with at most one sign, and returns it as it was written.
func (p *Parser) Number() string {
	sign := ""
	if p.maybePunct('-') {
		sign = "-"
	} else {
		p.maybePunct('+')
	}
	t := p.peek()
	switch {
	case t.kind != tokenNumber:
		p.Unexpected()
	case int(t.end) < len(p.query) && isIdentStart(p.query[t.end]):
		p.fail(p.errJunk(t, "numeric literal"))
	default:
		p.next++
	}
	return sign + p.text(t)
}

// Value reads a SQL expression, and classifies it if it is a literal or a parameter.
func (p *Parser) Value() Value { return p.valueOf(p.Expression()) }

// Expression reads a SQL expression. It stops at the end of the statement. Outside brackets, it also stops at WHERE, a
// comma, WITH (…) or one of the given words.
func (p *Parser) Expression(ends ...string) *pg_query.Node {
	first := p.next
	for depth := 0; p.next < len(p.tokens); p.next++ {
		t := p.tokens[p.next]
		switch {
		case p.is(t, '('), p.is(t, '['):
			depth++
		case p.is(t, ')'), p.is(t, ']'):
			depth--
		}
		options := p.isWord(t, "with") && p.at(p.next+1, '(')
		isEnd := slices.ContainsFunc(ends, func(word string) bool { return p.isWord(t, word) })
		if depth < 0 || depth == 0 && (p.is(t, ',') || p.isWord(t, "where") || options || isEnd) {
			break
		}
	}
	if p.next == first || p.startsQuery(p.tokens[first]) {
		p.next = first
		p.Unexpected()
		return nil
	}
	return p.parseExpression(p.tokens[first].start, p.tokens[p.next-1].end)
}

// startsQuery reports whether t begins a query. Within an expression, a query must be in brackets.
func (s *scanned) startsQuery(t token) bool {
	return s.isWord(t, "select") || s.isWord(t, "values") || s.isWord(t, "with") || s.isWord(t, "table")
}

// parseExpression parses the query's bytes from start to end as the only target of a SELECT. It pads the text with
// blanks to keep the expression at its original offset, so that positions in errors and nodes are correct.
func (p *Parser) parseExpression(start, end int32) *pg_query.Node {
	if p.err != nil {
		return nil
	}
	const before, after = "SELECT(", ")"
	text := strings.Repeat(" ", int(start-p.base)-len(before)) + before + p.query[start:end] + after
	node, err := p.parseTree(text)
	if err != nil {
		if err.Position == position(p.query, int(end)) {
			err = p.errUnexpected() // the error is about the closing bracket that we added
		}
		p.fail(err)
		return nil
	}
	targets := node.GetSelectStmt().GetTargetList()
	if len(targets) != 1 {
		p.Unexpected()
		return nil
	}
	return targets[0].GetResTarget().GetVal()
}
