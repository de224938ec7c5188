package sql

import (
	"slices"
	"strconv"
	"strings"
)

// Generic is a query with parameters in place of the literals that a driver has probably substituted for its own
// parameters. All queries that come from the same statement in a program then have the same Text, and can share a plan.
//
// A parameter does not always mean what a literal does: ORDER BY 1, date '2026-01-01', tail('s'). So only literals in
// the following places are replaced. A string literal may have a cast.
//
//	INSERT … VALUES (literal, …), …
//	SELECT … WHERE … name <comparison> literal … BETWEEN literal AND literal …
//
// A query with OR or a subquery keeps all its literals, because the planner may do better if it knows them.
type Generic struct {
	Text     string
	Literals []Literal // the values of $1, $2 …
	original Source
}

// Literal is a number in decimal digits, with its sign, or the content of a string.
type Literal struct {
	Text     string
	IsString bool
}

// These limits exclude long queries, which are bulk data and seldom share their form with another query.
const (
	maxGenericBytes  = 16 << 10
	maxGenericTokens = 256
)

// MaybeGeneric returns the generic form of a query that is one SELECT or INSERT without parameters. It does not check
// the syntax.
func MaybeGeneric(query string) (g Generic, ok bool) {
	if len(query) > maxGenericBytes || checkText(query) != nil {
		return g, false
	}
	s, err := scan(query, maxGenericTokens)
	if err != nil {
		return g, false
	}
	p, rest := s.cut(s.tokens)
	isParam := func(t token) bool { return t.kind == tokenParam }
	if s.broken != "" || len(p.tokens) == 0 || len(rest) > 1 || slices.ContainsFunc(p.tokens, isParam) {
		return g, false
	}
	b := generalizer{piece: p}
	switch {
	case !b.isOneOf(0, "select", "insert"):
		return g, false
	case b.needsLiterals():
	case b.isOneOf(0, "insert"):
		b.replaceValues()
	default:
		b.replaceOperands()
	}
	b.generic.WriteString(query[b.copied:])
	original := Source{query: query, offset: int(p.base), end: int(p.tokens[len(p.tokens)-1].end), tokens: len(p.tokens)}
	return Generic{Text: b.generic.String(), Literals: b.literals, original: original}, true
}

// AsWritten takes the statement that was parsed from g.Text, and returns a copy that shows the original query's text.
// The copy is for monitoring views. Do not plan the copy, since its locations refer to g.Text.
func (g *Generic) AsWritten(parsed Statement) Statement {
	g.original.fingerprint = parsed.Fingerprint()
	if s, ok := parsed.(*Select); ok {
		return &Select{Source: g.original, Stmt: s.Stmt}
	}
	insert := *parsed.(*Insert)
	insert.Source = g.original
	return &insert
}

// generalizer builds a Generic. Its methods take the indexes of tokens.
type generalizer struct {
	piece
	generic  strings.Builder
	copied   int32 // how many bytes of the query have been copied to b.generic
	literals []Literal
}

func (p piece) isOneOf(i int, words ...string) bool {
	return i < len(p.tokens) && slices.ContainsFunc(words, func(word string) bool { return p.isWord(p.tokens[i], word) })
}

func (b *generalizer) isOperator(i int, operators ...string) bool {
	return i < len(b.tokens) && b.tokens[i].kind == tokenOperator && slices.Contains(operators, b.text(b.tokens[i]))
}

func (b *generalizer) needsLiterals() bool {
	for i := 1; i < len(b.tokens); i++ {
		if b.isOneOf(i, "or", "select", "union", "intersect", "except") {
			return true
		}
	}
	return false
}

// replaceValues replaces each literal that forms a whole value in a row of an INSERT.
func (b *generalizer) replaceValues() {
	endsValue := func(i int) bool { return b.at(i, ',') || b.at(i, ')') }
	for row := b.find("values") + 1; b.at(row, '('); {
		end := b.closing(row)
		for i := row; i < end; i++ {
			if i == row || b.at(i, ',') {
				b.replace(i+1, endsValue)
			} else if b.at(i, '(') {
				i = b.closing(i)
			} else if b.at(i, '[') {
				return // the commas within square brackets do not separate values
			}
		}
		if !b.at(end+1, ',') {
			return
		}
		row = end + 2
	}
}

// replaceOperands replaces the literals that are operands of comparisons in the WHERE clause of a SELECT.
func (b *generalizer) replaceOperands() {
	endsWhere := func(i int) bool {
		return i == len(b.tokens) || b.isOneOf(i, "group", "having", "window", "order", "limit", "offset", "fetch", "for")
	}
	endsOperand := func(i int) bool { return endsWhere(i) || b.at(i, ')') || b.isOneOf(i, "and") }
	inBetween := false
	for i := b.find("where"); i > 0 && !endsWhere(i); i++ {
		afterName := b.tokens[i-1].kind == tokenWord || b.tokens[i-1].kind == tokenQuoted
		switch {
		case afterName && b.isOperator(i, "=", "<>", "!=", "<", "<=", ">", ">="):
		case afterName && b.isOneOf(i, "between"):
			inBetween = true
		case inBetween && b.isOneOf(i, "and"):
			inBetween = false
		default:
			continue
		}
		b.replace(i+1, endsOperand)
	}
}

// replace substitutes a parameter for the token at index i, if that token is a literal and the expression ends after
// it.
func (b *generalizer) replace(i int, ends func(i int) bool) {
	l, next, ok := b.maybeLiteral(i)
	if hasCast := l.IsString && b.isOperator(next, "::"); !ok || !(hasCast || ends(next)) {
		return
	}
	if b.literals == nil {
		b.generic.Grow(min(len(b.query), 128) + 16) // the rest of a long query is mostly literals
		b.literals = make([]Literal, 0, len(b.tokens)/4)
	}
	b.literals = append(b.literals, l)
	b.generic.WriteString(b.query[b.copied:b.tokens[i].start])
	b.generic.WriteString(" $")
	b.generic.WriteString(strconv.Itoa(len(b.literals)))
	b.copied = b.tokens[next-1].end
}

// maybeLiteral reads the literal at i. The result next is the index of the token after the literal.
func (b *generalizer) maybeLiteral(i int) (l Literal, next int, ok bool) {
	sign := ""
	if b.isOperator(i, "-") {
		sign, i = "-", i+1
	}
	if i >= len(b.tokens) {
		return l, 0, false
	}
	switch t := b.tokens[i]; {
	case t.kind == tokenNumber:
		l.Text, ok = sign+b.text(t), isDecimal(b.text(t))
	case t.kind == tokenString && sign == "":
		l.IsString = true
		l.Text, ok = maybePlainText(b.text(t))
	}
	return l, i + 1, ok
}
