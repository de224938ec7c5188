package query

import (
	"context"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
)

// functionNode runs the functions of one FROM item. With ROWS FROM, the n-th output row combines the n-th rows of all
// functions.
type functionNode struct {
	calls      []*setCall
	width      int // the columns of all calls, plus the ordinality
	ordinality bool
	// acts says that a call may have a side effect. The calls are then deferred until their first row is needed.
	acts bool
	// shared says that a node with side effects may be opened again with the same arguments. As in PostgreSQL, it then
	// returns the same rows without calling the functions again.
	shared bool
}

func (n *functionNode) children() []planNode { return nil }

func (n *functionNode) estimate(*explainer) Estimate {
	e := Estimate{Rows: 1, Width: valueWidth * len(n.calls)}
	for _, c := range n.calls {
		if c.scalar == nil {
			e.Rows = callRows
		}
	}
	e.Total = e.Rows * rowCost
	return e
}

func (n *functionNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "Function Scan"} }

func (n *functionNode) open(r *run, outer *frame) (Rows, error) {
	if n.acts {
		return n.openLazily(r, outer)
	}
	f := &frame{outer: outer, run: r}
	sets, err := tryMapped(n.calls, func(c *setCall) (builtins.SetRows, error) { return c.rows(f) })
	if err != nil {
		return nil, err
	}
	return &functionRows{base: base{row: make([]Value, n.width)}, node: n, run: r, sets: sets}, nil
}

func (n *functionNode) openLazily(r *run, outer *frame) (Rows, error) {
	eager := &functionNode{calls: n.calls, width: n.width, ordinality: n.ordinality}
	lazy := &appendRows{inputs: []planNode{eager}, run: r, outer: outer} // appendRows opens its input only in Next
	if !n.shared {
		return lazy, nil
	}
	shared, err := share(r, n, func() (*sharedRows, error) {
		return &sharedRows{in: lazy, kept: r.buffer("function in FROM", n, nil)}, nil
	})
	return &cteRows{of: shared}, err
}

type functionRows struct {
	base
	node *functionNode
	run  *run
	sets []builtins.SetRows
	n    int64
}

func (it *functionRows) Next(context.Context) bool {
	if err := it.run.Tick(); err != nil {
		return it.fail(err)
	}
	any, at := false, 0
	for i, set := range it.sets {
		row, ok, err := set()
		if err != nil {
			return it.fail(err)
		}
		part := it.row[at : at+len(it.node.calls[i].shape)]
		clear(part)
		if ok {
			any = true
			copy(part, row)
		} else {
			it.sets[i] = builtins.NoRows
		}
		at += len(part)
	}
	it.n++
	if it.node.ordinality {
		it.row[at] = datum.Int(it.n)
	}
	return any
}

func (it *functionRows) Close() error { return nil }
