package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// The range of a tail goes by the snapshot, so that the tail continues a history. But released programs also wait for an
// entry, and then look up where to begin or end:
//
//	SELECT count(*) FROM tail('ready', 1) WHERE entry_id <= 1 UNION ALL SELECT … FROM tail('s', (SELECT max(next) FROM done))
//
// So after a wait, a range that is read from a relation shows the present, unless the statement has the tail's history too.
// Either may be a surprise, and gets hazard.LateTail. So does a system relation beside a history, since it has no snapshot.

// momentOfRange is the moment for what tells a tail or a continuous walle.read() which entries to read.
func (r *run) momentOfRange(p planNode) moment {
	if !r.follows || r.moment != besideTail && r.moment != atSnapshot || r.snapshot == nil || !computesRange(p) {
		return atSnapshot
	}
	plans, isInHistory := rangePlansOf(p), r.moment == atSnapshot
	isLate := !isInHistory && (r.hasWaited || len(plans) > 1 && slices.ContainsFunc(plans, hasWaitingRead))
	if isLate || slices.ContainsFunc(plans, readsSystemRelation) && (isInHistory || r.continuesHistory(p)) {
		r.snapshot.NoteLateRange()
	}
	if isLate && !r.continuesHistory(p) {
		return afterWait
	}
	return atSnapshot
}

// pinFollowed adds the stream of a tail without a first entry to the snapshot. One whose name is computed may be pinned too
// late for that.
func (r *run) pinFollowed(stream relation.Relation) error {
	isNew, err := r.snapshot.Add(r.Ctx, relation.Followed{Relation: stream})
	if isNew && (r.isOpen || r.hasWaited) {
		r.snapshot.NoteLateRange()
	}
	return err
}

// startsAfterWait reports whether a tail without a first entry begins now instead of at the snapshot. Released programs rely
// on that where they open one in a subquery or a LATERAL for an entry that they have waited for.
func (r *run) startsAfterWait(tail *scanNode) bool {
	if !r.hasWaited || r.snapshot == nil || r.follows && r.moment == atPresent {
		return false
	}
	startsNow, _ := share(r, lateStartKey{tail}, func() (bool, error) {
		stopIfEnded(r.Ctx)
		if !r.isNested(tail) {
			return false, nil
		}
		r.snapshot.NoteLateRange()
		return !r.hasHistory(tail), nil
	})
	return startsNow
}

type lateStartKey struct{ tail *scanNode }

// isNested reports whether a tail is in the subquery of an expression, or on the right of a lateral join.
func (r *run) isNested(tail *scanNode) bool {
	isTail := func(p planNode) bool { return p == tail }
	return !hasStep(r.root, isTail) || hasStep(r.root, func(p planNode) bool {
		stopIfEnded(r.Ctx)
		join, ok := p.(*joinNode)
		return ok && join.lateral && hasStep(join.right, isTail)
	})
}

// delays reports whether a branch must not be opened ahead of its turn, since it computes a range and may come after a wait.
// That may also be in the other side of a join around it.
func (r *run) delays(branch planNode, isAfterWait bool) bool {
	stopIfEnded(r.Ctx)
	if !r.mayWait || !r.follows || r.snapshot == nil || !hasStep(branch, computesRange) {
		return false
	}
	hasBranch := func(p planNode) bool { return hasStep(p, func(p planNode) bool { return p == unmeasured(branch) }) }
	joinsWait := func(p planNode) bool {
		stopIfEnded(r.Ctx)
		join, ok := p.(*joinNode)
		return ok && hasBranch(join) && hasWaitingRead(join.left) && hasWaitingRead(join.right)
	}
	if !isAfterWait && !holdsUp(branch) && !hasStep(r.root, joinsWait) {
		return false
	}
	r.snapshot.NoteLateRange()
	return holdsUp(branch) || !r.continuesHistory(branch)
}

// holdsUp reports whether a plan has a page or a subquery that waits for entries.
func holdsUp(p planNode) (waits bool) {
	walkWithSubqueries(p, func(p planNode) {
		page, ok := p.(*readNode)
		waits = waits || ok && page.args[readWait] != nil
	}, func(e expr) {
		q := queryOf(e)
		waits = waits || q != nil && follows(q.plan)
	})
	return waits
}

