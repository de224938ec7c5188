package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// overScan returns an expression over the rows of p as one over the named columns of a scan within p. It returns nil unless
// each row has that value from one entry. Only a tail is traced through a step that chooses among its rows, such as LIMIT.
func overScan(p planNode, e expr, scan *scanNode) expr {
	if hasSubquery(e) || countNodes(e, maxHintSize) >= maxHintSize { // each step may double it
		return nil
	}
	hasIt := func(p planNode) bool { return hasScan(p, func(s *scanNode) bool { return s == scan }) }
	switch n := unmeasured(p).(type) {
	case *scanNode:
		if n == scan {
			return n.byName(e)
		}
	case *joinNode:
		if !hasIt(n.right) {
			return n.overLeft(e, scan)
		} else if !hasIt(n.left) {
			return n.overRight(e, scan)
		}
	case *appendNode:
		if i := slices.IndexFunc(n.inputs, hasIt); i >= 0 && !slices.ContainsFunc(n.inputs[i+1:], hasIt) {
			return overScan(n.inputs[i], e, scan)
		}
	case *limitNode, *distinctNode:
		if scan.follow {
			return overScan(n.children()[0], e, scan)
		}
	case *sortNode, *cteNode, *withNode:
		return overScan(n.children()[0], e, scan)
	case rowStep:
		if h, ok := n.pass(hint{cond: e}); ok {
			return overScan(n.children()[0], h.cond, scan)
		}
	}
	return nil
}

// overLeft is overScan for the left side, and an expression over the joined row.
func (n *joinNode) overLeft(e expr, scan *scanNode) expr {
	if !n.onLeft(e) {
		return nil
	}
	return overScan(n.left, e, scan)
}

func (n *joinNode) overRight(e expr, scan *scanNode) expr {
	if !n.onRight(e) {
		return nil
	}
	return overScan(n.right, rebase(e, -n.leftWidth), scan)
}

// namedColumn is the same as another one of its name, whatever their places are. It has no value.
type namedColumn struct{ column }

func newNamedColumn(name string, t OID) expr {
	return &namedColumn{column{t: t, typmod: -1, name: name}}
}

func (c *namedColumn) String() string { return datum.QuoteIdent(c.name) }

// byName names the columns in an expression over the scan's rows. The columns of tail($1) need not be in the stream's order.
func (n *scanNode) byName(e expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok && c.index < len(n.rel.Desc().Columns) {
			return newNamedColumn(n.rel.Desc().Columns[c.index].Name, c.t)
		}
		return nil
	})
}

// isNamed reports whether a result of byName is a column of the scan.
func (n *scanNode) isNamed(e expr, column int) bool {
	c, ok := e.(*namedColumn)
	return ok && c.name == n.rel.Desc().Columns[column].Name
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
