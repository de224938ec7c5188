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
	plans := []planNode{r.root}
	walkWithSubqueries(r.root, func(planNode) {}, func(e expr) {
		if q := queryOf(e); q != nil && follows(q.plan) {
			plans = append(plans, q.plan)
		}
	})
	if (!r.follows || len(plans) > 1) && readsTable(plans...) {
		r.snapshot.NoteLaggingTable()
	}
}

// readsTable reports whether some plans or their subqueries scan a stream, other than to say where a tail or a page begins.
func readsTable(plans ...planNode) (reads bool) {
	seen := map[*query]bool{}
	addSubquery := func(e expr) bool {
		if q := queryOf(e); q != nil && !seen[q] {
			seen[q], plans = true, append(plans, q.plan)
		}
		return true
	}
	for i := 0; i < len(plans) && !reads; i++ {
		walkPlan(plans[i], func(p planNode) bool {
			switch n := p.(type) {
			case *scanNode:
				reads = reads || !n.follow && n.rel.Desc().EntryID >= 0
			case *joinNode:
				if n.leftOnlyStarts() {
					plans = append(plans, n.right)
					return false
				}
			}
			for _, e := range rowExpressionsOf(p) {
				walk(e, addSubquery)
			}
			return true
		})
	}
	return reads
}

// leftOnlyStarts reports whether the left side only gives arguments to a tail or a page, as a table of positions does.
func (n *joinNode) leftOnlyStarts() bool {
	_, isPage := unmeasured(unfiltered(n.right)).(*readNode)
	readsLeft := func(cond expr) bool { return !isFixed(cond) && !n.onRight(cond) }
	return n.lateral && (isPage || n.rightFollows) && !slices.ContainsFunc(n.conds, readsLeft)
}
