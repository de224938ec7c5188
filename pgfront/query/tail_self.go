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

// noteTailKeys traces the left sides of a step's IN subqueries. A plan may have several copies of a condition, not all of
// which are about a tail.
func (a *analyzer) noteTailKeys(p planNode) {
	wanted := func(scan *scanNode) bool { a.work.step(1); return scan.follow }
	input := p
	if inputs := p.children(); len(inputs) == 1 {
		input = inputs[0]
	}
	conds := conditionsOf(p)
	for _, e := range expressionsOf(p) {
		walk(e, func(e expr) bool {
			if in, ok := e.(*quantifiedQuery); ok && !slices.ContainsFunc(in.q.tailKeys, scanKey.isOfTail) {
				in.q.tailKeys = mapped(in.keys, func(k joinKey) scanKey { return overScan(input, k.left, wanted) })
				in.q.required = slices.ContainsFunc(in.q.tailKeys, scanKey.isOfTail) && slices.Contains(conds, e)
			}
			return true
		})
	}
}

// mayFindItself reports whether the subquery would have, in the present, the tail's entry that it is compared with. A doubt
// is enough, unless the query wants the entries that are found.
func (x *quantifiedQuery) mayFindItself(r *run) bool {
	keys, tailKeys := make([]expr, len(x.keys)), x.q.tailKeys
	for i, key := range x.keys {
		keys[i] = rewrite(key.right, func(e expr) expr {
			if s, ok := e.(*slot); ok && slices.Contains(x.slots, s) {
				return x.q.columnExpr(slices.Index(x.slots, s))
			}
			return nil
		})
		if contains(key.left, isOuterColumn) {
			tailKeys = nil
		} else if len(x.q.tailKeys) != len(x.keys) { // it is not about the rows of a tail
			return false
		}
	}
	match := r.matchesItself(tailKeys, x.q.plan, keys)
	return match == itself || (match == maybeItself && !x.q.required)
}

// matchesItself compares the keys of a tail with their counterparts over the rows of p. tailKeys is nil if their origin is
// unknown.
func (r *run) matchesItself(tailKeys []scanKey, p planNode, keys []expr) selfMatch {
	if len(keys) == 0 {
		return notItself
	}
	match, others := itself, mapped(keys, func(key expr) scanKey { return overScan(p, key, r.isFollowed) })
	var met []expr // by each entry of the tail
	for i, other := range others {
		switch {
		case other.scan == nil || other.scan != others[0].scan || !r.isFollowed(other.scan):
			return notItself
		case tailKeys == nil:
			match = maybeItself
		case !tailKeys[i].mayFollow(other.scan):
			return notItself
		default:
			match = min(match, matchOfKeys(tailKeys[i].e, other.e))
			met = mapped(tailKeys[i].scan.filter, tailKeys[i].scan.byName)
		}
	}
	if r.selectsEntries(p, others, indexExprs(met)) {
		return notItself
	}
	return match
}

// matchOfKeys compares two expressions over the same entry.
func matchOfKeys(a, b expr) selfMatch {
	isDerived := func(e expr) bool { _, is := e.(*derived); return is }
	switch exact := !contains(a, isDerived) && !contains(b, isDerived); {
	case exact && withoutUnionCast(a).String() == withoutUnionCast(b).String():
		return itself
	case !exact && slices.ContainsFunc(namesIn(a), func(name string) bool { return slices.Contains(namesIn(b), name) }):
		return maybeItself
	}
	return notItself
}

// selectsEntries reports whether the conditions of p may prefer another entry of the keys' scan to the tail's own, as
// kind = 'cancelled' does. One on the keys, on entry_id or appended_at, or one that the tail has too, does not.
func (r *run) selectsEntries(p planNode, keys []scanKey, met *exprIndex) (selects bool) {
	scan, texts := keys[0].scan, indexExprs(mapped(keys, func(k scanKey) expr { return k.e }))
	desc, isScan := scan.rel.Desc(), func(s *scanNode) bool { return r.isFollowed(s) && s == scan }
	check := func(e expr) bool {
		if met.find(e) >= 0 || texts.find(e) >= 0 {
			return false
		}
		if c, ok := e.(*namedColumn); ok && c.index != desc.EntryID && c.index != desc.AppendedAt {
			selects = true
		}
		return true
	}
	walkPlan(p, func(p planNode) bool {
		for _, cond := range conditionsOf(p) {
			for _, k := range partsOverScan(p, cond, isScan) {
				walk(k.e, check)
			}
		}
		return !selects
	})
	return selects
}
