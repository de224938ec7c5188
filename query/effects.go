package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// The functions of a replication slot consume the entries that they return. A plan therefore calls such a function as
// late as possible. It first evaluates everything that could show that the function's rows are not needed: conditions
// that read no row, and the other side of a join.

// acts reports whether a plan calls a set-returning function that may have an effect.
func acts(p planNode) (found bool) {
	walkPlan(p, func(p planNode) bool {
		switch n := p.(type) {
		case *functionNode:
			found = found || anyActs(n.calls)
		case *projectSetNode:
			found = found || anyActs(n.calls)
		}
		return !found
	})
	return found
}

func anyActs(calls []*setCall) bool {
	return slices.ContainsFunc(calls, func(c *setCall) bool { return c.acts })
}

// checkedFirst returns a plan that first evaluates the conditions that read no row, and opens p only if they hold. It
// returns p itself if p has no side effects.
func checkedFirst(p planNode, conds []expr) planNode {
	conds = slices.DeleteFunc(slices.Clone(conds), func(c expr) bool { return reads(c, readsRow) || isVolatile(c) })
	if len(conds) == 0 || !acts(p) {
		return p
	}
	return &oneTimeFilterNode{input: p, cond: conjunction(conds)}
}

// guardEffects rewrites a finished step so that it calls a function with side effects only if the function's rows may
// be needed.
func guardEffects(p planNode) planNode {
	switch n := p.(type) {
	case *filterNode:
		filter := n.with([]planNode{guardEffects(n.input)}) // hints may have put a second filter below this one
		return checkedFirst(filter, conjuncts(n.cond))
	case *joinNode:
		join := *n
		switch {
		case n.lateral:
		case acts(n.right) && (n.kind == innerJoin || n.kind == leftJoin):
			join.right, join.gate = checkedFirst(n.right, n.conds), leftGate
		case acts(n.left) && (n.kind == innerJoin || n.kind == rightJoin):
			join.left, join.gate = checkedFirst(n.left, n.conds), rightGate
		}
		return &join
	}
	return p
}

// joinGate is the side of a join that must have a row before the other side is opened.
type joinGate uint8

const (
	noGate joinGate = iota
	leftGate
	rightGate
)

// openGated opens a join that has a gate. It opens the other side only if the gate side has a row.
func (n *joinNode) openGated(r *run, outer *frame) (Rows, error) {
	gate, other := n.left, n.right
	if n.gate == rightGate {
		gate, other = other, gate
	}
	first, err := openUnlessEmpty(gate, r, outer)
	if first == nil || err != nil {
		return relation.RowsOf(), err
	}
	second, err := other.open(r, outer)
	if err != nil {
		first.Close()
		return nil, err
	}
	if n.gate == rightGate {
		first, second = second, first
	}
	return n.joined(first, second, r, outer)
}

// openUnlessEmpty returns nil if a plan has no rows.
func openUnlessEmpty(p planNode, r *run, outer *frame) (Rows, error) {
	rows, err := p.open(r, outer)
	if err != nil {
		return nil, err
	}
	lowest, _ := below(rows, nil, isVolatile)
	_, scans := lowest.(*scanRows)
	switch found := rows.Next(r.Ctx); {
	case scans && (found || rows.Err() != nil):
		// Reopen the scan, because a join can narrow only a scan that has not begun. Narrowing may also skip the row
		// on which the scan has just failed.
		_ = rows.Close()
		return p.open(r, outer)
	case found:
		return &peekedRows{Rows: rows, unread: true}, nil
	}
	return nil, cmp.Or(rows.Err(), rows.Close())
}

// peekedRows wraps an input whose first row has already been fetched. The first Next returns that row.
type peekedRows struct {
	Rows
	unread bool
}

func (it *peekedRows) Next(ctx context.Context) bool {
	if it.unread {
		it.unread = false
		return true
	}
	return it.Rows.Next(ctx)
}
