package query

import "slices"

// A tail in the subquery of an expression does not make its statement follow, and neither does a page of walle.read(). Both
// return entries that are newer than the snapshot, which the statement's tables keep:
//
//	SELECT * FROM s WHERE entry_id = (SELECT entry_id FROM tail('s') LIMIT 1)
//
// This finds no row. But other forms are right only with the snapshot, such as NOT EXISTS over the tail's own stream, and
// released programs may run them. So the statement gets hazard.LaggingTable.

// checkLagging is called whenever a tail or a page begins.
func (r *run) checkLagging() {
	if r.hasCheckedLagging || r.snapshot == nil {
		return
	}
	r.hasCheckedLagging = true
	plans, lags := []planNode{r.root}, false
	walkWithSubqueries(r.root, func(p planNode) { lags = lags || r.keepsTableAtSnapshot(p) }, func(e expr) {
		if q := queryOf(e); q != nil && follows(q.plan) {
			plans = append(plans, q.plan)
		}
	})
	if lags || (!r.follows || len(plans) > 1) && r.readsTable(plans...) {
		r.snapshot.NoteLaggingTable()
	}
}

// keepsTableAtSnapshot finds the steps that do so beside newer entries even in a statement that follows.
func (r *run) keepsTableAtSnapshot(p planNode) bool {
	switch n := p.(type) {
	case *joinNode:
		return n.leftMoment == atSnapshot && !n.leftOnlyStarts() && r.readsTable(n.left)
	case *appendNode:
		return n.tails != nil && slices.ContainsFunc(n.inputs, func(in planNode) bool {
			return !follows(in) && hasPage(in) && r.readsTable(in)
		})
	}
	return false
}

// readsTable reports whether some plans or their subqueries scan a stream, other than to say where a tail or a page begins.
func (r *run) readsTable(plans ...planNode) (reads bool) {
	seen := map[*query]bool{}
	var all planWalk
	visitExpr := func(e expr) bool {
		if q := queryOf(e); q != nil && !seen[q] {
			seen[q] = true
			all.walk(q.plan)
		}
		return true
	}
	all.visit = func(p planNode) bool {
		stopIfEnded(r.Ctx)
		if scan, ok := p.(*scanNode); ok && !scan.follow && scan.rel.Desc().EntryID >= 0 {
			reads = true
		}
		for _, e := range rowExpressionsOf(p) {
			walk(e, visitExpr)
		}
		if join, ok := p.(*joinNode); ok && join.leftOnlyStarts() {
			all.walk(join.right)
			return false
		}
		return !reads
	}
	for _, p := range plans {
		all.walk(p)
	}
	return reads
}

// leftOnlyStarts reports whether the left side only gives arguments to a tail or a page, as a table of positions does.
func (n *joinNode) leftOnlyStarts() bool {
	readsLeft := func(cond expr) bool { return !isFixed(cond) && !n.onRight(cond) }
	return n.lateral && (n.rightFollows || hasPage(n.right)) && !slices.ContainsFunc(n.conds, readsLeft) && !hasStep(n.right, n.filtersByLeft)
}

// filtersByLeft reports whether a step of the right side chooses or makes rows by a column of the left one.
func (n *joinNode) filtersByLeft(p planNode) (filters bool) {
	if _, onlyReturns := p.(*projectNode); onlyReturns {
		return false
	}
	noteNested := func(e expr) {
		outer, ok := e.(*outerColumn)
		isSame := func(read expr) bool { c, ok := read.(*column); return ok && c.name == outer.name }
		filters = filters || ok && outer.level > 1 && slices.ContainsFunc(n.lateralReads, isSame)
	}
	for _, e := range rowExpressionsOf(p) {
		walk(e, func(e expr) bool {
			if q := queryOf(e); q != nil && q.correlated {
				walkWithSubqueries(q.plan, func(planNode) {}, noteNested)
			}
			filters = filters || isOuterColumn(e)
			return true
		})
	}
	return filters
}

func hasPage(p planNode) bool {
	return hasStep(p, func(p planNode) bool { _, is := p.(*readNode); return is })
}
