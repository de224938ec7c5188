package query

import (
	"math"
	"slices"
)

// keepFresh prepares the side that a tail is joined with. If that reads a stream, it begins empty, and refresh reads its
// rows. Otherwise it is opened.
func (it *joinRows) keepFresh(side *joinSide, plan planNode) (err error) {
	if !side.all {
		side.fresh = it.f.run.refresher(plan)
	}
	if side.fresh == nil {
		err = side.open(plan, &it.f)
	}
	return err
}

// open gives a side that has no rows yet those of a plan.
func (s *joinSide) open(plan planNode, f *frame) error {
	rows, err := plan.open(f.run, f.outer)
	if err == nil {
		s.rest = rows
	}
	return err
}

// refresh prepares the kept side for a row of the tail. If all rows of the side do not fit into memory, it reads only
// those that may match, for this row and for each later one.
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

// lookUp reads only the rows that may match, if an index finds them, and for as long as that is cheaper than reading all.
// Otherwise each page of a few entries would read the whole table.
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
	_, usesIndex = s.maybeNarrower(it.kept.fresh.plan, demand{hints: slices.Clone(hints)}) // that plan would check no other keys
	return s.step(it.kept.fresh.plan, demand{hints: hints}), usesIndex, nil
}
