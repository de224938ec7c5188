package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// filterNode keeps the rows for which cond is true.
type filterNode struct {
	input      planNode
	cond       expr
	returned   bool // see relation.ScanSpec
	readsAhead bool // see subquery_batch.go
}

func (n *filterNode) children() []planNode              { return []planNode{n.input} }
func (n filterNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *filterNode) evaluates() []expr                 { return []expr{n.cond} }
func (n *filterNode) needs(columns columnSet) columnSet { return columns.with(n.cond) }
func (n *filterNode) pass(h hint) (hint, bool)          { return h, !isVolatile(n.cond) }

func (n *filterNode) estimate(x *explainer) Estimate { return n.input.estimate(x).filtered(n.cond) }

func (n *filterNode) explain(x *explainer) *ExplainNode {
	out := x.describe(n.input)
	// A hint may already have added the same filter.
	if filter := (ExplainDetail{"Filter", x.text(n.cond)}); !slices.Contains(out.Details, filter) {
		out.Details = append(out.Details, filter)
	}
	x.subqueries(out, n.cond)
	return out
}

func (n *filterNode) open(r *run, outer *frame) (Rows, error) {
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	it := &filterRows{Rows: in, cond: n.cond, f: frame{outer: outer, run: r}}
	if n.readsAhead {
		it.f.ahead = &aheadRows{Rows: in, batches: map[*scanNode]*keyBatch{}}
		it.Rows = it.f.ahead
	}
	return it, nil
}

type filterRows struct {
	Rows
	cond expr
	f    frame
	err  error
}

func (it *filterRows) Next(ctx context.Context) bool {
	for it.Rows.Next(ctx) {
		it.f.row = it.Rows.Row()
		v, err := it.cond.eval(&it.f)
		if err == nil {
			err = it.f.run.Tick()
		}
		if err != nil {
			it.err = atEntry(err, it.Rows, it.f.row)
			return false
		}
		if v.IsTrue() {
			return true
		}
	}
	return false
}

func (it *filterRows) Row() []Value { return it.f.row }

func (it *filterRows) Err() error { return cmp.Or(it.err, it.Rows.Err()) }

// oneTimeFilterNode evaluates cond once, before any row. If cond is true, the node returns the rows of its input.
// Otherwise it does not open the input.
type oneTimeFilterNode struct {
	input planNode
	cond  expr
}

func (n *oneTimeFilterNode) children() []planNode              { return []planNode{n.input} }
func (n oneTimeFilterNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *oneTimeFilterNode) evaluates() []expr                 { return nil }
func (n *oneTimeFilterNode) needs(columns columnSet) columnSet { return columns }
func (n *oneTimeFilterNode) pass(h hint) (hint, bool)          { return h, true }

func (n *oneTimeFilterNode) estimate(x *explainer) Estimate { return n.input.estimate(x) }

func (n *oneTimeFilterNode) explain(x *explainer) *ExplainNode {
	out := x.describe(n.input)
	out.Details = append(out.Details, ExplainDetail{"One-Time Filter", x.text(n.cond)})
	x.subqueries(out, n.cond)
	return out
}

func (n *oneTimeFilterNode) open(r *run, outer *frame) (Rows, error) {
	v, err := n.cond.eval(&frame{outer: outer, run: r})
	switch {
	case err != nil:
		return nil, err
	case v.IsTrue():
		return n.input.open(r, outer)
	}
	return relation.RowsOf(), nil
}

// emptyNode returns no rows, and evaluates nothing. It replaces a plan whose condition is never true.
type emptyNode struct{ input planNode }

func (n *emptyNode) children() []planNode { return []planNode{n.input} }

func (n *emptyNode) estimate(x *explainer) Estimate  { return x.estimateInputs(n) }
func (n *emptyNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "emptyNode"} }

func (n *emptyNode) open(*run, *frame) (Rows, error) { return relation.RowsOf(), nil }

func filtered(p planNode, conds []expr) planNode {
	if len(conds) == 0 {
		return p
	}
	return &filterNode{input: p, cond: conjunction(conds)}
}
