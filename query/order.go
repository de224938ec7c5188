package query

import "slices"

// ordering is a requested order of rows. It is pushed down the plan to the scans that can serve it. There are two
// kinds.
//
// An exact ordering replaces a sort. It passes only steps that preserve the order of their input, and must reach a
// scan that can be read in that order.
//
// An inexact ordering belongs to a sort that stays in the plan, but needs only its first rows. It has a single key. It
// passes a step if, for any value of the key, the step's output up to that value depends only on its input up to that
// value. This holds for joins, UNION ALL, groupings by the key, and windows that look only a few rows ahead. The scans
// then skip the rows beyond the horizon, which is the last value of the key that the sort can still need.
type ordering struct {
	keys  []sortKey // in terms of the rows of the step that the ordering has reached
	exact bool

	// entersSubqueries lets the ordering pass the projection of a subquery in FROM. entersWith lets it enter a WITH
	// query.
	entersSubqueries, entersWith bool

	path orderPath

	// atScan returns a scan that serves the ordering, or nil.
	atScan func(*scanNode, ordering) *scanNode
}

// orderPath describes the steps between a scan and the step that has asked for its order.
type orderPath struct {
	isNested    bool // a step is a projection
	changesRows bool // the steps may return more or fewer rows than the scan
	readsAhead  bool // a step reads many rows before it returns the first
	mayFail     bool // a step may fail for a row that the scan could skip
	margin      int  // how many later rows of the scan may affect a row, as with lead()

	// combinesRows says that a step computes a value from several rows, as a grouping does. The value may depend on
	// the direction of the scan. It may also be wrong, or fail, if the horizon tightens during the scan, and so removes
	// only some of those rows.
	combinesRows bool
}

// push returns a copy of p whose scans serve the ordering. If none does, it returns p and false.
func (o ordering) push(p planNode) (_ planNode, ok bool) {
	switch n := p.(type) {
	case *scanNode:
		if scan := o.atScan(n, o); scan != nil {
			return scan, true
		}
	case *cteNode:
		if o.entersWith && treatsRowsAlone(n) && (o.exact || !n.cte.isShared()) {
			if plan, ok := o.push(n.cte.q.plan); ok {
				return n.reading(plan), true
			}
		}
	case *lookupNode:
		return o.intoLookup(n)
	case *joinNode:
		return o.intoJoin(n)
	case step:
		if below, passes := o.below(n); passes {
			inputs := slices.Clone(n.children())
			for i, in := range inputs {
				var serves bool
				inputs[i], serves = below.push(in)
				ok = ok || serves
			}
			if ok {
				return n.with(inputs), true
			}
		}
	}
	return p, false
}

// intoLookup pushes the ordering into a lookupNode. It never lets the input of the hash table skip rows, since that
// table serves all enclosing rows.
func (o ordering) intoLookup(n *lookupNode) (_ planNode, ok bool) {
	out := *n
	o.path.changesRows = true
	if o.path.margin > 0 {
		return n, false
	}
	if out.each, ok = o.push(n.each); ok && o.exact {
		out.all, ok = o.push(n.all)
	}
	if !ok {
		return n, false
	}
	return &out, true
}

// intoJoin pushes the ordering into the side of a join that has the key. It does not enter the nullable side of an
// outer join, where skipped rows would be replaced with nulls.
func (o ordering) intoJoin(n *joinNode) (_ planNode, ok bool) {
	if o.exact || o.path.margin > 0 {
		return n, false
	}
	out, key := *n, o.keys[0]
	o.path.changesRows, o.path.readsAhead = true, true
	o.path.mayFail = o.path.mayFail || n.lateral || slices.ContainsFunc(n.conds, mayFail)
	switch {
	case n.onLeft(key.e) && !n.preserves(rightSide):
		out.left, ok = o.push(n.left)
	case n.onRight(key.e) && !n.preserves(leftSide) && !n.lateral:
		key.e = rebase(key.e, -n.leftWidth)
		o.keys = []sortKey{key}
		out.right, ok = o.push(n.right)
	}
	if !ok {
		return n, false
	}
	return &out, true
}

