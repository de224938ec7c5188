package query

import "slices"

// A query may look for the entries of a tail whose key the stream did not have before:
//
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s)
//	SELECT * FROM tail('s') t LEFT JOIN s USING (k) WHERE s.entry_id IS NULL
//
// In the present, each entry would find itself, and the query would never return a row. So that side is read only once.

// matchesItself reports whether p has every entry of the stream that a tail follows, and each of the keys over the
// tail's rows is the same column as its counterpart over the rows of p.
func matchesItself(tail, p planNode, tailKeys, keys []expr) bool {
	own, _ := maybeWrappedScan(tail) // it finds the scan of a tail too
	all, ok := maybeWrappedScan(p)
	isFilter := func(p planNode) bool { _, is := p.(*filterNode); return is }
	switch {
	case !ok || own.scanNode == nil || !own.follow || own.rel.Desc().OID != all.rel.Desc().OID:
		return false
	case len(all.filter)+len(all.bounds) > 0 || slices.ContainsFunc(all.steps, isFilter):
		return false
	}
	return len(keys) > 0 && slices.EqualFunc(tailKeys, keys, func(a, b expr) bool {
		if bareColumn(a) == nil || bareColumn(b) == nil {
			return false
		}
		i, isOwn := own.maybeColumn(bareColumn(a))
		j, isOther := all.maybeColumn(bareColumn(b))
		return isOwn && isOther && i == j
	})
}

// noteSelfMatches marks the IN subqueries in which each entry would find itself. cond is over the rows of input.
func noteSelfMatches(input planNode, cond expr) {
	walk(cond, func(e expr) bool {
		if in, ok := e.(*quantifiedQuery); ok {
			var own, others []expr
			for i, key := range in.keys {
				own, others = append(own, key.left), append(others, in.q.columnExpr(i))
			}
			in.q.hasTailEntries = matchesItself(input, in.q.plan, own, others)
		}
		return true
	})
}
