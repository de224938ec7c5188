package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// Analysis computes the select list before ORDER BY, DISTINCT ON and LIMIT choose among the rows. A correlated subquery in
// that list would run for every row, although few may be kept. This file moves those steps below the subquery:
//
//	limit <- sort <- project(name, subquery) <- input
//	project(name, subquery) <- limit <- sort <- project(the input's columns, name) <- input
//
// The steps move one at a time, the lowest first. A subquery reads the enclosing row by the positions of its columns, so
// the lower projection leaves the input's columns in their places, and appends the keys.
//
// A sort keeps its rows in memory or in files, so the move must not make those rows larger than the subqueries require.
// The lower projection therefore also computes expressions such as length(body), and replaces the columns that are no
// longer needed by nulls.

// chooser is a step that returns some rows of its input unchanged, and looks only at a few of their columns.
type chooser struct {
	keys   []expr    // the columns that it looks at
	counts []expr    // LIMIT and OFFSET; either may be nil
	needed columnSet // the columns of its input that it or the steps above it read
	// The function over returns a copy of the step with another input, given the columns that hold the keys in that
	// input.
	over func(input planNode, keys []expr) planNode
}

// maybeChooser returns the chooser for a step that reads rows and then drops some of them. A limit does that only with
// OFFSET or WITH TIES.
//
// A sort may return placeholders for the rows of the offset (see paddedRows), and no projection may see those. Moving
// such a sort is still safe, because the limit above it has the same counts and needs no key. The limit can therefore
// pass every step that the sort has passed, and ends up directly above the sort again.
func maybeChooser(p planNode) (c chooser, ok bool) {
	switch n := p.(type) {
	case *sortNode:
		c.keys, c.counts, ok = append(keyExprs(n.keys), n.on...), n.limit, n.limit != nil || n.on != nil
		c.over = func(input planNode, keys []expr) planNode {
			out := *n
			out.input, out.keys, out.on = input, slices.Clone(n.keys), slices.Clone(n.on)
			assign(append(placesOf(nil, out.keys), placesOf(out.on, nil)...), keys)
			return &out
		}
	case *distinctNode:
		c.keys, ok = n.on, n.on != nil
		c.over = func(input planNode, keys []expr) planNode {
			out := *n
			out.input, out.on = input, keys
			return &out
		}
	case *limitNode:
		c.keys, c.counts, ok = keyExprs(n.ties), []expr{n.limit, n.offset}, n.offset != nil || n.ties != nil
		c.over = func(input planNode, keys []expr) planNode {
			out := *n
			out.input, out.ties = input, slices.Clone(n.ties)
			assign(placesOf(nil, out.ties), keys)
			return &out
		}
	}
	return c, ok && onlyColumns(c.keys)
}

func assign(places []*expr, exprs []expr) {
	for i, place := range places {
		*place = exprs[i]
	}
}

// postponeSubqueries moves a finished step that drops rows below the subqueries of the select list, so that those run
// only for the remaining rows.
func (s *simplifier) postponeSubqueries(p planNode) planNode {
	if !s.simplifies || !s.mayReadAhead {
		return p
	}
	if c, ok := maybeChooser(p); ok {
		if moved := c.into(p.children()[0]); moved != nil {
			return moved
		}
	}
	return p
}

// The method into returns p with the chooser moved below a projection that has a subquery to postpone. It takes the
// lowest such projection that the chooser can reach, and returns nil if there is none.
func (c chooser) into(p planNode) planNode {
	if below, ok := c.past(p); ok {
		if input := below.into(p.children()[0]); input != nil {
			return p.(step).with([]planNode{input})
		}
	}
	if n, ok := p.(*projectNode); ok {
		return c.split(n)
	}
	return nil
}

// The method past rewrites the chooser in terms of the input of p. ok is true only if p returns one row for each input
// row, and computes none of the keys. A chooser that keeps rows does not pass a projection that may shrink them.
func (c chooser) past(p planNode) (_ chooser, ok bool) {
	switch n := p.(type) {
	case *dropColumnsNode:
		return c, true
	case *frameNode:
		return c, !slices.ContainsFunc(c.counts, func(e expr) bool { return e != nil && !isFixedInRun(e) })
	case *projectNode:
		c.keys = mapped(c.keys, func(key expr) expr { return n.exprs[key.(*column).index] })
		c.needed = n.needs(c.needed)
		return c, onlyColumns(c.keys) && (len(c.keys) == 0 || !slices.ContainsFunc(n.exprs, mayShrink))
	}
	return c, false
}

// mayShrink reports whether e computes a value from a column whose values may be large.
func mayShrink(e expr) bool {
	mayBeLarge := func(e expr) bool { c, ok := e.(*column); return ok && datum.TypeSize(c.t) < 0 }
	return !mayBeLarge(e) && contains(e, mayBeLarge)
}

// split divides a projection in two: the columns with a correlated subquery are computed after the chooser, and the
// others before it. It returns nil unless there is such a column that is not a key.
func (c chooser) split(n *projectNode) planNode {
	isKey := columnSet{}.with(c.keys...)
	late, postpones := make([]expr, len(n.exprs)), false // late is nil for the columns that are computed early
	for i, e := range n.exprs {
		_, isColumn := e.(*column)
		switch {
		case isKey.has(i):
		case !c.needed.has(i):
			late[i] = newConstant(datum.Null, e.typ())
		case correlates(e):
			late[i], postpones = e, true
		case isColumn || isFixed(e) || len(c.keys) == 0:
			late[i] = e
		}
	}
	if !postpones {
		return nil
	}
	if len(c.keys) == 0 {
		return &projectNode{input: c.over(n.input, nil), exprs: late}
	}
	var early []expr
	for i, isRead := range (columnSet{}).with(late...) {
		if isRead {
			early = append(early, &column{index: i, t: datum.UnknownOID, typmod: -1})
		} else {
			early = append(early, newConstant(datum.Null, datum.UnknownOID))
		}
	}
	for _, e := range c.keys {
		key := *e.(*column)
		if at := key.index; late[at] == nil {
			key.index, early = len(early), append(early, n.exprs[at])
			late[at] = &key
		}
	}
	for i, e := range n.exprs {
		if late[i] == nil {
			late[i], early = &column{index: len(early), t: e.typ(), typmod: -1}, append(early, e)
		}
	}
	keys := mapped(c.keys, func(key expr) expr { return late[key.(*column).index] })
	return &projectNode{input: c.over(&projectNode{input: n.input, exprs: early}, keys), exprs: late}
}
