package query

import (
	"cmp"

	"github.com/walle-log/walle/query/relation"
)

// planNode is a node of a plan, which is a tree of operators as in the Volcano model. open starts the node, and
// returns an iterator over its rows. For example, a filterNode opens its input, and returns an iterator that skips the
// rows which fail its condition.
//
// The node holds no state of an execution, because a correlated subquery or a cached plan opens it many times, even
// while the rows of an earlier open are still being read. outer is the frame of the enclosing query's row, and is nil
// at the top.
type planNode interface {
	open(r *run, outer *frame) (Rows, error)
	// children returns the node's inputs, for walking the plan.
	children() []planNode
	// estimate tells what the node is expected to cost and to return.
	estimate(x *explainer) Estimate
	// explain describes the node and its inputs. A node that is shown as a part of its input adds to the
	// input's description.
	explain(x *explainer) *ExplainNode
}

// step is a plan node that the simplifier can pass through in a generic way, because the node needs the same columns
// and hints from all its inputs. The simplifier has special rules for scans, joins, lookups and WITH queries. It
// leaves any other node unchanged, along with everything below it.
type step interface {
	planNode
	// The method with returns a copy of the step that has other inputs.
	with(inputs []planNode) planNode
	// needs returns the input columns that the step needs to produce the given output columns.
	needs(columnSet) columnSet
	// pass rewrites a hint on the step's output as a hint on its inputs. ok is false if the hint must not pass.
	pass(hint) (_ hint, ok bool)
}

// rowStep is a step with a single input that turns each input row into at most one output row, as soon as the input
// row arrives.
type rowStep interface {
	step
	// evaluates returns the expressions that the step evaluates for each row.
	evaluates() []expr
}

// unfiltered returns the plan below the steps that only drop rows.
func unfiltered(p planNode) planNode {
	switch p.(type) {
	case *frameNode, *filterNode, *oneTimeFilterNode:
		return unfiltered(p.children()[0])
	}
	return p
}

// eachRow opens a plan, and calls visit for each row until visit returns false or fails.
func eachRow(p planNode, r *run, outer *frame, visit func(row []Value) (more bool, err error)) (err error) {
	rows, err := p.open(r, outer)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, rows.Close()) }()
	for rows.Next(r.Ctx) {
		if more, err := visit(rows.Row()); err != nil || !more {
			return err
		}
	}
	return rows.Err()
}

// hasRow opens a plan, and reports whether it has a row.
func hasRow(p planNode, r *run, outer *frame) (found bool, err error) {
	rows, err := p.open(r, outer)
	if err != nil {
		return false, err
	}
	defer func() { err = cmp.Or(err, rows.Close()) }()
	if rows.Next(r.Ctx) {
		return true, nil
	}
	return false, rows.Err()
}

// base holds the current row and the error. Most iterators embed it.
type base struct {
	row []Value
	err error
}

func (b *base) Row() []Value { return b.row }
func (b *base) Err() error   { return b.err }

// resume clears ErrPaused, so that the iterator can continue.
func (b *base) resume() {
	if b.err == relation.ErrPaused {
		b.err = nil
	}
}

func (b *base) fail(err error) bool {
	b.err = err
	return false
}

// frameNode adds an empty frame around its input. An item of FROM is analyzed inside an extra scope, which holds the
// items to its left. The item's references to enclosing queries count that scope as a level, so it needs a frame even
// if the item is not lateral.
type frameNode struct{ input planNode }

func (n *frameNode) open(r *run, outer *frame) (Rows, error) {
	return n.input.open(r, &frame{outer: outer, run: r})
}
func (n *frameNode) children() []planNode              { return []planNode{n.input} }
func (n frameNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *frameNode) evaluates() []expr                 { return nil }
func (n *frameNode) needs(columns columnSet) columnSet { return columns }

func (n *frameNode) pass(h hint) (hint, bool) {
	h.cond = deepen(h.cond, 1)
	return h, true
}

func (n *frameNode) estimate(x *explainer) Estimate    { return x.estimateInputs(n) }
func (n *frameNode) explain(x *explainer) *ExplainNode { return x.describe(n.input) }
