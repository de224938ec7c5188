package query

import "slices"

// scanKey is a key as an expression over the named columns of a scan. It is zero unless there is one such scan.
type scanKey struct {
	scan *scanNode
	e    expr
}

func (k scanKey) isOfTail() bool { return k.scan != nil && k.scan.follow }

// overScan traces an expression over the rows of p. In a union, it takes the first tail.
func overScan(p planNode, e expr) scanKey {
	if c := bareColumn(e); c != nil {
		e = c
	}
	switch n := unmeasured(p).(type) {
	case *scanNode:
		return scanKey{n, n.byName(e)}
	case *joinNode:
		switch {
		case n.lateral && !follows(n.right):
			return overScan(n.left, deriveAfter(n.leftWidth, e, n.lateralReads))
		case n.onLeft(e):
			return overScan(n.left, e)
		case n.onRight(e):
			return overScan(n.right, rebase(e, -n.leftWidth))
		}
	case *projectSetNode:
		args := slices.Concat(mapped(n.calls, func(c *setCall) []expr { return c.args })...)
		return overScan(n.input, deriveAfter(n.width, e, args))
	case *appendNode:
		if i := slices.IndexFunc(n.inputs, follows); i >= 0 {
			return overScan(n.inputs[i], e)
		}
	case *limitNode, *distinctNode, *sortNode, *setOpNode, *cteNode, *withNode:
		return overScan(n.children()[0], e)
	case rowStep:
		if h, ok := n.pass(hint{cond: e}); ok {
			return overScan(n.children()[0], h.cond)
		}
	}
	return scanKey{}
}

// byName names the columns in an expression over the scan's rows. The columns of tail($1) need not be in the stream's order.
func (n *scanNode) byName(e expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok && c.index < len(n.rel.Desc().Columns) {
			return &named{expr: c, name: n.rel.Desc().Columns[c.index].Name}
		}
		return nil
	})
}

// derived stands for a value that a set-returning function or a LATERAL item makes of other values. It is never evaluated.
type derived struct {
	expr
	from []expr
}

func (d *derived) inputs() []expr      { return d.from }
func (d *derived) with(in []expr) expr { return &derived{d.expr, in} }

// deriveAfter replaces the columns of e from width on.
func deriveAfter(width int, e expr, from []expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok && c.index >= width {
			return &derived{c, from}
		}
		return nil
	})
}
