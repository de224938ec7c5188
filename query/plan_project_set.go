package query

import (
	"context"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
)

// projectSetNode runs the set-returning functions of a select list side by side. It returns rows until all functions
// have ended, with null for those that end earlier.
type projectSetNode struct {
	input planNode
	width int
	calls []*setCall
}

func (n *projectSetNode) children() []planNode       { return []planNode{n.input} }
func (n projectSetNode) with(in []planNode) planNode { n.input = in[0]; return &n }

func (n *projectSetNode) needs(columns columnSet) columnSet {
	for _, c := range n.calls {
		columns = columns.with(c.args...)
	}
	return columns
}

func (n *projectSetNode) pass(h hint) (hint, bool) {
	return h, h.readsOnly(func(column int) bool { return column < n.width })
}

func (n *projectSetNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *projectSetNode) explain(x *explainer) *ExplainNode { return x.over("ProjectSet", &n.input) }

func (n *projectSetNode) open(r *run, outer *frame) (Rows, error) {
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	it := &projectSetRows{node: n, in: in, f: frame{outer: outer, run: r}}
	it.row = make([]Value, n.width+len(n.calls))
	return it, nil
}

type projectSetRows struct {
	base
	node *projectSetNode
	in   Rows
	f    frame
	sets []builtins.SetRows // nil between input rows
}

func (it *projectSetRows) Next(ctx context.Context) bool {
	it.resume()
	for {
		if err := it.f.run.Tick(); err != nil {
			return it.fail(err)
		}
		if it.sets == nil {
			if !it.in.Next(ctx) {
				return it.fail(it.in.Err())
			}
			if err := it.start(); err != nil {
				return it.fail(atEntry(err, it.in, it.f.row))
			}
		}
		any, err := it.step()
		if err != nil {
			return it.fail(err)
		}
		if any {
			return true
		}
		it.sets = nil
	}
}

func (it *projectSetRows) start() (err error) {
	it.f.row = it.in.Row()
	copy(it.row, it.f.row)
	it.sets, err = tryMapped(it.node.calls, func(c *setCall) (builtins.SetRows, error) { return c.rows(&it.f) })
	return err
}

func (it *projectSetRows) step() (any bool, err error) {
	for i, set := range it.sets {
		it.row[it.node.width+i] = Value{}
		row, ok, err := set()
		if err != nil {
			return false, err
		}
		if !ok {
			it.sets[i] = builtins.NoRows
			continue
		}
		any = true
		it.row[it.node.width+i] = it.node.calls[i].value(row)
	}
	return any, nil
}

// value makes one value of a function's row: a record if it has several columns.
func (c *setCall) value(row []Value) Value {
	if c.scalarResult() {
		return row[0]
	}
	rec := &datum.Record{Fields: row}
	for _, col := range c.shape {
		rec.Types, rec.Names = append(rec.Types, col.t), append(rec.Names, col.name)
	}
	return datum.RecordValue(rec)
}

func (it *projectSetRows) Close() error { return it.in.Close() }
