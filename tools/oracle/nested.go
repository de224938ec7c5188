package main

import (
	"fmt"
	"slices"
	"strings"
)

// nesting generates queries of many shapes over few types. The queries have subqueries, joins and WITH queries at every
// place and depth, and any expression may read any enclosing row. Every relation has the columns entry_id, appended_at,
// k and x, so all forms can be combined.
//
// A nesting value is the scope at one place in the query. It is passed by value, and its slices are never changed.
type nesting struct {
	*generator
	*fixture
	named     *int     // how many aliases the query has
	depth     int      // how many more levels of subqueries are allowed
	relations []string // streams and WITH queries
	own       []string // the aliases of the nearest FROM
	outer     []string // the aliases of the enclosing queries
}

// fill turns a form, which is a template of SQL, into a node. It replaces each word in braces with a random part.
func (s nesting) fill(form string, simpler ...string) *node {
	n := &node{simpler: simpler, open: true}
	for {
		before, rest, found := strings.Cut(form, "{")
		n.parts = append(n.parts, before)
		if !found {
			return n
		}
		var word string
		word, form, _ = strings.Cut(rest, "}")
		n.parts = append(n.parts, s.part(word))
	}
}

func (s nesting) part(word string) *node {
	switch word {
	case "n":
		return text(fmt.Sprint(s.rng.IntN(14)))
	case "moment":
		return text("'" + pick(s.generator, s.moments) + "'::timestamptz")
	case "stream":
		return text(pick(s.generator, s.relations))
	case "own":
		return text(pick(s.generator, s.own))
	case "any":
		return text(pick(s.generator, slices.Concat(s.own, s.outer)))
	case "outer":
		return s.outerValue()
	case "number":
		return s.fill(s.formOf("plain number", "subquery number"), "1")
	case "condition":
		return s.fill(s.formOf("plain condition", "subquery condition"), "true", "false")
	case "drawn":
		if s.depth == 0 || s.chance(30) {
			return s.part("single draw")
		}
		return s.below().fill(s.oneOf("form with draws"))
	case "where":
		return s.fill(s.oneOf("filter"), "")
	case "rows", "column", "value", "existence":
		return s.below().query(word)
	}
	return s.fill(s.oneOf(word))
}

func (s nesting) oneOf(word string) string {
	if forms[word] == nil {
		return pick(s.generator, strings.Split(word, "|"))
	}
	return pick(s.generator, forms[word])
}

func (s nesting) formOf(plain, withSubquery string) string {
	if s.depth > 0 && s.chance(20) {
		return s.oneOf(withSubquery)
	}
	return s.oneOf(plain)
}

// outerValue is a number that is the same for all rows of the nearest FROM.
func (s nesting) outerValue() *node {
	if len(s.outer) == 0 || s.chance(20) {
		return s.fill(s.oneOf("constant"), "1")
	}
	return s.fill(pick(s.generator, s.outer)+".{entry_id|k|x}", "1")
}

// below is the scope of a subquery.
func (s nesting) below() nesting {
	s.depth, s.outer, s.own = s.depth-1, slices.Concat(s.outer, s.own), nil
	return s
}

func (s nesting) newName(prefix string) string {
	*s.named++
	return fmt.Sprint(prefix, *s.named)
}

// query returns a query from one of the forms listed under the given word. In those forms, FROM stands for a generated
// FROM clause, whose relations the other parts read.
func (s nesting) query(word string) *node {
	n := &node{open: true, simpler: []string{simplest[word] + " from " + s.relations[0]}}
	if s.depth > 0 && s.chance(35) {
		var with *node
		with, s = s.with()
		n.parts = append(n.parts, with)
	}
	if word == "rows" && s.depth > 0 && s.chance(12) {
		n.parts = append(n.parts, s.fill("({rows}) {union|union all|intersect|except|except all} ({rows})"))
		return n
	}
	from, s := s.from()
	list, rest, _ := strings.Cut(strings.ReplaceAll(s.oneOf(word), "@", pick(s.generator, s.own)), " FROM")
	n.parts = append(n.parts, s.fill(list), " from ", from, s.fill(rest))
	return n
}

// nesting.with generates WITH queries, each of which is likely to read the previous one. It also returns the scope
// that follows them.
func (s nesting) with() (*node, nesting) {
	n := text("with recursive ")
	for i := range 1 + s.rng.IntN(3) {
		name, form := s.newName("w"), " as {|||materialized |not materialized }({rows}) "
		if s.chance(12) {
			form = " as (({rows}) union " + strings.ReplaceAll(s.oneOf("step"), "@", name) + ") "
		}
		if i > 0 {
			n.parts = append(n.parts, ", ")
		}
		n.parts = append(n.parts, name+columnNames, s.fill(form))
		s.relations = slices.Concat(s.relations, slices.Repeat([]string{name}, min(len(s.relations), 12)))
	}
	return n, s
}

const columnNames = "(entry_id, appended_at, k, x)"

// nesting.from generates the items of FROM, and returns the scope for the query's other clauses.
func (s nesting) from() (*node, nesting) {
	n, s := s.item(false)
	joined := 0 // the index of the first item that ON may read
	for len(s.own) < 2+s.depth && s.chance(20+8*s.depth) {
		kind := s.oneOf(", |, | join | join | left join | left join | right join | full join ")
		var item *node
		item, s = s.item(!strings.Contains(kind, "right") && !strings.Contains(kind, "full"))
		n = &node{parts: []any{n, kind, item}}
		last := len(s.own) - 1
		if kind == ", " {
			joined = last
			continue
		}
		on, form := s, s.oneOf("on")
		on.own = s.own[joined:]
		if kind == " full join " {
			form = forms["on"][0] // PostgreSQL needs an equality
		}
		sides := strings.NewReplacer("LEFT", pick(s.generator, s.own[joined:last]), "RIGHT", s.own[last])
		n.parts = append(n.parts, " on ", on.fill(sides.Replace(form)))
	}
	return n, s
}

func (s nesting) item(mayBeLateral bool) (*node, nesting) {
	alias, apart := s.newName("r"), s
	apart.own = nil
	var n *node
	switch {
	case s.depth <= 0 || s.chance(60):
		n = s.fill("{stream} " + alias)
	case mayBeLateral && s.chance(50):
		n = s.fill("lateral ({rows}) " + alias + columnNames)
	default:
		n = apart.fill("({rows}) " + alias + columnNames)
	}
	s.own = append(slices.Clip(s.own), alias)
	return n, s
}
