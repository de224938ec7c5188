package query

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// distinctNode drops each row whose key has been seen before. For DISTINCT ON, the key consists of the expressions in
// the field on.
type distinctNode struct {
	input   planNode
	types   []OID             // the types of the leading columns, which are compared; nil for DISTINCT ON
	on      []expr            // DISTINCT ON
	sorted  bool              // the input is sorted by the expressions of DISTINCT ON
	endless bool              // the input has no end, so rows that went to files would never be returned
	spilled *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

func (n *distinctNode) children() []planNode       { return []planNode{n.input} }
func (n distinctNode) with(in []planNode) planNode { n.input = in[0]; return &n }

func (n *distinctNode) needs(columns columnSet) columnSet {
	if n.on == nil {
		return nil
	}
	return columns.with(n.on...)
}

func (n *distinctNode) pass(h hint) (hint, bool) {
	return h, treatsEqualsAlike(h.cond) && (n.on == nil || h.isAmong(n.on))
}

func (n *distinctNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *distinctNode) explain(x *explainer) *ExplainNode {
	out := x.over("Unique", &n.input)
	x.files(out, &n.spilled)
	return out
}

func (n *distinctNode) open(r *run, outer *frame) (Rows, error) {
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	return n.rows(in, r, outer), nil
}

func (n *distinctNode) rows(in Rows, r *run, outer *frame) Rows {
	budget := r.rowBudget("DISTINCT", n)
	if n.endless {
		budget.MaySpill = nil
	}
	return &distinctRows{Rows: in, node: n, f: frame{outer: outer, run: r}, sorted: n.sorted, seen: map[string]struct{}{}, budget: budget}
}

// distinctRows returns each row with a new key immediately, while there is memory to remember the keys. After that,
// rows with unknown keys go to partition files, which are processed at the end.
type distinctRows struct {
	Rows
	node   *distinctNode
	f      frame
	sorted bool // the input is sorted by the key, so only the last key is remembered
	last   []byte
	seen   map[string]struct{}
	budget memory.Budget
	later  *hashedFiles
	todo   []hashedPart
	depth  int // the partitioning depth of the current file
	key    []byte
	err    error
}

func (it *distinctRows) Next(ctx context.Context) bool {
	for it.err == nil {
		if !it.Rows.Next(ctx) {
			if it.Rows.Err() != nil {
				return false
			}
			if it.todo = append(it.later.parts(0), it.todo...); len(it.todo) == 0 {
				return false
			}
			it.err = it.turn()
			continue
		}
		fresh := false
		if it.err = cmp.Or(it.f.run.Tick(), it.makeKey()); it.err == nil {
			fresh, it.err = it.fresh()
		}
		if fresh && it.err == nil {
			return true
		}
	}
	return false
}

// fresh reports whether the row is the first with its key. It returns false for a row that it postpones to a file.
func (it *distinctRows) fresh() (bool, error) {
	if it.sorted {
		again := it.last != nil && string(it.key) == string(it.last)
		it.last = append(it.last[:0], it.key...)
		return !again, nil
	}
	if _, ok := it.seen[string(it.key)]; ok {
		return false, nil
	}
	if it.later == nil && !it.budget.Fits(int64(len(it.key))+64) {
		if it.f.run.env.Temp == nil || it.node.endless {
			return false, it.budget.Refusal()
		}
		it.later = &hashedFiles{run: it.f.run, depth: it.depth, spilled: it.node.spilled}
	}
	if it.later != nil {
		return false, it.later.add(it.key, it.f.row)
	}
	it.seen[string(it.key)] = struct{}{}
	return true, nil
}

// turn continues with the next partition file.
func (it *distinctRows) turn() error {
	if err := it.Rows.Close(); err != nil {
		return err
	}
	part := it.todo[0]
	it.Rows, it.todo, it.depth = part.file.LastRows(), it.todo[1:], part.depth
	it.later, it.seen, it.budget = nil, map[string]struct{}{}, it.f.run.NewBudget("DISTINCT").At(it.node)
	return nil
}

func (it *distinctRows) makeKey() error {
	it.f.row = it.Rows.Row()
	it.key = appendRowKey(it.key[:0], it.node.types, it.f.row)
	for _, e := range it.node.on {
		v, err := e.eval(&it.f)
		if err != nil {
			return err
		}
		it.key = datum.AppendKey(it.key, e.typ(), v)
	}
	return nil
}

func (it *distinctRows) Err() error { return cmp.Or(it.err, it.Rows.Err()) }

func (it *distinctRows) Close() error {
	dropParts(append(it.later.parts(0), it.todo...))
	return it.Rows.Close()
}