// The method below returns the ordering in terms of the inputs of a step. ok is false if the ordering cannot pass the
// step.
func (o ordering) below(p step) (_ ordering, ok bool) {
	_, projects := p.(*projectNode)
	_, isRowStep := p.(rowStep)
	_, unites := p.(*appendNode)
	exprs := expressionsOf(p)
	// A volatile condition in the query's own WHERE does not prevent ORDER BY from choosing the direction of the scan.
	isOwn := o.exact && !o.path.isNested && !projects
	if o.exact && !isRowStep || projects && !o.entersSubqueries || !isOwn && slices.ContainsFunc(exprs, isVolatile) {
		return o, false
	}
	switch n := p.(type) {
	case *projectNode, *dropColumnsNode, *frameNode, *oneTimeFilterNode:
	case *windowNode:
		margin, ok := n.marginAfter(o.keys[0])
		if !ok || margin > 0 && o.path.margin > 0 { // margins do not add up: windows may put peers in different orders
			return o, false
		}
		o.path.changesRows, o.path.margin = true, max(o.path.margin, margin)
	default:
		o.path.changesRows = true
		if o.path.margin > 0 {
			return o, false
		}
	}
	o.path.isNested = o.path.isNested || projects
	if isRowStep {
		o.path.mayFail = o.path.mayFail || slices.ContainsFunc(p.(rowStep).evaluates(), mayFail)
	} else if !unites {
		o.path.readsAhead, o.path.combinesRows, o.path.mayFail = true, true, true
	}
	o.keys = slices.Clone(o.keys)
	for i := range o.keys {
		if o.keys[i].e, ok = keyBelow(p, o.keys[i], o.exact); !ok {
			return o, false
		}
	}
	return o, true
}

// keyBelow rewrites a sort key in terms of the inputs of a step. ok is false if the key cannot pass the step. A key
// passes a step under the same rules as a hint that reads the key.
func keyBelow(p step, key sortKey, exact bool) (_ expr, ok bool) {
	h := hint{cond: slotsAsColumns(key.e)}
	if _, _, reads := columnRange(h.cond); !reads || contains(h.cond, isOuterColumn) || mayHaveEffects(h.cond) {
		_, projects := p.(*projectNode)
		return key.e, exact && !projects // such a key matters only if no earlier sort key is unique
	}
	switch p.(type) {
	case *filterNode, *windowNode:
		return h.cond, true
	}
	h, ok = p.pass(h)
	return h.cond, ok
}

// inScanOrder serves as the function atScan of an exact ordering.
func inScanOrder(n *scanNode, o ordering) *scanNode {
	if n.follow && (o.path.isNested || o.keys[0].desc) || !n.hasOrder(o.keys) {
		return nil
	}
	out := n.clone()
	out.desc, out.order = o.keys[0].desc, o.keys
	return out
}

// hasOrder reports whether the scan returns its rows in the order of keys, when it is read in the direction of the
// first key.
//
// entry_id is unique, so any keys after it do not matter. The same holds for the version of a single key, and for the
// name in a relation that is ByName. appended_at rises with entry_id but is not unique, so the keys after it must be
// checked too.
func (n *scanNode) hasOrder(keys []sortKey) bool {
	if !n.follow && slices.ContainsFunc(keys, func(k sortKey) bool { return isVolatile(k.e) }) {
		return false // the sort must evaluate this key
	}
	d := n.rel.Desc()
	for _, k := range keys {
		c, ok := k.e.(*column)
		switch {
		case !ok || k.desc != keys[0].desc:
			return false
		case c.index == d.EntryID, c.index == n.versionColumn(), d.ByName && c.index == 0 && !k.desc:
			return true
		case c.index != d.AppendedAt:
			return false
		}
	}
	return true
}
