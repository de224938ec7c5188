package query

import "slices"

// The range of a tail goes by the snapshot, so that the tail continues a history. But released programs also wait for an
// entry, and then look up where to begin or end:
//
//	SELECT count(*) FROM tail('ready', 1) WHERE entry_id <= 1 UNION ALL SELECT … FROM tail('s', (SELECT max(next) FROM done))
//
// So after a wait, a range that is read from a stream shows the present, unless the statement has that stream's history too.
// Either may be a surprise, and gets hazard.LateTail.

// momentOfRange is the moment for what tells a tail or a continuous walle.read() which entries to read.
func (r *run) momentOfRange(p planNode) moment {
	if !r.hasWaited || !r.follows || r.moment != besideTail || r.snapshot == nil || !computesRange(p) {
		return atSnapshot
	}
	r.snapshot.NoteLateRange()
	continuesHistory := func(read streamRead) bool {
		return (r.followedStreams()[read.stream] || hasComputedName(p)) && r.hasHistory(read.stream)
	}
	if slices.ContainsFunc(readsOfRange(p), continuesHistory) {
		return atSnapshot
	}
	return afterWait
}

// opensInOrder reports whether a plan with a tail must not be opened ahead of the parts before it, since these may wait.
func (r *run) opensInOrder(p planNode) bool {
	stopIfEnded(r.Ctx)
	if !r.mayWait || !r.follows || r.snapshot == nil || !hasStep(p, computesRange) {
		return false
	}
	if hasComputedName(p) { // its stream is pinned late
		r.snapshot.NoteLateRange()
	}
	return true
}

// hasHistory reports whether a branch of UNION ALL reads a stream, and does not wait for its entries.
func (r *run) hasHistory(stream OID) bool {
	isHistory := func(in planNode) bool {
		stopIfEnded(r.Ctx)
		return !follows(in) && slices.Contains(readsOf(in), streamRead{stream: stream})
	}
	return hasStep(r.root, func(p planNode) bool {
		union, ok := p.(*appendNode)
		return ok && union.tails != nil && slices.ContainsFunc(union.inputs, isHistory)
	})
}

func hasComputedName(p planNode) bool {
	return hasScan(p, func(scan *scanNode) bool { return scan.name != nil })
}

// streamRead is a scan or a page.
type streamRead struct {
	stream OID
	waits  bool
}

// readsOf lists those of a plan and its subqueries.
func readsOf(p planNode) (reads []streamRead) {
	walkWithSubqueries(p, func(p planNode) {
		if page, ok := p.(*readNode); ok {
			reads = append(reads, streamRead{page.pages.Desc().OID, page.args[readWait] != nil})
		} else if scan, ok := p.(*scanNode); ok && scan.rel.Desc().EntryID >= 0 {
			reads = append(reads, streamRead{scan.rel.Desc().OID, scan.follow})
		}
	}, func(expr) {})
	return reads
}

func computesRange(p planNode) bool { return readsOfRange(p) != nil }

// readsOfRange lists the reads by which a step tells a tail which entries to read.
func readsOfRange(p planNode) (reads []streamRead) {
	if join, ok := p.(*joinNode); ok && join.leftMoment == atSnapshot {
		return readsOf(join.left)
	}
	for _, q := range rangeQueriesOf(p) {
		reads = append(reads, readsOf(q.plan)...)
	}
	return reads
}

// rangeQueriesOf returns the subqueries in the arguments and bounds of a tail or a continuous walle.read().
func rangeQueriesOf(p planNode) (queries []*query) {
	if tailOf(p) == nil {
		return nil
	}
	forRows := rowExpressionsOf(p)
	for _, e := range expressionsOf(p) {
		walk(e, func(part expr) bool {
			if q := queryOf(part); q != nil && !slices.Contains(forRows, e) {
				queries = append(queries, q)
			}
			return true
		})
	}
	return queries
}
