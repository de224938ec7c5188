package query

import (
	"cmp"
	"context"
	"slices"
)

// A recursive query that follows a chain, such as a list of parents, joins a single row in each step. A full join
// would spend more time on choosing how its sides narrow each other than on the lookup itself. So such a step bypasses
// the join. It narrows the scan by comparisons that were prepared during planning, and checks the join's conditions
// for each row that the scan returns.

// chainLookup describes how a row of the previous step finds its matches in the steady side of a join (see
// steadyScan).
type chainLookup struct {
	comparisons []comparison // their operands read the scan's row, and their values read the joined row
	conds       []expr       // the join's conditions; the keys come first, so the others see only matching rows
}

// newChainLookup returns nil if the steps cannot bypass the join. That is the case if the scan may fail for a row,
// because only the join guarantees that its lookup keeps other rows away from the scan's filter: see join_guard.go.
func newChainLookup(n *joinNode, scan *scanNode, side int) *chainLookup {
	mayReject := func(k joinKey) bool { return mayRejectRow([]expr{leftSide: k.left, rightSide: k.right}[side]) }
	if !n.narrows || slices.ContainsFunc(scan.filter, mayRejectRow) || slices.ContainsFunc(n.keys, mayReject) {
		return nil
	}
	c, scanAt, onScan, onOther := &chainLookup{}, n.leftWidth, n.onRight, n.onLeft
	if side == leftSide {
		scanAt, onScan, onOther = 0, n.onLeft, n.onRight
	}
	for _, cond := range n.conds {
		if !slices.Contains(n.rest, cond) {
			c.conds = append(c.conds, cond)
		}
		t := termOf(cond, func(e expr) bool { return onOther(e) && !mayHaveEffects(e) })
		if t.kind == comparedTerm && onScan(t.operand) {
			c.comparisons = append(c.comparisons, t.of(rebase(t.operand, -scanAt)))
		}
	}
	c.conds = append(c.conds, n.rest...)
	return c
}

// maybeOpenChained returns the rows of a step that has a single row to join. ok is false if the scan has no index for that
// row's values.
func (n *joinNode) maybeOpenChained(r *run, outer *frame) (_ Rows, ok bool, err error) {
	it := &chainRows{node: n, lookup: n.steady.chain, f: frame{outer: outer, run: r}}
	if it.found, err = n.input(n.steady.side).open(r, outer); err != nil {
		return nil, false, err
	}
	lowest, _ := below(it.found, nil, nil)
	scan, _ := lowest.(*scanRows)
	isIndexed := func(c comparison) bool { return c.op == "=" && scan.locator(nil).finds(c) }
	if scan == nil || !slices.ContainsFunc(it.lookup.comparisons, isIndexed) {
		return nil, false, it.found.Close()
	}
	if it.other, err = n.input(1-n.steady.side).open(r, outer); err != nil {
		return nil, false, cmp.Or(err, it.found.Close())
	}
	it.unread, it.row = scan, make([]Value, n.leftWidth+n.rightWidth)
	return it, true, nil
}

// chainRows returns the rows of a step that bypasses the join. The other side has at most one row: see markSteady.
type chainRows struct {
	base
	node   *joinNode
	lookup *chainLookup
	f      frame

	other   Rows
	found   Rows      // the scan's rows for the other side's row
	unread  *scanRows // the scan below the field found; nil once lookUp has narrowed it
	matched bool      // the other side's row has been returned, either matched or padded
}

func (it *chainRows) Next(ctx context.Context) bool {
	if it.unread != nil {
		if !it.other.Next(ctx) {
			return it.fail(it.other.Err())
		}
		it.err = it.lookUp()
	}
	scanSide := it.node.steady.side
	for it.err == nil && it.found.Next(ctx) {
		copy(it.columnsOf(scanSide), it.found.Row())
		if it.satisfiesConds() {
			it.matched = true
			return true
		}
	}
	if err := cmp.Or(it.err, it.found.Err()); err != nil || it.matched || !it.node.preserves(1-scanSide) {
		return it.fail(err)
	}
	clear(it.columnsOf(scanSide))
	it.matched = true
	return true
}

// columnsOf returns a side's part of the joined row.
func (it *chainRows) columnsOf(side int) []Value {
	if side == leftSide {
		return it.row[:it.node.leftWidth]
	}
	return it.row[it.node.leftWidth:]
}

// lookUp narrows the scan to the candidates for the row of the other side.
func (it *chainRows) lookUp() error {
	scan := it.unread
	copy(it.columnsOf(1-it.node.steady.side), it.other.Row())
	it.f.row, it.unread = it.row, nil
	if scan.mayNarrow() {
		var all selection
		for _, c := range it.lookup.comparisons {
			s, _ := scan.locator(&it.f).compare(c) // the condition raises the same error if a row reaches it
			all.intersect(s)
		}
		scan.narrowInferred(all)
	}
	return it.f.run.Tick()
}

func (it *chainRows) satisfiesConds() bool {
	for _, cond := range it.lookup.conds {
		v, err := cond.eval(&it.f)
		if err != nil || !v.IsTrue() {
			return it.fail(err)
		}
	}
	return true
}

func (it *chainRows) Close() error { return cmp.Or(it.found.Close(), it.other.Close()) }
