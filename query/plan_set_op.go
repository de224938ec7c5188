package query

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// setOpNode is INTERSECT or EXCEPT, with or without ALL. It counts the occurrences of each right row in a hash table.
// If the table does not fit into memory, it sorts both inputs instead.
type setOpNode struct {
	left, right planNode
	except, all bool
	endless     bool // the left input has no end, so it cannot be sorted
	types       []OID
	spilled     *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

// newSetOp merges a chain of EXCEPT into one node, which subtracts all right sides at once.
func newSetOp(n *setOpNode) *setOpNode {
	if in, ok := n.left.(*setOpNode); ok && in.except && n.except && in.all == n.all {
		n.left, n.right = in.left, newAppend(in.right, n.right)
	}
	return n
}

func (n *setOpNode) children() []planNode       { return []planNode{n.left, n.right} }
func (n setOpNode) with(in []planNode) planNode { n.left, n.right = in[0], in[1]; return &n }
func (n *setOpNode) needs(columnSet) columnSet  { return nil }
func (n *setOpNode) pass(h hint) (hint, bool)   { return h, treatsEqualsAlike(h.cond) }

func (n *setOpNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *setOpNode) explain(x *explainer) *ExplainNode {
	out := x.over("HashSetOp Intersect", &n.left, &n.right)
	if n.except {
		out.Type = "HashSetOp Except"
	}
	x.files(out, &n.spilled)
	return out
}

func (n *setOpNode) open(r *run, outer *frame) (Rows, error) {
	b := r.rowBudget("set operation", n)
	counts, err := n.count(r, outer, &b)
	if err != nil && b.Refused && r.env.Temp != nil && !n.endless {
		return n.sort(r, outer)
	}
	if err != nil {
		return nil, err
	}
	left, err := n.left.open(r, outer)
	if err != nil {
		return nil, err
	}
	rows := &setOpRows{Rows: left, node: n, run: r, counts: counts}
	if !n.except || n.all {
		return rows, nil
	}
	return (&distinctNode{types: n.types, spilled: n.spilled}).rows(rows, r, outer), nil
}

func (n *setOpNode) count(r *run, outer *frame, b *memory.Budget) (map[string]int, error) {
	counts := map[string]int{}
	var buf []byte
	return counts, eachRow(n.right, r, outer, func(row []Value) (bool, error) {
		buf = appendRowKey(buf[:0], n.types, row)
		counts[string(buf)]++
		if counts[string(buf)] > 1 {
			return true, nil
		}
		return true, b.AddBytes(int64(len(buf)) + 64)
	})
}

// takes decides whether a left row is returned. The parameter count is the number of equal right rows that no left row
// has used up yet. takes also returns how many of those right rows remain for the next equal left row.
func (n *setOpNode) takes(count int) (taken bool, left int) {
	there := count > 0
	switch {
	case there && n.all:
		count--
	case there && !n.except:
		count = 0 // INTERSECT without ALL returns the row only once
	}
	return there != n.except, count
}

type setOpRows struct {
	Rows
	node   *setOpNode
	run    *run
	counts map[string]int
	buf    []byte
	err    error
}

func (it *setOpRows) Next(ctx context.Context) bool {
	for it.Rows.Next(ctx) {
		if it.err = it.run.Tick(); it.err != nil {
			return false
		}
		it.buf = appendRowKey(it.buf[:0], it.node.types, it.Rows.Row())
		count := it.counts[string(it.buf)]
		taken, left := it.node.takes(count)
		if left != count {
			it.counts[string(it.buf)] = left
		}
		if taken {
			return true
		}
	}
	return false
}

func (it *setOpRows) Err() error { return cmp.Or(it.err, it.Rows.Err()) }

const rightSide, leftSide = 0, 1

// sort reads both inputs and sorts them together. Equal rows become adjacent, with those of the right input first.
func (n *setOpNode) sort(r *run, outer *frame) (Rows, error) {
	b, width := r.NewBudget("set operation").At(n), len(n.types)
	s := &rowSorter{run: r, kept: &b, spilled: n.spilled}
	s.byColumns(append(n.types[:width:width], datum.Int8OID))
	row := make([]Value, width+1)
	for _, side := range []int{rightSide, leftSide} {
		row[width] = datum.Int(int64(side))
		err := eachRow([]planNode{rightSide: n.right, leftSide: n.left}[side], r, outer, func(in []Value) (bool, error) {
			copy(row[:width], in)
			return true, cmp.Or(r.Tick(), s.add(row))
		})
		if err != nil {
			return nil, err
		}
	}
	rows, err := s.finish()
	return &sortedCombination{Rows: rows, node: n}, err
}

// sortedCombination computes a set operation from the sorted rows of both inputs. The last column of each row says
// which input it came from.
type sortedCombination struct {
	Rows
	node  *setOpNode
	last  []byte // the key of the last row
	key   []byte
	count int  // the right rows with this key that no left row has used up
	came  bool // a row with this key has been returned
}

func (it *sortedCombination) Next(ctx context.Context) bool {
	for it.Rows.Next(ctx) {
		if it.key = appendRowKey(it.key[:0], it.node.types, it.Row()); string(it.key) != string(it.last) {
			it.last, it.key = it.key, it.last
			it.count, it.came = 0, false
		}
		if it.Rows.Row()[len(it.node.types)].Int() == rightSide {
			it.count++
			continue
		}
		var taken bool
		if taken, it.count = it.node.takes(it.count); taken && (it.node.all || !it.came) {
			it.came = true
			return true
		}
	}
	return false
}

func (it *sortedCombination) Row() []Value { return it.Rows.Row()[:len(it.node.types)] }
