package query

import (
	"math"
	"slices"
)

// A recursive query opens its join once for each step, and a step that follows a chain has a single row. Setting up the
// join and its look-up then takes far longer than the match. But the other side is the same in all steps. So once the steps
// have cost as much as reading all of that side would, the run keeps it, and later steps only pass their rows by it.

// steadyScan is the side of a join that is the same in each step of a recursion.
type steadyScan struct {
	scan *scanNode
	side int // leftSide or rightSide
}

// steadyJoin is the state of such a join in a run.
type steadyJoin struct {
	lookupDebt
	ticks int // of the run, when the last step began

	// The join and its passing side as they are before a step. first.kept is nil until the steady side has been read.
	first        joinRows
	firstPassing joinSide
	passing      joinSide // of the present step, which ends before the next begins
}

// joinedLookup is about how many entries are hashed in the time that it takes to begin a join and its look-up.
const joinedLookup = 128

// markSteady finds the topmost join of a step, if that joins the previous step's rows with a scan. A lower join is left
// alone, since the joins above it may narrow its scan. So is a scan below ORDER BY … LIMIT: it leaves out the rows that
// the sort of one step cannot need, and another step may need them.
func (n *recursiveNode) markSteady() {
	p := n.step
	for _, isStep := p.(step); isStep && len(p.children()) == 1; _, isStep = p.(step) {
		p = p.children()[0]
	}
	join, ok := p.(*joinNode)
	if !ok || len(join.keys) == 0 {
		return
	}
	isWorkTable := func(p planNode) bool { _, is := p.(*workTableNode); return is }
	inputs := []planNode{leftSide: join.left, rightSide: join.right}
	for side, input := range inputs {
		scan, ok := input.(*scanNode)
		if !ok || scan.sorted != nil || join.preserves(side) || scan.readsOuter() || slices.ContainsFunc(scan.filter, readsOuter) {
			continue
		}
		keyVaries := slices.ContainsFunc(join.keys, func(k joinKey) bool { return readsOuter(k.left) || readsOuter(k.right) })
		other := inputs[1-side]
		if !keyVaries && hasStep(other, isWorkTable) && !hasScan(other, func(*scanNode) bool { return true }) {
			join.steady = &steadyScan{scan, side}
		}
	}
}

// steadyState counts a step. It returns nil unless the run keeps the steady side.
func (n *joinNode) steadyState(r *run) *steadyJoin {
	if n.steady == nil || r.follows {
		return nil
	}
	s, ok := r.shared[n.steady].(*steadyJoin)
	if !ok {
		s = &steadyJoin{ticks: r.Ticks}
		r.keep(n.steady, s)
	}
	s.spent += int64(joinedLookup + r.Ticks - s.ticks) // without an index, a step passes all rows
	s.ticks = r.Ticks
	if s.isDue(n.steady.scan.rel, r) {
		s.read(n, r)
	}
	if s.first.kept == nil {
		return nil
	}
	return s
}

// read keeps the steady side. If its rows exceed work_mem, or one of them fails, the steps go on as before.
func (s *steadyJoin) read(n *joinNode, r *run) {
	pair := n.newPair(r)
	kept, passing, input := pair.right, pair.left, n.right
	if n.steady.side == leftSide {
		kept, passing, input = pair.left, pair.right, n.left
	}
	rows, err := input.open(r, nil)
	if err != nil {
		return
	}
	kept.rest, kept.rows = rows, make([][]Value, 0, s.expectedRows(n.steady.scan, r))
	it := n.newRows(r, nil)
	if ended, err := kept.read(r, math.MaxInt64); !ended || err != nil || it.keep(kept, passing) != nil {
		_ = kept.close() // a later step has any error that matters
		return
	}
	kept.offerToSpill(r, joinRowSize)
	it.passing, it.sharesKept = &s.passing, true
	s.first, s.firstPassing = *it, *passing
}

// open returns a join that has begun, with the kept side of all steps.
func (s *steadyJoin) open(n *joinNode, r *run, outer *frame) (Rows, error) {
	input := n.left
	if n.steady.side == leftSide {
		input = n.right
	}
	rows, err := input.open(r, outer)
	if err != nil {
		return nil, err
	}
	it := new(s.first) // with a frame of its own, by which a subquery notices that the outer rows may have changed
	s.passing = s.firstPassing
	it.f.outer, s.passing.rest = outer, rows
	return it, nil
}
