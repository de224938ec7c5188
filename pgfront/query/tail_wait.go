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
// Either may be a surprise, and gets hazard.LateTail.

// momentOfRange is the moment for what tells a tail or a continuous walle.read() which entries to read.
func (r *run) momentOfRange(p planNode) moment {
	if !r.follows || r.moment != besideTail || r.snapshot == nil || !computesRange(p) || !r.hasWaited && !waitsWithinRange(p) {
		return atSnapshot
	}
	r.snapshot.NoteLateRange()
	if hasStep(p, func(p planNode) bool { return tailOf(p) != nil && r.hasHistory(tailOf(p)) }) {
		return atSnapshot
	}
	return afterWait
}

// opensInOrder reports whether a plan must not be opened ahead of its turn, since it computes a range and may come after a wait.
// A join of two parts with tails reads either one first.
func (r *run) opensInOrder(p planNode, isAfterWait func() bool) bool {
	stopIfEnded(r.Ctx)
	if !r.mayWait || !r.follows || r.snapshot == nil || !hasStep(p, computesRange) {
		return false
	}
	joinsWaits := func(p planNode) bool {
		stopIfEnded(r.Ctx)
		join, ok := p.(*joinNode)
		return ok && hasWaitingRead(join.left) && hasWaitingRead(join.right)
	}
	inOrder := isAfterWait() || holdsUp(p) || hasStep(r.root, joinsWaits)
	if inOrder {
		r.snapshot.NoteLateRange()
	}
	return inOrder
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

// hasHistory reports whether a branch of UNION ALL may read the earlier entries of a tail's stream. That is one that does not
// wait for them, or another tail that computes its range.
func (r *run) hasHistory(tail *scanNode) bool {
	mayBeSame := func(d *relation.Desc) bool {
		return tail.name != nil || d.OID == tail.rel.Desc().OID
	}
	isEarlier := func(read relationRead) bool { return !read.waits && mayBeSame(read.of) }
	isTail := func(p planNode) bool { return tailOf(p) == tail }
	isOther := func(p planNode) bool { t := tailOf(p); return t != nil && (t.name != nil || mayBeSame(t.rel.Desc())) }
	isHistory := func(in planNode) bool {
		stopIfEnded(r.Ctx)
		if follows(in) {
			return !hasStep(in, isTail) && hasStep(in, isOther) && hasStep(in, computesRange)
		}
		return slices.ContainsFunc(readsOf(in), isEarlier)
	}
	return hasStep(r.root, func(p planNode) bool {
		union, ok := p.(*appendNode)
		return ok && union.tails != nil && slices.ContainsFunc(union.inputs, isHistory)
	})
}

// relationRead is a scan or a page.
type relationRead struct {
	of    *relation.Desc
	waits bool
}

// readsOf lists those of a plan and its subqueries.
func readsOf(p planNode) (reads []relationRead) {
	walkWithSubqueries(p, func(p planNode) {
		if page, ok := p.(*readNode); ok {
			reads = append(reads, relationRead{page.pages.Desc(), page.args[readWait] != nil})
		} else if scan, ok := p.(*scanNode); ok {
			reads = append(reads, relationRead{scan.rel.Desc(), scan.follow})
		}
	}, func(expr) {})
	return reads
}

func hasWaitingRead(p planNode) bool {
	return slices.ContainsFunc(readsOf(p), func(read relationRead) bool { return read.waits })
}

// computesRange reports whether a step reads a relation to tell a tail which entries to read.
func computesRange(p planNode) bool {
	return slices.ContainsFunc(rangePlansOf(p), func(p planNode) bool { return readsOf(p) != nil })
}

// waitsWithinRange reports whether one part of a range may wait before another one is read.
func waitsWithinRange(p planNode) bool {
	plans := rangePlansOf(p)
	return len(plans) > 1 && slices.ContainsFunc(plans, hasWaitingRead)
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
