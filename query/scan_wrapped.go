package query

import "slices"

// wrappedScan is the scan of a stream below steps that only filter its rows and choose columns, as a simple subquery or
// WITH query does. Those steps keep the order of the scan, so a reader of the first or last rows can stop early.
type wrappedScan struct {
	*scanNode
	steps []planNode // the outermost first
}

// maybeWrappedScan returns the scan whose rows p has. ok is false for a tail, and if it matters how many rows a step sees.
func maybeWrappedScan(p planNode) (w wrappedScan, ok bool) {
	for ; treatsRowsAlone(p); p = p.children()[0] {
		w.steps = append(w.steps, p)
	}
	w.scanNode, ok = p.(*scanNode)
	return w, ok && !w.follow && w.rel.Desc().EntryID >= 0
}

// treatsRowsAlone reports whether a step makes at most one row of each row of its input, whatever the other rows are.
func treatsRowsAlone(p planNode) bool {
	if n, ok := p.(*cteNode); ok {
		return !n.cte.volatile && !n.cte.materialized
	}
	n, ok := p.(rowStep)
	return ok && !slices.ContainsFunc(n.evaluates(), isVolatile)
}

// maybeColumn returns the column of the scan that e is, an expression over the rows of the outermost step.
func (w wrappedScan) maybeColumn(e expr) (index int, ok bool) {
	c, ok := e.(*column)
	for _, step := range w.steps {
		if project, projects := step.(*projectNode); projects && ok {
			c, ok = project.exprs[c.index].(*column)
		}
	}
	if !ok {
		return 0, false
	}
	return c.index, true
}

// around returns a copy of the steps that reads another scan.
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

// versionColumn is that of the scan once the conditions of the steps have reached it.
func (w wrappedScan) versionColumn() int {
	if key := w.rel.Desc().Key; len(w.steps) > 0 && key != nil && key.Version > 0 {
		s := simplifier{simplifies: true, narrows: true, work: &work{}, effort: maxEffort}
		w, _ = maybeWrappedScan(s.step(w.steps[0], demand{}))
	}
	return w.scanNode.versionColumn()
}

// maybeInEntryOrder returns a plan that has the rows of p in the order of keys without sorting them, if that is the order
// of a wrapped scan.
func maybeInEntryOrder(p planNode, keys []sortKey) (_ planNode, ok bool) {
	if len(keys) == 0 {
		return nil, false
	}
	w, ok := maybeWrappedScan(p)
	if !ok {
		return nil, false
	}
	scan := *w.scanNode
	scan.desc, scan.order = keys[0].desc, slices.Clone(keys)
	for i, key := range keys {
		index, ok := w.maybeColumn(key.e)
		if !ok {
			return nil, false
		}
		scan.order[i].e = &column{index: index, t: key.e.typ(), typmod: -1}
	}
	return w.around(scan), followsEntries(scan.order, &scan)
}
