package query

import (
	"cmp"
	"context"
	"slices"
)

// appendNode is UNION ALL.
type appendNode struct {
	inputs []planNode
	tails  []tailUse // one for each input; nil if no input reads a tail
}

// newAppend makes one node of a chain of UNION ALL.
func newAppend(left, right planNode) planNode {
	inputs := func(p planNode) []planNode {
		if n, ok := p.(*appendNode); ok {
			return n.inputs
		}
		return []planNode{p}
	}
	return &appendNode{inputs: slices.Concat(inputs(left), inputs(right))}
}

// withDuplicates strips the step that removes duplicates from an inner UNION. The enclosing UNION removes them anyway.
func withDuplicates(p planNode) planNode {
	if d, ok := p.(*distinctNode); ok {
		if union, ok := d.input.(*appendNode); ok {
			return union
		}
	}
	return p
}

func (n *appendNode) children() []planNode              { return n.inputs }
func (n appendNode) with(in []planNode) planNode        { n.inputs = in; return &n }
func (n *appendNode) needs(columns columnSet) columnSet { return columns }
func (n *appendNode) pass(h hint) (hint, bool)          { return h, true }

func (n *appendNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *appendNode) explain(x *explainer) *ExplainNode {
	out := &ExplainNode{Type: "Append"}
	for i := range n.inputs {
		x.input(out, &n.inputs[i])
	}
	return out
}

func (n *appendNode) open(r *run, outer *frame) (Rows, error) {
	if n.tails != nil {
		return n.interleavedInputs(r, outer)
	}
	return &appendRows{inputs: n.inputs, run: r, outer: outer}, nil
}

type appendRows struct {
	base
	inputs []planNode
	run    *run
	outer  *frame
	in     Rows
}

func (it *appendRows) Next(ctx context.Context) bool {
	for it.err == nil {
		if it.in == nil {
			if len(it.inputs) == 0 {
				return false
			}
			it.in, it.err = it.inputs[0].open(it.run, it.outer)
			it.inputs = it.inputs[1:]
			continue
		}
		if it.in.Next(ctx) {
			it.row = it.in.Row()
			return true
		}
		it.err = cmp.Or(it.in.Err(), it.in.Close())
		it.in = nil
	}
	return false
}

func (it *appendRows) Close() error {
	if it.in == nil {
		return nil
	}
	return it.in.Close()
}
