package query

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/tempfile"
)

type joinKind uint8

const (
	innerJoin joinKind = iota
	leftJoin
	rightJoin
	fullJoin
)

// joinNode joins two inputs. If there are equalities between them, it builds a hash table of one input. Otherwise any
// row may match any other. A lateral right input is opened again for each left row. See join.go for the execution.
type joinNode struct {
	kind        joinKind
	left, right planNode
	leftWidth   int
	rightWidth  int
	lateral     bool
	// lateralReads are the columns of the left side that a lateral right side reads.
	lateralReads []expr
	// leftColumns and rightColumns are the columns that the join or a step above it reads. The join keeps no other
	// columns.
	leftColumns, rightColumns columnSet
	ordered                   bool // a joinChain has already chosen the order of this join
	inferred                  bool // the join has keys that the statement has not written for it
	narrows                   bool // a short side may narrow the scans of the other side
	gate                      joinGate
	// leftFollows and rightFollows say which sides read a tail.
	leftFollows, rightFollows bool
	// tails is set for a lateral right side that has no end.
	tails tailUse
	// steady is nil unless the join is the step of a recursion: see join_steady.go.
	steady *steadyScan

	conds []expr // over the joined row
	// The conditions in conds are split into two lists: keys has the equalities between the sides, and rest has all
	// other conditions.
	keys []joinKey
	rest []expr
	// spilled counts what the join writes to files, for EXPLAIN ANALYZE. It may be nil.
	spilled *tempfile.Spilled
}

// joinKey is an equality between the two sides. Its right operand reads the right side's own row, and not the joined
// row.
type joinKey struct {
	left, right expr
}

func (n *joinNode) children() []planNode { return []planNode{n.left, n.right} }

// input returns the plan of a side.
func (n *joinNode) input(side int) planNode {
	if side == leftSide {
		return n.left
	}
	return n.right
}

// preserves reports whether the join returns the rows of a side that have no match.
func (n *joinNode) preserves(side int) bool {
	return n.kind == fullJoin || (side == leftSide && n.kind == leftJoin) || (side == rightSide && n.kind == rightJoin)
}

// estimate assumes that an equality joins a unique key with a foreign key.
func (n *joinNode) estimate(x *explainer) Estimate {
	left, right := n.left.estimate(x), n.right.estimate(x)
	e := Estimate{Startup: left.Startup + right.Total, Total: left.Total + right.Total, Width: left.Width + right.Width}
	e.Rows = left.Rows * right.Rows
	if len(n.keys) > 0 {
		e.Rows = max(left.Rows, right.Rows)
		e.Total += operatorCost * (left.Rows + right.Rows)
	} else {
		e.Total += operatorCost * e.Rows
	}
	e.Total += rowCost * e.Rows
	for _, cond := range n.rest {
		e = e.filtered(cond)
	}
	return e
}

func (n *joinNode) explain(x *explainer) *ExplainNode {
	kind := map[joinKind]string{leftJoin: " Left", rightJoin: " Right", fullJoin: " Full"}[n.kind]
	out := &ExplainNode{Type: "Nested Loop" + kind}
	if len(n.keys) > 0 {
		out.Type = "Hash" + kind + " Join"
	} else if kind != "" {
		out.Type += " Join"
	}
	x.files(out, &n.spilled)
	out.detail("Hash Cond", x.equalities(n.keys))
	out.detail("Join Filter", x.all(n.rest))
	x.input(out, &n.left)
	x.input(out, &n.right)
	x.subqueries(out, n.rest...)
	return out
}

// setConds sets the join's conditions, and finds the keys among them.
func (n *joinNode) setConds(conds []expr) {
	n.conds, n.keys, n.rest = conds, nil, nil
	for _, c := range conds {
		if k, ok := n.keyOf(c); ok && !n.lateral {
			n.keys = append(n.keys, k)
		} else {
			n.rest = append(n.rest, c)
		}
	}
}

func (n *joinNode) keyOf(e expr) (joinKey, bool) {
	c, ok := e.(*call2)
	if !ok || !c.hashes() || mayHaveEffects(e) {
		return joinKey{}, false
	}
	switch {
	case n.onLeft(c.left) && n.onRight(c.right):
		return joinKey{c.left, rebase(c.right, -n.leftWidth)}, true
	case n.onRight(c.left) && n.onLeft(c.right):
		return joinKey{c.right, rebase(c.left, -n.leftWidth)}, true
	}
	return joinKey{}, false
}

func (n *joinNode) onLeft(e expr) bool {
	_, high, ok := columnRange(e)
	return ok && high < n.leftWidth
}

func (n *joinNode) onRight(e expr) bool {
	low, _, ok := columnRange(e)
	return ok && low >= n.leftWidth
}

// hashes reports whether c is an equality that a hash table can evaluate.
func (c *call2) hashes() bool {
	return c.op != nil && c.name == "=" && datum.HashCompatible(c.left.typ(), c.right.typ())
}

// pushIntoJoin pushes conditions to the sides where an outer join allows it.
func (a *analyzer) pushIntoJoin(n *joinNode, conds []expr) planNode {
	var left, right, both, above []expr
	for _, c := range conds {
		switch {
		case n.onLeft(c) && (n.kind == innerJoin || n.kind == leftJoin):
			left = append(left, c)
		case n.onRight(c) && !n.lateral && (n.kind == innerJoin || n.kind == rightJoin):
			right = append(right, rebase(c, -n.leftWidth))
		case n.kind == innerJoin:
			both = append(both, c)
		default:
			above = append(above, c)
		}
	}
	// A bound that is checked above the join can be pushed into its side as well. A row that loses its match through
	// the bound is padded with nulls, and those nulls fail the check above the join.
	more := a.impliedByWhere(n, conds)
	for _, c := range above {
		if _, ok := boundedColumn(c); ok {
			more = append(more, &implication{c})
		}
	}
	for _, c := range more {
		switch {
		case n.onLeft(c):
			left = append(left, c)
		case !n.lateral:
			right = append(right, rebase(c, -n.leftWidth))
		}
	}
	out := *n
	out.left, out.right = a.push(n.left, left), a.push(n.right, right)
	out.setConds(append(append([]expr(nil), n.conds...), both...))
	return filtered(&out, above)
}
