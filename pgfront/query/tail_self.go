package query

import "slices"

// A query may look for the entries of a tail whose key the stream did not have before:
//
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s)
//	SELECT * FROM tail('s') t LEFT JOIN s USING (k) WHERE s.entry_id IS NULL
//
// In the present, each entry would find itself, and the query would never return a row. So that side is read only once.

// selfMatch tells whether each entry of a tail finds itself among the rows of another plan.
type selfMatch int

const (
	notItself   selfMatch = iota
	maybeItself           // the keys may come from the same column, but not by expressions that can be compared
	itself
)

// noteTailKeys traces the left sides of the IN subqueries in cond, which is over the rows of input. A plan may have several
// copies of a condition, not all of which are about a tail.
func noteTailKeys(input planNode, cond expr) {
	walk(cond, func(e expr) bool {
		if in, ok := e.(*quantifiedQuery); ok && !slices.ContainsFunc(in.q.tailKeys, scanKey.isOfTail) {
			in.q.tailKeys = mapped(in.keys, func(k joinKey) scanKey { return overScan(input, k.left) })
		}
		return true
	})
}

// mayFindItself reports whether the subquery could have, in the present, the tail's entry that it is compared with.
func (x *quantifiedQuery) mayFindItself(r *run) bool {
	if slices.ContainsFunc(x.keys, func(k joinKey) bool { return contains(k.left, isOuterColumn) }) { // of unknown origin
		all := scanOfEveryEntry(x.q.plan)
		return all != nil && r.isFollowed(all) && len(all.filter) == 0
	}
	keys := make([]expr, len(x.q.tailKeys))
	for i := range keys {
		keys[i] = x.q.columnExpr(i)
	}
	return r.matchesItself(x.q.tailKeys, x.q.plan, keys) != notItself
}

// matchesItself compares the keys of a tail with their counterparts over the rows of p.
func (r *run) matchesItself(tailKeys []scanKey, p planNode, keys []expr) selfMatch {
	if union, ok := unmeasured(unsorted(p)).(*appendNode); ok {
		return slices.Max(mapped(union.inputs, func(in planNode) selfMatch { return r.matchesItself(tailKeys, in, keys) }))
	}
	all := scanOfEveryEntry(p)
	if all == nil || !r.isFollowed(all) || len(keys) == 0 {
		return notItself
	}
	match := itself
	var met []expr // by each entry that can have a match
	for i, own := range tailKeys {
		other := overScan(p, keys[i]).e
		if other == nil || !own.isOfTail() || (own.scan.name == nil && own.scan.rel.Desc().OID != all.rel.Desc().OID) {
			return notItself
		}
		match = min(match, matchOfKeys(own.e, other))
		met = append(append(met, mapped(own.scan.filter, own.scan.byName)...), &nullTest{arg: other, not: true})
	}
	known := indexExprs(met)
	if slices.ContainsFunc(all.filter, func(cond expr) bool { return known.find(all.byName(cond)) < 0 }) {
		return notItself
	}
	return match
}

// matchOfKeys compares two expressions over the same entry.
func matchOfKeys(a, b expr) selfMatch {
	isDerived := func(e expr) bool { _, is := e.(*derived); return is }
	isColumnOfB := func(e expr) bool {
		c, ok := e.(*named)
		return ok && contains(b, func(e expr) bool { other, ok := e.(*named); return ok && other.name == c.name })
	}
	switch exact := !contains(a, isDerived) && !contains(b, isDerived); {
	case exact && withoutUnionCast(a).String() == withoutUnionCast(b).String():
		return itself
	case !exact && contains(a, isColumnOfB):
		return maybeItself
	}
	return notItself
}

// unsorted returns the input of a sort that drops no rows. It returns any other step as it is.
func unsorted(p planNode) planNode {
	if n, ok := unmeasured(p).(*sortNode); ok && n.limit == nil && n.on == nil {
		return n.input
	}
	return p
}

// scanOfEveryEntry returns the scan from which p makes its rows, if only that scan's filter drops any. Otherwise it returns nil.
func scanOfEveryEntry(p planNode) *scanNode {
	switch n := unmeasured(unsorted(p)).(type) {
	case *scanNode:
		if !n.follow && len(n.bounds) == 0 {
			return n
		}
	case *joinNode:
		if n.lateral && len(n.conds) == 0 && !hasScan(n.right, func(*scanNode) bool { return true }) {
			return scanOfEveryEntry(n.left)
		}
	case *projectSetNode:
		return scanOfEveryEntry(n.input)
	case *filterNode:
	default:
		if treatsRowsAlone(n) {
			return scanOfEveryEntry(n.children()[0])
		}
	}
	return nil
}
