package query

import (
	"context"

	"github.com/walle-log/walle/pgfront/query/builtins"
	"github.com/walle-log/walle/pgfront/query/datum"
)

func (n *functionNode) add(c *setCall, scalar expr, width int) {
	n.calls, n.scalars, n.widths = append(n.calls, c), append(n.scalars, scalar), append(n.widths, width)
}

// functionNode is a set of functions in FROM, in step as ROWS FROM has them.
type functionNode struct {
	calls      []*setCall
	scalars    []expr // in the place of a call: a function that returns one row
	widths     []int
	ordinality bool
}

func (n *functionNode) children() []planNode { return nil }

func (n *functionNode) estimate(*explainer) Estimate {
	e := Estimate{Rows: 1, Width: valueWidth * len(n.calls)}
	for _, c := range n.calls {
		if c != nil {
			e.Rows = callRows
		}
	}
	e.Total = e.Rows * rowCost
	return e
}

func (n *functionNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "Function Scan"} }

func (n *functionNode) open(r *run, outer *frame) (Rows, error) {
	it := &functionRows{node: n}
	f := &frame{outer: outer, run: r}
	width := 0
	for i, c := range n.calls {
		rows, err := n.rowsOf(i, c, f)
		if err != nil {
			return nil, err
		}
		it.sets = append(it.sets, rows)
		width += n.widths[i]
	}
	if n.ordinality {
		width++
	}
	it.run, it.row = r, make([]Value, width)
	return it, nil
}

func (n *functionNode) rowsOf(i int, c *setCall, f *frame) (builtins.SetRows, error) {
	if c != nil {
		return c.rows(f)
	}
	v, err := n.scalars[i].eval(f)
	if err != nil {
		return nil, err
	}
	row := []Value{v}
	if v.Kind() == datum.KindRecord {
		row = v.Record().Fields
	}
	return builtins.RowsOnce(row), nil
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
		part := it.row[at : at+it.node.widths[i]]
		clear(part)
		if ok {
			any = true
			copy(part, row)
		} else {
			it.sets[i] = builtins.NoRows
		}
		at += it.node.widths[i]
	}
	it.n++
	if it.node.ordinality {
		it.row[at] = datum.Int(it.n)
	}
	return any
}

func (it *functionRows) Close() error { return nil }
