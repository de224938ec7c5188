package query

import "slices"

// A subquery that reads the followed stream once ends at the snapshot, so that it cannot drop the entry that first needs it.
// Where it cannot do that anyway, it runs late instead: in the present, when it is first needed. Released programs wait
// for an entry that way, and then read the stream:
//
//	SELECT (SELECT sum(amount) FROM s) FROM tail('s', 1000) LIMIT 1

// mayDropEntry reports whether a condition or a value may fail because a subquery in it has more rows. That is so where it
// meets the row below a negation, or in a comparison such as k > (SELECT max(k) FROM s).
func mayDropEntry(root, subquery expr) bool {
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
			turns = e.name == "<>" || operators[e.name].negated != ""
		}
		return turns && !isFixed(e) && contains(e, func(e expr) bool { return e == subquery })
	})
}

// checkOnce lets an uncorrelated subquery run late if it reads the stream of a tail of input. It is part of root, an
// expression over the rows of input. One that only chooses rows of a joined table keeps the snapshot.
func (s *selfReads) checkOnce(q *query, input planNode, root expr) {
	var columns []expr
	walk(root, func(e expr) bool {
		if _, ok := e.(*column); ok {
			columns = append(columns, e)
		}
		return true
	})
	tails := slices.DeleteFunc(s.traceTails(input, columns, nil), func(t tracedEntry) bool {
		return columns != nil && !t.ended && !slices.ContainsFunc(t.operands, func(e expr) bool { return e != nil })
	})
	reads := false
	walkWithSubqueries(q.plan, func(p planNode) {
		if scan, ok := p.(*scanNode); ok && s.tailsOf(scan, tails) != nil {
			reads, s.streams[scan.rel.Desc().OID] = true, true
		}
	}, func(expr) {})
	if reads {
		s.runLate(q.plan)
	}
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
