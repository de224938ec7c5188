package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// maxTraced is how many conditions on an entry are looked at. Each is compared with all those on another entry.
const maxTraced = 32

// tracedEntry is what the steps of a plan say about the entry of one scan. Its expressions are over namedColumns.
type tracedEntry struct {
	scan     *scanNode
	operands []expr // nil for one that is not computed from the entry alone
	conds    []expr // that the entry has to meet
	// displaces says that a new entry may change or remove other rows of the plan, as it does below max() or LIMIT.
	displaces bool
	shared    bool // the scan is below a WITH query whose rows are kept
	ended     bool // a step has read all entries before it returns a row
}

// traceEntry follows some operands and conditions over the rows of p down to a scan.
func traceEntry(p planNode, scan *scanNode, operands, conds []expr) tracedEntry {
	t := tracedEntry{scan: scan, operands: operands, conds: conds}
	isIt := func(p planNode) bool { return p == scan || tailOf(p) == scan }
	hasIt := func(p planNode) bool { return hasStep(p, isIt) }
	for p = unmeasured(p); !isIt(p); {
		inputs := p.children()
		i := slices.IndexFunc(inputs, hasIt)
		if slices.ContainsFunc(inputs[i+1:], hasIt) { // it is read in several ways, each with its own conditions
			t.translate(untraced)
			t.displaces, t.shared = true, true
			break
		}
		t.enter(p, i)
		p = unmeasured(inputs[i])
	}
	t.conds = slices.Concat(scan.conditions(), t.conds)
	t.translate(scan.byName)
	return t
}

// enter takes the expressions from the rows of a step to those of one of its inputs.
func (t *tracedEntry) enter(p planNode, input int) {
	switch n := p.(type) {
	case *joinNode:
		if n.kind == innerJoin {
			t.conds = slices.Concat(t.conds, n.conds)
		}
		if n.preserves(1 - input) {
			t.displace()
		}
		t.translate(n.overSide(input))
	case *filterNode:
		t.conds = slices.Concat(t.conds, conjuncts(n.cond))
	case rowStep:
		t.translate(func(e expr) expr {
			if h, ok := n.pass(hint{cond: e}); ok {
				return h.cond
			}
			return nil
		})
	case *cteNode:
		t.shared = t.shared || n.cte.isShared()
	case *distinctNode:
		if n.on != nil {
			t.displace()
		}
	case *limitNode:
		t.displace()
	case *appendNode, *withNode:
	case *sortNode:
		t.ended = true
	case *projectSetNode:
		t.translate(func(e expr) expr {
			if _, high, _ := columnRange(e); high >= n.width {
				return nil
			}
			return e
		})
	case *aggNode, *windowNode:
		t.displaces, t.ended = true, true
		t.translate(untraced)
	default:
		t.displaces = true
		t.translate(untraced)
	}
}

// displace notes a step in which an entry counts even if it fails the conditions above. That of a tail is then not returned.
func (t *tracedEntry) displace() {
	t.displaces = true
	if !t.scan.follow {
		t.conds = nil
	}
}

// translate replaces each expression by the result of a function, which returns nil if it cannot be traced.
func (t *tracedEntry) translate(next func(expr) expr) {
	step := func(e expr) expr {
		if e == nil || hasSubquery(e) || countNodes(e, maxHintSize) >= maxHintSize { // each step may double it
			return nil
		}
		return next(e)
	}
	t.operands = mapped(t.operands, step)
	t.conds = slices.DeleteFunc(mapped(t.conds, step), func(e expr) bool { return e == nil })
	t.conds = t.conds[:min(len(t.conds), maxTraced)]
}

func untraced(expr) expr { return nil }

// preserves reports whether the join returns the rows of an input that have no match.
func (n *joinNode) preserves(input int) bool {
	return n.kind == fullJoin || n.kind == []joinKind{leftJoin, rightJoin}[input]
}

// overSide returns a function that makes an expression over a joined row one over an input, or returns nil.
func (n *joinNode) overSide(input int) func(expr) expr {
	return func(e expr) expr {
		switch {
		case input == 0 && n.onLeft(e):
			return e
		case input == 1 && n.onRight(e):
			return rebase(e, -n.leftWidth)
		}
		return nil
	}
}

// namedColumn is the same as another one of its name, whatever their places are. It has no value.
type namedColumn struct{ column }

func (c *namedColumn) String() string { return datum.QuoteIdent(c.name) }

// byName names the columns in an expression over the scan's rows. The columns of tail($1) need not be in the stream's order.
func (n *scanNode) byName(e expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok && c.index < len(n.rel.Desc().Columns) {
			return &namedColumn{column{t: c.t, typmod: c.typmod, name: n.rel.Desc().Columns[c.index].Name}}
		}
		return nil
	})
}
