package query

// The rows that a transaction has inserted lack some values until it commits, such as the entry_id in a shared stream.
// ORMs select all columns, so a query may list those columns, and gets nulls for them. But a result that is computed
// from such a null would be wrong, so the relation refuses a scan that needs the value: see relation.ScanSpec.Needed.

// markNeeded tells the scans of a statement which of their columns affect the result. root may be nil. It runs before
// the plans are simplified, and the copies of a scan share the marks.
func (a *analyzer) markNeeded(root planNode) {
	seen := map[*cte]bool{}
	if root != nil && a.targets != nil { // INSERT would store the null
		markNeeded(root, nil, seen)
	} else if root != nil {
		markNeeded(root, columnSet{}, seen)
	}
	for _, q := range a.subqueries {
		var columns columnSet
		if len(q.columns) == 0 { // as in EXISTS
			columns = columnSet{}
		}
		markNeeded(q.plan, columns, seen)
	}
}

// markNeeded marks the needed columns in the scans below p. The parameter columns is the set of p's own columns that
// are needed.
func markNeeded(p planNode, columns columnSet, seen map[*cte]bool) {
	switch n := p.(type) {
	case *scanNode:
		columns = columns.with(append(keyExprs(n.order), n.conditions()...)...)
		for i := range n.needed {
			n.needed[i] = n.needed[i] || (columns.has(i) && (columns != nil || n.used[i]))
		}
		return
	case *joinNode:
		left, right := columns.with(n.conds...).with(n.lateralReads...).split(n.leftWidth)
		markNeeded(n.left, left, seen)
		markNeeded(n.right, right, seen)
		return
	case *lookupNode: // the plan in n.all consists of copies of the same scans
		markNeeded(n.each, columns, seen)
		return
	case *cteNode:
		if *n.cte.uses > 1 { // visiting it for each reader could take exponential time
			if seen[n.cte] {
				return
			}
			seen[n.cte], columns = true, nil
		}
	case *projectNode:
		columns = n.needs(columns)
		for _, e := range n.exprs {
			if _, lists := e.(*column); !lists {
				columns = columns.with(e)
			}
		}
	case step:
		columns = n.needs(columns)
	default:
		columns = nil
	}
	for _, input := range p.children() {
		markNeeded(input, columns, seen)
	}
}
