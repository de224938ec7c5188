package query

import (
	"math"
	"slices"
)

// keepFresh prepares the side that is joined with a tail. If the side reads a stream, it starts empty, and the method
// refresh later reads its rows. Otherwise keepFresh opens the side now.
func (it *joinRows) keepFresh(side *joinSide, plan planNode) (err error) {
	if !side.all {
		side.fresh = it.f.run.refresher(plan)
	}
	if side.fresh == nil {
		err = side.open(plan, &it.f)
	}
	return err
}

// open opens a plan as the input of a side that has no rows yet.
func (s *joinSide) open(plan planNode, f *frame) error {
	rows, err := plan.open(f.run, f.outer)
	if err == nil {
		s.rest = rows
	}
	return err
}

// refresh brings the kept side up to date for a row of the tail. If the whole side does not fit into memory, refresh
// reads only the rows that may match, and does so again for each later row.
func (it *joinRows) refresh(row []Value) error {
	side := it.kept
	if !side.full {
		if done, err := it.lookUp(row); done || err != nil {
			return err
		}
		plan, replaces, err := side.fresh.next()
		if plan == nil {
			return err
		}
		if err := it.readKept(plan, replaces); !side.full || len(side.keys) == 0 {
			return err
		}
	}
	plan, _, err := it.narrowedTo(row)
	if err == nil {
		err = it.readKept(plan, true)
	}
	side.full = true
	return err
}

// lookUp reads only the kept rows that may match a row of the tail. It does so if an index finds them, and only while
// lookups are cheaper than reading the whole side. Without such lookups, each small page of the tail would read the
// whole table.
func (it *joinRows) lookUp(row []Value) (done bool, err error) {
	side := it.kept
	if affords, err := side.fresh.affordsLookup(); !affords {
		return false, err
	}
	plan, usesIndex, err := it.narrowedTo(row)
	if !usesIndex {
		return false, err
	}
	snapshot := it.f.run.snapshot
	before := snapshot.EntriesRead() // a plan that groups or filters reads many entries for each row
	err = it.readKept(plan, true)
	side.fresh.spent += lookupCost + max(snapshot.EntriesRead()-before, int64(len(side.rows)))
	return true, err
}

// readKept adds the rows of a plan to the kept side.
func (it *joinRows) readKept(plan planNode, replaces bool) (err error) {
	side, r := it.kept, it.f.run
	if replaces {
		err = side.close()
		side.size, side.kept.Used, side.full, it.table = 0, 0, false, nil
	}
	if err == nil {
		err = side.open(plan, &it.f)
	}
	if err != nil {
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

// narrowedTo returns a plan for the rows of the kept side that have the keys of a row of the tail.
func (it *joinRows) narrowedTo(row []Value) (_ planNode, usesIndex bool, _ error) {
	var hints []hint
	it.f.row = row
	for _, cond := range it.node.conds {
		if _, isKey := it.node.keyOf(cond); !isKey {
			continue
		}
		operands := cond.inputs()
		for i, e := range operands {
			if it.node.onLeft(e) == (it.kept.at == 0) {
				operands[i] = rebase(e, -it.kept.at)
			} else if v, err := rebase(e, -it.passing.at).eval(&it.f); err == nil {
				operands[i] = newConstant(v.Clone(), e.typ())
			} else {
				return nil, false, err
			}
		}
		hints = append(hints, hint{cond: cond.with(operands), saves: true})
	}
	s := simplifier{simplifies: true, narrows: true, work: &work{}, effort: maxEffort}
	// Discard the returned plan, which would not check the other keys.
	_, usesIndex = s.maybeNarrower(it.kept.fresh.plan, demand{hints: slices.Clone(hints)})
	return s.step(it.kept.fresh.plan, demand{hints: hints}), usesIndex, nil
}
