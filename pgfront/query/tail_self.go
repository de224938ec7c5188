package query

import "slices"

// A query may look for the entries of a tail whose key the stream did not have before:
//
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s)
//	SELECT * FROM tail('s') t LEFT JOIN s USING (k) WHERE s.entry_id IS NULL
//
// In the present, each entry would find itself, and the query would never return a row. So that side is read only once.

// matchesItself reports whether p has every entry that a tail returns, and each of the keys over the tail's rows is the
// same expression as its counterpart over the rows of p.
func matchesItself(tail, p planNode, tailKeys, keys []expr) bool {
	switch n := p.(type) {
	case *sortNode:
		return n.limit == nil && n.on == nil && matchesItself(tail, n.input, tailKeys, keys)
	case *appendNode:
		return slices.ContainsFunc(n.inputs, func(in planNode) bool { return matchesItself(tail, in, tailKeys, keys) })
	}
	all, ok := maybeWrappedScan(p)
	isFilter := func(p planNode) bool { _, is := p.(*filterNode); return is }
	if !ok || len(all.bounds) > 0 || slices.ContainsFunc(all.steps, isFilter) {
		return false
	}
	var met []expr // by each entry that can have a match
	same := slices.EqualFunc(tailKeys, keys, func(a, b expr) bool {
		own, a := overScan(tail, a)
		_, b = overScan(p, b)
		if own == nil || b == nil || !own.follow || own.rel.Desc().OID != all.rel.Desc().OID {
			return false
		}
		met = append(append(met, own.filter...), &nullTest{arg: b, not: true})
		return withoutUnionCast(a).String() == withoutUnionCast(b).String()
	})
	known := indexExprs(met)
	return len(keys) > 0 && same && !slices.ContainsFunc(all.filter, func(cond expr) bool { return known.find(cond) < 0 })
}

// overScan turns an expression over the rows of p into one over those of a scan. It returns nil unless there is one such scan.
func overScan(p planNode, e expr) (*scanNode, expr) {
	if c := bareColumn(e); c != nil {
		e = c
	}
	switch n := p.(type) {
	case *scanNode:
		return n, e
	case *joinNode:
		if n.onLeft(e) {
			return overScan(n.left, e)
		} else if n.onRight(e) {
			return overScan(n.right, rebase(e, -n.leftWidth))
		}
	case *cteNode:
		if treatsRowsAlone(n) {
			return overScan(p.children()[0], e)
		}
	case rowStep:
		if h, ok := n.pass(hint{cond: e}); ok {
			return overScan(p.children()[0], h.cond)
		}
	}
	return nil, nil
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
