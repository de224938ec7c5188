package query

// push applies conditions to the rows of p. It pushes each as far down as it can without changing its meaning, ideally
// into the bounds of a scan or the keys of a join.
func (a *analyzer) push(p planNode, conds []expr) planNode {
	if len(conds) == 0 {
		return p
	}
	var down, here, once []expr
	for _, c := range conds {
		a.work.step(1)
		if fixed, ok := c.(*constant); ok && !fixed.value.IsTrue() {
			return &emptyNode{input: p}
		}
		_, scans := p.(*scanNode)
		switch {
		case isFixed(c) && !hasSubquery(c):
			once = append(once, c)
		case hasSubquery(c) && (correlates(c) || !scans && !a.boundsTail(p, c)) || isVolatile(c):
			here = append(here, c)
		default:
			down = append(down, c)
		}
	}
	if len(down) > 0 {
		p = a.pushSimple(p, down)
	}
	p = filtered(p, here)
	if len(once) > 0 {
		p = &oneTimeFilterNode{input: p, cond: conjunction(once)}
	}
	return p
}

func (a *analyzer) pushSimple(p planNode, conds []expr) planNode {
	switch n := p.(type) {
	case *scanNode:
		return n.restrict(conds)
	case *frameNode:
		deeper := mapped(conds, func(c expr) expr { return deepen(c, 1) })
		return &frameNode{input: a.pushSimple(n.input, deeper)}
	case *joinNode:
		return a.pushIntoJoin(n, conds)
	case *oneTimeFilterNode:
		return &oneTimeFilterNode{input: a.pushSimple(n.input, conds), cond: n.cond}
	case *projectNode:
		return a.pushIntoProjection(n, conds)
	}
	return filtered(p, conds)
}

// pushIntoProjection pushes down the conditions that read only columns which the projection passes through unchanged.
func (a *analyzer) pushIntoProjection(n *projectNode, conds []expr) planNode {
	var down, above []expr
	for _, c := range conds {
		if (hint{cond: c}).readsOnly(func(column int) bool { return onlyColumns(n.exprs[column : column+1]) }) {
			down = append(down, unprojected(c, n))
		} else {
			above = append(above, c)
		}
	}
	return filtered(&projectNode{input: a.push(n.input, down), exprs: n.exprs}, above)
}

// deepen adjusts the outer references of e, so that e can be evaluated the given number of frames further in.
func deepen(e expr, frames int) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*outerColumn); ok {
			out := *c
			out.level += frames
			return &out
		}
		return nil
	})
}
