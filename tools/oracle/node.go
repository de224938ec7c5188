package main

import (
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// A node is a part of a statement's syntax tree. It consists of text, with further nodes in between.
type node struct {
	parts []any     // string or *node
	t     datum.OID // the type of an expression; 0 if the node is not an expression
	label string    // the name under which the differences that it causes are reported
	query bool      // a whole SELECT
	open  bool      // it reads columns of an enclosing query
	// simpler lists texts that may replace the node when a statement is shrunk.
	simpler []string
}

func (n *node) String() string {
	var b strings.Builder
	n.write(&b)
	return b.String()
}

func (n *node) write(b *strings.Builder) {
	for _, p := range n.parts {
		switch p := p.(type) {
		case string:
			b.WriteString(p)
		case *node:
			p.write(b)
		}
	}
}

// children are the nodes directly below.
func (n *node) children() []*node {
	var list []*node
	for _, p := range n.parts {
		if c, ok := p.(*node); ok {
			list = append(list, c)
		}
	}
	return list
}

// walk visits n and all below it, parents first.
func (n *node) walk(visit func(*node)) {
	visit(n)
	for _, c := range n.children() {
		c.walk(visit)
	}
}

// replaced returns a copy of the tree with one node exchanged.
func (n *node) replaced(old, with *node) *node {
	if n == old {
		return with
	}
	out := *n
	out.parts = make([]any, len(n.parts))
	for i, p := range n.parts {
		if c, ok := p.(*node); ok {
			p = c.replaced(old, with)
		}
		out.parts[i] = p
	}
	return &out
}

// closed returns the tree with every column replaced by a literal of its type. The parameter behind is the index of the
// literal to use. Literal 0 is the simplest.
func (n *node) closed(behind int) *node {
	if n.label == "column" {
		list := literals[n.t]
		return expression(n.t, "literal", list[behind%len(list)])
	}
	out := *n
	out.open = false
	out.parts = make([]any, len(n.parts))
	for i, p := range n.parts {
		if c, ok := p.(*node); ok {
			p = c.closed(behind)
		}
		out.parts[i] = p
	}
	return &out
}

func text(s string) *node { return &node{parts: []any{s}} }

// expression makes the node of an expression.
func expression(t datum.OID, label string, parts ...any) *node {
	n := &node{parts: parts, t: t, label: label, simpler: simplerLiterals(t)}
	for _, c := range n.children() {
		n.open = n.open || c.open
	}
	return n
}

// clause makes a part of a query that may be left out.
func clause(parts ...any) *node { return &node{parts: parts, simpler: []string{""}} }

// selectOf makes a statement of one expression.
func selectOf(e *node) *node {
	return &node{parts: []any{"select ", e}, query: true, label: e.label}
}
