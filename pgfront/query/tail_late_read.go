package query

import "slices"

// A subquery that reads the followed stream once for the rows of its tail runs late: in the present, when a row first needs
// it. Released programs wait for an entry that way, and then read the stream:
//
//	SELECT (SELECT sum(amount) FROM s) FROM tail('s', 1000) LIMIT 1
//
// But k > (SELECT max(k) FROM s) would drop the entry that first needs it. So a comparison keeps the snapshot if that has all
// earlier entries, and NOT IN does, since it can only return more entries then.

// mayDropEntry reports whether a condition or a value may fail because a subquery in it has more rows. That is so where it
// meets the row below a negation, or where the row must exceed it, as in k > (SELECT max(k) FROM s).
func mayDropEntry(root, subquery expr) bool {
	has := func(e expr) bool { return contains(e, func(e expr) bool { return e == subquery }) }
	return contains(root, func(e expr) bool {
		turns := false
		switch e := e.(type) {
		case *negation, *boolTest, *nullTest, *rowComparison, *rowQuery:
			turns = true
		case *quantified:
			turns = e.all || e.compare.name != "="
		case *quantifiedQuery:
			turns = e.keys == nil
		case *call2:
			turns = (e.name == ">" || e.name == ">=") && has(e.right) || (e.name == "<" || e.name == "<=") && has(e.left)
		}
		return turns && !isFixed(e) && has(e)
	})
}

// isPositive reports whether a condition only joins a part of it to others by AND and OR.
func isPositive(cond, part expr) bool {
	j, ok := cond.(*junction)
	return cond == part || ok && slices.ContainsFunc(j.args, func(arg expr) bool { return isPositive(arg, part) })
}

// isAboutTail is false for a condition that only chooses rows of a joined table. That is read when the join begins.
func (s *selfReads) isAboutTail(cond expr, input planNode) bool {
	var columns []expr
	walk(cond, func(e expr) bool {
		if _, ok := e.(*column); ok {
			columns = append(columns, e)
		}
		return true
	})
	isTraced := func(e expr) bool { return e != nil }
	return columns == nil || slices.ContainsFunc(s.traceTails(input, columns, nil), func(t tracedEntry) bool {
		return t.ended || slices.ContainsFunc(t.operands, isTraced)
	})
}

// checkOnce checks an uncorrelated subquery that does not follow IN, and is needed for the rows of some tails.
func (s *selfReads) checkOnce(tails []tracedEntry, q *query, keepsSnapshot bool) {
	streams, areBounded := s.ownStreams(tails, q.plan)
	if streams != nil && (areBounded || !keepsSnapshot) {
		s.runLate(q.plan)
	}
	for _, stream := range streams {
		s.streams[stream] = s.streams[stream] || !areBounded
	}
	if tails != nil {
		s.readsOwn[q] = s.readsOwn[q] || streams != nil
	}
}

// runOthersLate lets the subqueries run late that read no stream of the tails for which they are needed.
func (s *selfReads) runOthersLate() {
	for q, readsOwn := range s.readsOwn {
		if !readsOwn && !sharesWith(q.plan) {
			s.runLate(q.plan)
		}
	}
}

// sharesWith reports whether a plan reads a WITH query that has other readers, which may need the snapshot.
func sharesWith(p planNode) (shares bool) {
	walkWithSubqueries(p, func(p planNode) { n, ok := p.(*cteNode); shares = shares || ok && *n.cte.uses > 1 }, func(expr) {})
	return shares
}

// checkSharedWith checks a WITH query that has the snapshot of a followed stream. The tail of another one may read it after
// a wait.
func (s *selfReads) checkSharedWith(n *cteNode) {
	if followed := s.run.followedStreams(); s.run.mayWait && len(followed) > 1 && *n.cte.uses > 1 {
		stopIfEnded(s.run.Ctx)
		for _, read := range readsOf(n) {
			s.streams[read.of.OID] = s.streams[read.of.OID] || !read.waits && followed[read.of.OID]
		}
	}
}

// ownStreams returns the streams of some tails that a plan reads. areBounded says that it names the last entry of each.
func (s *selfReads) ownStreams(tails []tracedEntry, p planNode) (streams []OID, areBounded bool) {
	areBounded = true
	walkWithSubqueries(p, func(p planNode) {
		if scan, ok := p.(*scanNode); ok && s.tailsOf(scan, tails) != nil {
			streams, areBounded = append(streams, scan.rel.Desc().OID), areBounded && scan.hasFixedEnd()
		}
	}, func(expr) {})
	return streams, areBounded
}

// hasFixedEnd reports whether entry_id has an upper bound that is the same for all outer rows.
func (n *scanNode) hasFixedEnd() bool {
	return slices.ContainsFunc(n.bounds, func(b bound) bool {
		return b.isLast() && !contains(b.value, isOuterColumn) && !correlates(b.value)
	})
}

// runLate marks a plan with all its parts, which must see the same entries.
func (s *selfReads) runLate(p planNode) {
	walkWithSubqueries(p, func(p planNode) { s.late[lateKey(p)] = true }, func(expr) {})
}

// lateKey is the same for all readers of a WITH query, even if they have copies of it.
func lateKey(p planNode) any {
	if n, ok := unmeasured(p).(*cteNode); ok {
		return n.cte.uses
	}
	return unmeasured(p)
}

// haveEnded reports whether the tails have no more entries when the rows of their plan begin.
func haveEnded(tails []tracedEntry) bool {
	return !slices.ContainsFunc(tails, func(t tracedEntry) bool { return !t.ended })
}

// continueSnapshot reports whether the first row of each tail is the first entry after the snapshot.
func continueSnapshot(tails []tracedEntry) bool {
	return !slices.ContainsFunc(tails, func(t tracedEntry) bool {
		return t.ended || t.scan.hasFirstEntry() || len(t.conds) > len(t.scan.bounds)
	})
}