func (r *run) continuesHistory(p planNode) bool {
	return hasStep(p, func(p planNode) bool { return tailOf(p) != nil && r.hasHistory(tailOf(p)) })
}

// hasHistory reports whether a tail may have to meet another branch of UNION ALL. That is one that reads its stream without a
// wait, or a tail of that stream where one of the two ends, and the other's range goes by the snapshot too.
func (r *run) hasHistory(tail *scanNode) (found bool) {
	mayBeSame := func(d *relation.Desc) bool { return tail.name != nil || d.OID == tail.rel.Desc().OID }
	isEarlier := func(read relationRead) bool { return !read.waits && !read.isSystem && mayBeSame(read.of) }
	isOther := func(p planNode) bool { t := tailOf(p); return t != nil && (t.name != nil || mayBeSame(t.rel.Desc())) }
	isOpen := func(p planNode) bool { return isOther(p) && !tailOf(p).hasFirstEntry() }
	hasTail := func(p planNode) bool { return hasStep(p, func(p planNode) bool { return tailOf(p) == tail }) }
	mayMeet := func(p planNode) bool {
		union, ok := p.(*appendNode)
		if !ok || union.tails == nil {
			return false
		}
		own := slices.IndexFunc(union.inputs, hasTail)
		for i, in := range union.inputs {
			stopIfEnded(r.Ctx)
			switch {
			case !union.tails[i].follows && slices.ContainsFunc(readsOf(in), isEarlier):
				return true
			case own < 0 || i == own || union.tails[own].endless && union.tails[i].endless:
			case hasStep(in, isOther) && hasStep(in, computesRange):
				return true
			case !union.tails[own].endless && hasStep(in, isOpen) && (i > own || !union.tails[i].blocks): // or else it is the wait
				return true
			}
		}
		return false
	}
	walkWithSubqueries(r.root, func(p planNode) { found = found || mayMeet(p) }, func(expr) {})
	return found
}

// relationRead is a scan or a page.
type relationRead struct {
	of       *relation.Desc
	waits    bool
	isSystem bool
}

// readsOf lists those of a plan and its subqueries.
func readsOf(p planNode) (reads []relationRead) {
	walkWithSubqueries(p, func(p planNode) {
		if page, ok := p.(*readNode); ok {
			reads = append(reads, relationRead{of: page.pages.Desc(), waits: page.args[readWait] != nil})
		} else if scan, ok := p.(*scanNode); ok {
			reads = append(reads, relationRead{of: scan.rel.Desc(), waits: scan.follow, isSystem: !scan.follow && scan.rel.Desc().EntryID < 0})
		}
	}, func(expr) {})
	return reads
}

func hasWaitingRead(p planNode) bool {
	return slices.ContainsFunc(readsOf(p), func(read relationRead) bool { return read.waits })
}

func readsSystemRelation(p planNode) bool {
	return slices.ContainsFunc(readsOf(p), func(read relationRead) bool { return read.isSystem })
}

// computesRange reports whether a step reads a relation to tell a tail which entries to read.
func computesRange(p planNode) bool {
	return slices.ContainsFunc(rangePlansOf(p), func(p planNode) bool { return readsOf(p) != nil })
}

// rangePlansOf returns the subqueries in the arguments and bounds of a tail or a continuous walle.read(), or in a LIMIT
// over one, or the side of a join that gives it arguments.
func rangePlansOf(p planNode) (plans []planNode) {
	if join, ok := p.(*joinNode); ok && join.leftMoment == atSnapshot {
		return []planNode{join.left}
	}
	limit, isLimit := p.(*limitNode)
	if !isLimit && tailOf(p) == nil {
		return nil
	}
	forRows := rowExpressionsOf(p)
	for _, e := range expressionsOf(p) {
		walk(e, func(part expr) bool {
			if q := queryOf(part); q != nil && !slices.Contains(forRows, e) && !slices.Contains(plans, q.plan) {
				plans = append(plans, q.plan)
			}
			return true
		})
	}
	if isLimit && plans != nil && !follows(limit.input) {
		return nil
	}
	return plans
}
