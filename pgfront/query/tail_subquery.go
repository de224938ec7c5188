package query

// A tail in the subquery of an expression does not make its statement follow, so all tables keep the snapshot:
//
//	SELECT * FROM s WHERE entry_id = (SELECT entry_id FROM tail('s') LIMIT 1)
//
// This finds no row. But other forms are right only with the snapshot, such as NOT EXISTS over the tail's own stream, and
// released programs may run them. So the statement gets hazard.TailInSubquery.

// checkTailInSubquery is called when a tail begins. start has the expressions that say where, which are meant to see the
// snapshot.
func (r *run) checkTailInSubquery(start []expr) {
	keepsUp := r.follows && (r.moment == besideTail || r.moment == atPresent)
	if keepsUp || r.hasTailInSubquery || r.snapshot == nil {
		return
	}
	r.hasTailInSubquery = true
	if countTableScans(r.root) > countTableScans(planOf(start)) {
		r.snapshot.NoteTailInSubquery()
	}
}

// countTableScans counts the scans of streams in a plan and its subqueries, without the tails.
func countTableScans(p planNode) (count int) {
	walkWithSubqueries(p, func(p planNode) {
		if scan, ok := p.(*scanNode); ok && !scan.follow && scan.rel.Desc().EntryID >= 0 {
			count++
		}
	}, func(expr) {})
	return count
}

// planOf returns a plan for the walks that are to visit some expressions.
func planOf(exprs []expr) planNode { return &valuesNode{rows: [][]expr{exprs}} }
