package sql

import (
	"strconv"
	"strings"
	"sync"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/proto"
)

// Some drivers write parameters into the text, so each of their queries has a different text: … WHERE entry_id > 4711.
// Parsing takes a third of the time of such a query. But if two texts differ only in the digits of their integers, their
// trees differ only in the values of those integers, and even have the same locations. So the second tree is made by
// copying the first and replacing the integers.

const (
	maxShapeBytes  = 4 << 10
	maxShapeDigits = 9 // a longer integer may not fit int4, and would then be a different kind of node
)

// shapeOf returns the shape of a SELECT, which is its text with each digit of its integers replaced by 1. It also returns
// the tokens of those integers, which are nil for any other statement. With 0 as the replacement, the invalid text 1x2
// would have the same shape as the number 0x2.
func shapeOf(query string) (shape string, integers []token) {
	const verb = "select"
	text := strings.TrimSpace(query)
	if len(query) > maxShapeBytes || len(text) < len(verb) || !strings.EqualFold(text[:len(verb)], verb) {
		return "", nil
	}
	s, err := scan(query, maxTokens)
	if err != nil {
		return "", nil
	}
	ones := []byte(query)
	for _, t := range s.tokens {
		if t.kind == tokenNumber && t.end-t.start <= maxShapeDigits && strings.Trim(s.text(t), "0123456789") == "" {
			integers = append(integers, t)
			for i := t.start; i < t.end; i++ {
				ones[i] = '1'
			}
		}
	}
	return string(ones), integers
}

// template builds the statements for all queries of one shape. It is safe for concurrent use.
type template struct {
	integers []token

	mu     sync.Mutex                  // guards what follows
	model  Select                      // the first query's statement; findValuesLocked replaces its tree with a private copy
	values map[int32]*pg_query.Integer // the tree's integer nodes by offset in the query; nil until the second query
}

// maybeFill returns the statement for a query that has t's shape. ok is false if one of the integers does not appear
// in the tree as written. For example, the parser folds the sign into -1, and turns float(24) into a type name.
func (t *template) maybeFill(query string) (s *Select, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.values == nil {
		t.findValuesLocked()
	}
	for _, integer := range t.integers {
		value := t.values[integer.start]
		n, err := strconv.ParseInt(query[integer.start:integer.end], 10, 32)
		if value == nil || err != nil {
			return nil, false
		}
		value.Ival = int32(n)
	}
	s = &Select{Source: t.model.Source, Stmt: proto.CloneOf(t.model.Stmt)}
	s.query = query
	return s, true
}

func (t *template) findValuesLocked() {
	t.model.Stmt, t.values = proto.CloneOf(t.model.Stmt), make(map[int32]*pg_query.Integer)
	for c := range nodesOf[*pg_query.A_Const](t.model.Stmt) {
		if c.Location < 0 {
			continue // the parser has added this integer, so it is not in the text
		}
		at, value := int32(t.model.base)+c.Location, c.GetIval()
		if _, twice := t.values[at]; twice {
			value = nil
		}
		t.values[at] = value
	}
}
