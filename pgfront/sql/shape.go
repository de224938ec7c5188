package sql

import (
	"strconv"
	"strings"
	"sync"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/proto"
)

// Some drivers write parameters into the text, so each of their queries is a new one: … WHERE entry_id > 4711.
// Parsing takes a third of the time of such a query. But if two texts differ only in the digits of integers,
// then so do their trees, and all locations are the same. So the second tree is copied from the first.

const (
	maxShapeBytes  = 4 << 10
	maxShapeDigits = 9 // a longer integer may be no int4, and has another node then
)

// shapeOf returns a SELECT with a 1 for each digit of its integers, and these integers. It returns none for
// other statements. A 0 would not do: it would give 1x2, which is an error, the shape of the number 0x2.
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

// template makes the statements of the queries that have one shape. It is safe for use by many goroutines.
type template struct {
	integers []token

	mu     sync.Mutex                  // guards what follows
	model  Select                      // of the first query; it has a tree of its own once values is set
	values map[int32]*pg_query.Integer // of that tree, by their place in the query; nil until the second query
}

// maybeFill returns the statement of a query that has t's shape. ok is false if an integer is not in the tree as it
// was written: the parser computes -1, and chooses a type for float(24).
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
			continue // the parser has added it
		}
		at, value := int32(t.model.base)+c.Location, c.GetIval()
		if _, twice := t.values[at]; twice {
			value = nil
		}
		t.values[at] = value
	}
}
