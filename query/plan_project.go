package query

import (
	"context"
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// projectNode computes a row of expressions.
type projectNode struct {
	input planNode
	exprs []expr
}

func (n *projectNode) children() []planNode       { return []planNode{n.input} }
func (n projectNode) with(in []planNode) planNode { n.input = in[0]; return &n }
func (n *projectNode) evaluates() []expr          { return n.exprs }

func (n *projectNode) needs(columns columnSet) columnSet {
	var reads []expr
	for i, e := range n.exprs {
		if columns.has(i) || callsVolatile(e) {
			reads = append(reads, e)
		}
	}
	return columnSet{}.with(reads...)
}

func (n *projectNode) pass(h hint) (hint, bool) {
	h, ok := h.over(n.exprs, 0)
	return h, ok && !slices.ContainsFunc(n.exprs, isVolatile)
}

func (n *projectNode) estimate(x *explainer) Estimate {
	e := n.input.estimate(x)
	e.Width = widthOfTypes(typesOf(n.exprs))
	return e
}

func (n *projectNode) explain(x *explainer) *ExplainNode {
	out := x.describe(n.input)
	x.subqueries(out, n.exprs...)
	return out
}

func (n *projectNode) open(r *run, outer *frame) (Rows, error) {
	in, err := n.input.open(r, outer)
	if err != nil || n.isWhole() {
		return in, err
	}
	return newProjectRows(in, n.exprs, frame{outer: outer, run: r}), nil
}

func newProjectRows(in Rows, exprs []expr, f frame) *projectRows {
	it := f.run.firstProjection.take()
	it.in, it.exprs, it.f, it.batched, it.row = in, exprs, f, onlyColumns(exprs), make([]Value, len(exprs))
	return it
}

// isWhole tells whether the projected rows are those of a relation, as for SELECT *.
func (n *projectNode) isWhole() bool {
	scan, ok := n.input.(*scanNode)
	if !ok || len(n.exprs) != len(scan.used) {
		return false
	}
	for i, e := range n.exprs {
		if c, ok := e.(*column); !ok || c.index != i {
			return false
		}
	}
	return true
}

type projectRows struct {
	base
	in    Rows
	exprs []expr
	f     frame

	batched bool // see batch.go
	buffer  relation.BatchBuffer
	batch   [][]Value // the input's batch from which the rows in buffer were made
	failed  error     // an error in a batch, for Next to report
}

func (it *projectRows) Next(ctx context.Context) bool {
	it.resume()
	if it.failed != nil {
		return it.fail(it.failed)
	}
	clear(it.row) // a large entry would otherwise stay in memory while the scan waits
	if !it.in.Next(ctx) {
		return it.fail(it.in.Err())
	}
	it.f.row = it.in.Row()
	if err := evalRow(it.exprs, &it.f, it.row); err != nil {
		return it.fail(atEntry(err, it.in, it.f.row))
	}
	return true
}

func (it *projectRows) Close() error { return it.in.Close() }

// dropColumnsNode keeps only the first width columns. It drops the sort keys that are not in the select list.
type dropColumnsNode struct {
	input planNode
	width int
}

func (n *dropColumnsNode) children() []planNode              { return []planNode{n.input} }
func (n dropColumnsNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *dropColumnsNode) evaluates() []expr                 { return nil }
func (n *dropColumnsNode) needs(columns columnSet) columnSet { return columns }
func (n *dropColumnsNode) pass(h hint) (hint, bool)          { return h, true }

func (n *dropColumnsNode) estimate(x *explainer) Estimate    { return x.estimateInputs(n) }
func (n *dropColumnsNode) explain(x *explainer) *ExplainNode { return x.describe(n.input) }

func (n *dropColumnsNode) open(r *run, outer *frame) (Rows, error) {
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	return &dropColumnsRows{Rows: in, width: n.width}, nil
}

type dropColumnsRows struct {
	Rows
	width int
}

func (it *dropColumnsRows) Row() []Value { return it.Rows.Row()[:it.width] }
