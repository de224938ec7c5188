package query

import "math"

// keepFresh prepares the side that a tail is joined with. The side begins empty, and refresh reads its rows.
//
// An outer join that returns the side's unmatched rows at the end of the tail reads the side only once, since it must
// remember which rows have matched.
func (it *joinRows) keepFresh(side *joinSide, plan, tail planNode) error {
	if side.all && !it.node.endless {
		return nil
	}
	if side.other.all && it.cond == nil && matchesItself(tail, plan, side.other.keys, side.keys) {
		return nil
	}
	side.fresh = it.f.run.refresher(plan)
	if side.fresh == nil {
		return nil
	}
	side.all = false // the tail never ends, so no row is known to be unmatched
	return side.close()
}

// refresh brings the kept side up to date, before a row of the tail looks for its matches.
func (it *joinRows) refresh() error {
	side, r := it.kept, it.f.run
	plan, replaces, err := side.fresh.next()
	if plan == nil {
		return err
	}
	if replaces {
		side.rows, side.arena, side.size, side.kept.Used, it.table = nil, rowArena{}, 0, 0, nil
	}
	if side.rest, err = plan.open(r, it.f.outer); err != nil {
		return err
	}
	switch ended, err := side.read(r, math.MaxInt64); {
	case err != nil:
		return err
	case !ended:
		return side.kept.Refusal()
	}
	return it.indexKept()
}
