package query

import (
	"cmp"
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// recursion is what the two sides of a recursive query share.
type recursion struct{ types []OID }

// workTableNode reads the rows that the previous step of a recursion made.
type workTableNode struct{ of *recursion }

func (n *workTableNode) children() []planNode { return nil }

func (n *workTableNode) estimate(*explainer) Estimate    { return EstimateValues(1) }
func (n *workTableNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "WorkTable Scan"} }

func (n *workTableNode) open(r *run, _ *frame) (Rows, error) {
	work, ok := r.shared[n.of].(*buffer)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.InternalError, "recursive reference outside of its query")
	}
	return work.rows(), nil
}

// recursiveNode is WITH RECURSIVE. It runs the start query once, and then repeats the step query over the rows of the
// previous round, until a round returns no rows. Without UNION ALL, it drops the rows that have occurred before.
type recursiveNode struct {
	start, step planNode
	all         bool
	of          *recursion
}

func (n *recursiveNode) children() []planNode       { return []planNode{n.start, n.step} }
func (n recursiveNode) with(in []planNode) planNode { n.start, n.step = in[0], in[1]; return &n }
func (n *recursiveNode) needs(columnSet) columnSet  { return nil }
func (n *recursiveNode) pass(h hint) (hint, bool)   { return h, false }

func (n *recursiveNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *recursiveNode) explain(x *explainer) *ExplainNode {
	return x.over("Recursive Union", &n.start, &n.step)
}

func (n *recursiveNode) open(r *run, outer *frame) (Rows, error) {
	it := &recursiveRows{node: n, run: r, outer: outer, seen: map[string]struct{}{}, kept: r.NewGrowingBudget("recursive query").At(n),
		work: r.buffer("recursive query", [2]any{n, 0}, nil), made: r.buffer("recursive query", [2]any{n, 1}, nil)}
	return it, it.readStep(n.start)
}

type recursiveRows struct {
	node  *recursiveNode
	run   *run
	outer *frame
	seen  map[string]struct{}
	key   []byte
	kept  memory.Budget // counts the memory of the keys that have been seen
	work  *buffer       // the rows of the previous step
	made  *buffer       // the rows of the current step
	rows  *bufferRows   // the iterator over the previous step's rows
	err   error
}

// readStep reads the rows of a step.
func (it *recursiveRows) readStep(step planNode) error {
	it.made.clear()
	err := eachRow(step, it.run, it.outer, func(row []Value) (bool, error) {
		for _, v := range row {
			if err := datum.CheckDepth(v); err != nil {
				return false, err
			}
		}
		fresh, err := it.fresh(row)
		if fresh && err == nil {
			err = it.made.add(row)
		}
		return true, cmp.Or(err, it.run.Tick())
	})
	it.work, it.made = it.made, it.work
	it.rows = it.work.rows()
	return err
}

// fresh reports whether the row is new. With ALL, it always returns true. The keys cannot spill, since any step may
// look up any of them.
func (it *recursiveRows) fresh(row []Value) (bool, error) {
	if it.node.all {
		return true, nil
	}
	it.key = appendRowKey(it.key[:0], it.node.of.types, row)
	if _, ok := it.seen[string(it.key)]; ok {
		return false, nil
	}
	it.seen[string(it.key)] = struct{}{}
	return true, it.kept.AddBytes(int64(len(it.key)) + 64)
}

func (it *recursiveRows) Next(ctx context.Context) bool {
	for it.err == nil && !it.rows.Next(ctx) {
		if it.work.count == 0 || it.rows.err != nil {
			return false
		}
		if it.err = ctx.Err(); it.err == nil {
			it.err = it.advance()
		}
	}
	return it.err == nil
}

// advance makes the next step from the rows of the last one.
func (it *recursiveRows) advance() error {
	it.run.keep(it.node.of, it.work)
	return it.readStep(it.node.step)
}

func (it *recursiveRows) Row() []Value { return it.rows.row }
func (it *recursiveRows) Err() error   { return cmp.Or(it.err, it.rows.err) }

func (it *recursiveRows) Close() error {
	it.work.clear()
	it.made.clear()
	return nil
}
