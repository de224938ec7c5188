package query

import (
	"math"
	"slices"
)

// A recursive query opens its join once for each step. Setting up the join and its lookup often takes far longer than
// the match. But one side of the join, the steady side, is the same in all steps. So once the steps have cost as much
// as reading that whole side would, the run keeps it in a hash table, and later steps only probe the table. A
// recursion that ends at that moment has paid twice, so the earlier steps must be cheap too: see join_chain.go.

// steadyScan is the side of a join that is the same in each step of a recursion.
type steadyScan struct {
	scan  *scanNode
	side  int // leftSide or rightSide
	of    *recursion
	chain *chainLookup // or nil
}

// steadyJoin is the state, within one run, of a join that has a steady side.
type steadyJoin struct {
	lookupDebt
	ticks  int  // run.Ticks when the last step began
	chains bool // a step with a single row may bypass the join; false once the scan has lacked an index

	// These fields hold the state of the join and of its passing side at the start of a step. first.kept is nil until
	// the steady side has been read.
	first        joinRows
	firstPassing joinSide
	passing      joinSide // the passing side of the current step; steps never overlap
}

// These constants are the costs of starting a step's lookup, with and without a join. The unit is the time that it
// takes to hash one entry.
const joinedLookup, chainedLookup = 80, 36

// markSteady marks the topmost join of the recursive step, if it joins the previous step's rows with a scan. It does
// not mark a lower join, since the joins above may narrow that join's scan. Nor does it mark a scan below ORDER BY …
// LIMIT, which skips rows that one step does not need, but another step may.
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
			join.steady = &steadyScan{scan: scan, side: side, of: n.of}
			if !hasStep(other, n.mayAddRows) {
				join.steady.chain = newChainLookup(join, scan, side)
			}
		}
	}
}

// mayAddRows reports whether a part of the recursive step may turn a single row of the previous step into several.
func (n *recursiveNode) mayAddRows(p planNode) bool {
	switch p := p.(type) {
	case *workTableNode:
		return p.of != n.of
	case rowStep:
		return false
	}
	return true
}

// maybeOpenStep returns the rows of a recursive step that can avoid starting the join again. For any other step, ok is
// false. In both cases it adds the step's cost to the lookupDebt.
//
// The first step always runs the join, which reads the scan even if there is no row to look up. So a statement that
// asks for trimmed entries fails in the usual way.
func (n *joinNode) maybeOpenStep(r *run, outer *frame) (rows Rows, ok bool, err error) {
	if n.steady == nil || r.follows {
		return nil, false, nil
	}
	s, ok := r.shared[n.steady].(*steadyJoin)
	if !ok {
		r.keep(n.steady, &steadyJoin{ticks: r.Ticks, chains: n.steady.chain != nil})
		return nil, false, nil
	}
	s.spent += int64(r.Ticks - s.ticks) // without an index, a step examines all rows
	s.ticks = r.Ticks
	if s.isDue(n.steady.scan.rel, r) {
		s.read(n, r)
	}
	if s.first.kept != nil {
		rows, err = s.open(n, r, outer)
		return rows, true, err
	}
	if work, ok := r.shared[n.steady.of].(*buffer); ok && work.count == 1 && s.chains {
		rows, s.chains, err = n.maybeOpenChained(r, outer)
		if s.chains || err != nil {
			s.spent += chainedLookup
			return rows, true, err
		}
	}
	s.spent += joinedLookup
	return nil, false, nil
}

// read reads the steady side into memory. If its rows exceed work_mem, or one of them fails, the steps continue with
// lookups.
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
		_ = kept.close() // ignore the error, since a later step reports it if it matters
		return
	}
	kept.offerToSpill(r, joinRowSize)
	it.passing, it.sharesKept = &s.passing, true
	s.first, s.firstPassing = *it, *passing
}

// open returns the join for one step. The join has already begun, and shares its kept side with all other steps.
func (s *steadyJoin) open(n *joinNode, r *run, outer *frame) (Rows, error) {
	rows, err := n.input(1-n.steady.side).open(r, outer)
	if err != nil {
		return nil, err
	}
	it := new(s.first) // a new frame tells a subquery that the outer rows may have changed
	s.passing = s.firstPassing
	it.f.outer, s.passing.rest = outer, rows
	return it, nil
}
