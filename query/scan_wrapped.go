package query

import "slices"

// wrappedScan is the scan of a stream below steps that only filter its rows and choose columns, as a simple subquery or
// WITH query does.
type wrappedScan struct {
	*scanNode
	steps []planNode // the outermost first
}

// maybeWrappedScan returns the scan from which the rows of p come. ok is false for a tail, and if a step's result
// depends on which other rows it sees.
func maybeWrappedScan(p planNode) (w wrappedScan, ok bool) {
	for ; treatsRowsAlone(p); p = p.children()[0] {
		w.steps = append(w.steps, p)
	}
	w.scanNode, ok = p.(*scanNode)
	return w, ok && !w.follow && w.rel.Desc().EntryID >= 0
}

// treatsRowsAlone reports whether a step maps each input row to at most one output row, independently of the other
// rows.
func treatsRowsAlone(p planNode) bool {
	if n, ok := p.(*cteNode); ok {
		return !n.cte.volatile && !n.cte.materialized
	}
	n, ok := p.(rowStep)
	return ok && !slices.ContainsFunc(n.evaluates(), isVolatile)
}

// The method around returns a copy of the steps, with the given scan in place of the original scan.
func (w wrappedScan) around(scan scanNode) (p planNode) {
	p = &scan
	for _, outer := range slices.Backward(w.steps) {
		if reader, ok := outer.(*cteNode); ok {
			p = reader.reading(p)
		} else {
			p = outer.(step).with([]planNode{p})
		}
	}
	return p
}
