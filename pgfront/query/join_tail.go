package query

import "math"

// openBesideTail opens only the side with the tail, unless its range depends on a wait of the left side. How the other one is
// read depends on the tail's stream: see keepFresh.
func (n *joinNode) openBesideTail(r *run, outer *frame) (_ Rows, err error) {
	var left, right Rows
	if n.leftFollows {
		left, err = n.left.open(r, outer)
	} else if r.mayWait && hasWaitingRead(n.left) && hasStep(n.right, computesRange) {
		left, err = r.openAt(r.momentOfKept(n.left), n.left, outer)
	}
	if err == nil && n.rightFollows {
		if right, err = n.right.open(r, outer); err != nil && left != nil {
			left.Close()
		}
	}
	if err != nil {
		return nil, err
	}
	return n.joined(left, right, r, outer)
}

// keepFresh prepares the side that a tail is joined with. If that is to keep up, it begins empty, and refresh reads its
// rows. Otherwise it is opened.
//
// An outer join that returns the side's unmatched rows reads the side only once, since it must remember which rows have
// matched. Even a tail without a last entry may end, as it does below a false condition.
func (it *joinRows) keepFresh(side *joinSide, plan planNode) error {
	r := it.f.run
	readsItself := r.selfReads().joinReadsOnce[it.node]
	if !readsItself && !side.all {
		if side.fresh = r.refresher(plan); side.fresh != nil {
			return nil
		}
	}
	if !readsItself && r.snapshot != nil && r.readsTable(plan) {
		r.snapshot.NoteLaggingTable()
	}
	if side.rest != nil {
		return nil
	}
	return side.open(plan, r.momentOfKept(plan), &it.f)
}

// momentOfKept is the moment for a side that is read once.
func (r *run) momentOfKept(plan planNode) moment {
	if r.moment == besideTail {
		return r.momentOfOnce(plan)
	}
	return besideTail
}

// open gives a side that has no rows yet those of a plan.
func (s *joinSide) open(plan planNode, m moment, f *frame) error {
	rows, err := f.run.openAt(m, plan, f.outer)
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
		plan, replaces, err := side.fresh.next()
		if plan == nil {
			return err
		}
		if err := it.readKept(plan, replaces); !side.full || len(side.keys) == 0 {
			return err
		}
	}
	plan, err := it.narrowedTo(row)
	if err == nil {
		err = it.readKept(plan, true)
	}
	side.full = true
	return err
}

// readKept adds the rows of a plan to the kept side.
func (it *joinRows) readKept(plan planNode, replaces bool) (err error) {
	side, r := it.kept, it.f.run
	if replaces {
		err = side.close()
		side.size, side.kept.Used, side.full, it.table = 0, 0, false, nil
	}
	if err == nil {
		err = side.open(plan, besideTail, &it.f)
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
func (it *joinRows) narrowedTo(row []Value) (planNode, error) {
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
				return nil, err
			}
		}
		hints = append(hints, hint{cond: cond.with(operands), saves: true})
	}
	s := simplifier{simplifies: true, narrows: true, opensOnce: true, work: &work{}, effort: maxEffort}
	return s.step(it.kept.fresh.plan, demand{hints: hints}), nil
}
