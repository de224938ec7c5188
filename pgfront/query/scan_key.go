package query

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// scanKey is a key as an expression over the named columns of a scan. It is zero unless there is one such scan.
type scanKey struct {
	scan *scanNode
	e    expr
}

func (k scanKey) isOfTail() bool { return k.scan != nil && k.scan.follow }

// mayFollow reports whether the key is of a tail that may follow the stream of a scan.
func (k scanKey) mayFollow(scan *scanNode) bool {
	return k.isOfTail() && (k.scan.name != nil || k.scan.rel.Desc().OID == scan.rel.Desc().OID)
}

// overScan traces an expression over the rows of p. In a union, it takes the first input with a wanted scan.
func overScan(p planNode, e expr, wanted func(*scanNode) bool) scanKey {
	if c := bareColumn(e); c != nil {
		e = c
	}
	if countNodes(e, maxHintSize) >= maxHintSize { // each step may double it
		return scanKey{}
	}
	switch n := unmeasured(p).(type) {
	case *scanNode:
		return scanKey{n, n.byName(e)}
	case *joinNode:
		switch {
		case n.lateral && !hasScan(n.right, wanted):
			return overScan(n.left, deriveAfter(n.leftWidth, e, n.lateralReads), wanted)
		case n.onLeft(e), n.onRight(e):
			return n.overScan(e, wanted)
		}
	case *projectSetNode:
		return overScan(n.input, deriveAfter(n.width, e, argumentsOf(n.calls)), wanted)
	case *aggNode:
		return overScan(n.input, deriveAfter(n.width, slotsAsColumns(e), n.keys), wanted)
	case *windowNode:
		return overScan(n.input, deriveAfter(n.width, e, nil), wanted)
	case *appendNode:
		if i := slices.IndexFunc(n.inputs, func(in planNode) bool { return hasScan(in, wanted) }); i >= 0 {
			return overScan(n.inputs[i], e, wanted)
		}
	case *limitNode, *distinctNode, *sortNode, *setOpNode, *cteNode, *withNode:
		return overScan(n.children()[0], e, wanted)
	case rowStep:
		if h, ok := n.pass(hint{cond: e}); ok {
			return overScan(n.children()[0], h.cond, wanted)
		}
	}
	return scanKey{}
}

// overScan traces an expression over one side. If that has no wanted scan, the other side's equal key takes its place.
func (n *joinNode) overScan(e expr, wanted func(*scanNode) bool) scanKey {
	side, other, onRight := n.left, n.right, n.onRight(e)
	if onRight {
		side, other, e = other, side, rebase(e, -n.leftWidth)
	}
	for _, k := range n.keys {
		if onRight {
			k.left, k.right = k.right, k.left
		}
		if n.kind == innerJoin && k.left.String() == e.String() && !hasScan(side, wanted) {
			return overScan(other, k.right, wanted)
		}
	}
	return overScan(side, e, wanted)
}

// partsOverScan traces an expression if it is over a wanted scan. Otherwise it traces those of its columns that are.
func partsOverScan(p planNode, e expr, wanted func(*scanNode) bool) (parts []scanKey) {
	seen := map[int]bool{}
	walk(e, func(part expr) bool {
		if c, ok := part.(*column); ok && !seen[c.index] {
			seen[c.index] = true
		} else if part != e {
			return true
		}
		k := overScan(p, part, wanted)
		if k.scan != nil && wanted(k.scan) {
			parts = append(parts, k)
		}
		return k.scan == nil
	})
	return parts
}

// namedColumn is the same as another one of its name, whatever their places are.
type namedColumn struct{ column }

func (c *namedColumn) String() string { return datum.QuoteLiteral(c.name) }

// byName names the columns in an expression over the scan's rows. The columns of tail($1) need not be in the stream's order.
func (n *scanNode) byName(e expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok && c.index < len(n.rel.Desc().Columns) {
			return &namedColumn{column{index: c.index, t: c.t, typmod: c.typmod, name: n.rel.Desc().Columns[c.index].Name}}
		}
		return nil
	})
}

// namesIn returns the columns in a result of byName.
func namesIn(e expr) (names []string) {
	walk(e, func(e expr) bool {
		if c, ok := e.(*namedColumn); ok {
			names = append(names, c.name)
		}
		return true
	})
	return names
}

// derived stands for a value that a step, such as a LATERAL item or a set-returning function, makes of other values. It is never evaluated.
type derived struct {
	expr
	from []expr
}

func (d *derived) String() string      { return fmt.Sprint("derived", d.from) }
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
