package sql

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// The SQL parser is C code in our process, so a stack overflow in it would crash the node. The parser recurses once
// for each level of the tree, so these limits bound the tree's depth before the parser is called.
//
// Measured on pg_query 5.1, a level costs at most 345 bytes of C stack in a chain (1+1+…, a::t::t…, JOIN … JOIN), and
// 1.2 kB in a subselect. With these limits no text needs more than 2.5 MiB, and a thread has at least 4 MiB: see
// CheckStack.
const (
	// MaxQuery is the longest query, in bytes.
	MaxQuery = 16 << 20
	// maxTokens bounds the memory of a tree: a token costs about 125 bytes
	// while it is parsed, and 90 afterwards.
	maxTokens = 1_000_000
	// maxWeight bounds the depth of a tree, by limiting how many tokens can lie on one branch of it: see weigh.
	maxWeight = 10_000
	// maxNesting bounds nested brackets.
	maxNesting = 500
	// maxEffort limits how many bytes PostgreSQL's scanner may have to reread, beyond twice the length of the text.
	maxEffort = 4 << 20
	// maxParam is the highest $n that a Bind message has room for.
	maxParam = 65535
)

// checkText refuses a text that must not even be scanned.
func checkText(query string) *pgerror.Error {
	if len(query) > MaxQuery {
		return ErrTooLong(len(query))
	}
	if strings.IndexByte(query, 0) < 0 && utf8.ValidString(query) { // many times faster than the loop
		return nil
	}
	for i, r := range query {
		if r == 0 || r == utf8.RuneError && badEncoding(query[i:]) {
			return errBadEncoding(query[i:])
		}
	}
	return nil
}

// ErrTooLong returns the error for a query that is longer than MaxQuery.
func ErrTooLong(bytes int) *pgerror.Error {
	return &pgerror.Error{
		Code:    pgerrcode.ProgramLimitExceeded,
		Message: fmt.Sprintf("query of %d bytes is too long", bytes),
		Detail:  fmt.Sprintf("A query may have %d bytes.", MaxQuery),
		Hint:    "Use parameters or COPY for bulk data.",
	}
}

// badEncoding reports whether s starts with an invalid byte, as opposed to a real U+FFFD character.
func badEncoding(s string) bool {
	_, size := utf8.DecodeRuneInString(s)
	return size == 1
}

// errBadEncoding returns the error for invalid UTF-8 at the start of s. It lists the offending bytes.
func errBadEncoding(s string) *pgerror.Error {
	size := 1
	switch c := s[0]; {
	case c >= 0xf8: // not a valid first byte
	case c >= 0xf0:
		size = 4
	case c >= 0xe0:
		size = 3
	case c >= 0xc0:
		size = 2
	}
	message := `invalid byte sequence for encoding "UTF8":`
	for _, c := range []byte(s[:min(size, len(s))]) {
		message += fmt.Sprintf(" 0x%02x", c)
	}
	return &pgerror.Error{Code: pgerrcode.CharacterNotInRepertoire, Message: message}
}

func errTooManyTokens(query string, t token, limit int) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.StatementTooComplex,
		Message:  "statement too complex",
		Detail:   fmt.Sprintf("A query may have %d tokens.", limit),
		Hint:     "Use several statements, parameters or COPY for bulk data.",
		Position: position(query, int(t.start)),
	}
}

// level is an open bracket, or the statement itself, while tokens are weighed.
type level struct {
	below   int // the weight of the levels that enclose this one
	chain   int // the weight of the earlier arms of a UNION, INTERSECT or EXCEPT
	longest int // weight of the arm's heaviest element so far
	run     int // weight of the current element
}

func (l *level) weight() int { return l.chain + max(l.longest, l.run) }

// weigh refuses a statement whose tree could be too deep. It computes a weight that is an upper bound on the depth.
//
// The weight of a list element is the number of its tokens, where a nested list counts only as much as its heaviest
// element. That works because lists are flat in the tree. So a VALUES or IN list of any length weighs as much as one
// row. The arms of a UNION do nest, however, so their weights add up despite the commas in their target lists.
func (s *scanned) weigh(tokens []token) *pgerror.Error {
	levels := make([]level, 1, 16)
	prefix := false
	for _, t := range tokens {
		top := &levels[len(levels)-1]
		switch {
		case s.is(t, '('), s.is(t, '['):
			if len(levels) > maxNesting {
				return s.errTooDeep(t)
			}
			levels = append(levels, level{below: top.below + top.weight()})
			top = &levels[len(levels)-1]
		case len(levels) > 1 && (s.is(t, ')') || s.is(t, ']')):
			weight := top.weight()
			levels = levels[:len(levels)-1]
			top = &levels[len(levels)-1]
			top.run += weight
		case s.is(t, ','):
			top.longest, top.run = max(top.longest, top.run), 0
		case s.isSetOperation(t):
			top.chain, top.longest, top.run = top.weight(), 0, 0
		}
		top.run += s.levelsOf(t, prefix)
		prefix = t.kind == tokenOperator || s.isWord(t, "not")
		if top.below+top.weight() > maxWeight {
			return s.errTooHeavy(t)
		}
	}
	return nil
}

func (s *scanned) isSetOperation(t token) bool {
	return s.isWord(t, "union") || s.isWord(t, "intersect") || s.isWord(t, "except")
}

// levelsOf returns the weight of a token. Most levels of a tree take at least two tokens, each of weight 1. A token
// that can form a level by itself, such as NOT, weighs 2.
func (s *scanned) levelsOf(t token, afterPrefix bool) int {
	switch {
	case t.kind == tokenOperator && afterPrefix,
		s.isWord(t, "not"), s.isWord(t, "isnull"), s.isWord(t, "notnull"):
		return 2
	}
	return 1
}

func (s *scanned) errTooTangled(t token) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.StatementTooComplex,
		Message:  "statement too complex",
		Detail:   "It has too many operators or starts of comments without a space between them.",
		Position: s.position(t),
	}
}

func (s *scanned) errTooDeep(t token) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.StatementTooComplex,
		Message:  "statement too complex",
		Detail:   fmt.Sprintf("Brackets may be nested %d deep.", maxNesting),
		Hint:     "Break the expression into several.",
		Position: s.position(t),
	}
}

func (s *scanned) errTooHeavy(t token) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.StatementTooComplex,
		Message:  "statement too complex",
		Detail:   fmt.Sprintf("A statement may have %d tokens outside of lists.", maxWeight),
		Hint:     "Use IN or = ANY ($1) for long chains of OR, and several statements for the rest.",
		Position: s.position(t),
	}
}
