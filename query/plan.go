package query

import (
	"cmp"

	"github.com/walle-log/walle/query/relation"
)

// planNode is a node of a plan. It holds no state of an execution: open may be called many
// times, also while rows of an earlier open are still read. outer is the frame of the
// enclosing query's row, nil at the top.
type planNode interface {
	open(r *run, outer *frame) (Rows, error)
	// children are the inputs, for walking.
	children() []planNode
	// estimate tells what the node is expected to cost and to return.
	estimate(x *explainer) Estimate
	// explain describes the node and its inputs. A node that is shown as a part of its input adds to the
	// input's description.
	explain(x *explainer) *ExplainNode
}

// step is a node that demands the same of all its inputs. The simplifier works its way through steps, and has rules of
// its own for scans, joins, lookups and WITH queries. It leaves any other node as it is, with all below it.
type step interface {
	planNode
	// with returns a copy that has other inputs.
	with(inputs []planNode) planNode
	// needs returns the columns that the inputs must have, so that the step has some columns of its own.
	needs(columnSet) columnSet
	// pass returns a hint on the step's rows as one on the rows of its inputs; ok is false if it must not go there.
	pass(hint) (_ hint, ok bool)
}

// rowStep is a step that makes at most one row of each row of its only input, as soon as that row comes.
type rowStep interface {
	step
	// evaluates returns the expressions that it evaluates for each row.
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

// eachRow opens a plan, and calls visit for its rows until that returns false or fails.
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

// base is what most iterators are made of: a row and an error.
type base struct {
	row []Value
	err error
}

func (b *base) Row() []Value { return b.row }
func (b *base) Err() error   { return b.err }

// resume lets rows go on that have paused.
func (b *base) resume() {
	if b.err == relation.ErrPaused {
		b.err = nil
	}
}

func (b *base) fail(err error) bool {
	b.err = err
	return false
}

// frameNode adds an empty frame around its input. An item of FROM is analyzed inside a scope for
// the items to its left, so it expects that frame.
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
