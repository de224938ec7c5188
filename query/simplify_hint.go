package query

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// hint is a copy of a condition on its way down the plan, to remove rows before other steps work on them, or before they
// are read. It passes steps that push does not: computed columns, WITH, set operations, GROUP BY, DISTINCT and windows.
//
// The condition itself stays where it is. So a hint may be dropped anywhere, and it may pass a step whenever the rows
// that it removes from the step's input affect only rows that the condition removes from the output. A hint causes no
// error: it lets a row pass for which it fails, and it does not ask for trimmed entries.
type hint struct {
	cond expr
	// saves says that it has passed a step that works on each row.
	saves bool
	// narrowed is set for a hint that is good only for narrowing scans. It counts them.
	narrowed *int
}

// maxHintSize bounds the nodes of a hint into which computed columns are copied. Each projection may double them.
const maxHintSize = 1000

// hintsFrom returns the hints that begin at a step.
func hintsFrom(p planNode) (hints []hint) {
	filter, ok := p.(*filterNode)
	if !ok {
		return nil
	}
	for _, cond := range conjuncts(filter.cond) {
		cond, _ = plainCondition(cond)
		if cond = slotsAsColumns(cond); !isFixed(cond) && !correlates(cond) && !isVolatile(cond) {
			hints = append(hints, hint{cond: cond})
		}
		for _, follows := range existsHints(cond) {
			hints = append(hints, hint{cond: follows, narrowed: new(0)})
		}
	}
	return hints
}

// slotsAsColumns makes e read group keys and other computed values as the columns that they are in a finished plan.
func slotsAsColumns(e expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*computed); ok {
			return &column{index: *c.slot, t: c.t, typmod: -1}
		}
		return nil
	})
}

func (h hint) isWorthChecking() bool { return h.saves && h.narrowed == nil }

// checking filters the rows of a step that hints cannot pass.
func checking(p planNode, hints []hint) planNode {
	var conds []expr
	for _, h := range hints {
		if h.isWorthChecking() {
			conds = append(conds, attempted(h.cond))
		}
	}
	return filtered(p, conds)
}

func (h hint) readsOnly(allowed func(column int) bool) bool {
	return !contains(h.cond, func(e expr) bool {
		c, ok := e.(*column)
		return ok && !allowed(c.index)
	})
}

// isAmong reports whether the hint's columns are some of the keys.
func (h hint) isAmong(keys []expr) bool {
	return h.readsOnly(func(index int) bool {
		return slices.ContainsFunc(keys, func(e expr) bool {
			c, ok := slotsAsColumns(e).(*column)
			return ok && c.index == index
		})
	})
}

// treatsEqualsAlike reports whether e has one value for all rows of a group. 1.0 and 1.00 are in one group, but a
// condition on their texts would split it.
func treatsEqualsAlike(e expr) bool {
	if c, ok := e.(*column); ok {
		return isExact(c.t)
	}
	c := termReader(isFixed).comparisonOf(e)
	if _, isColumn := c.operand.(*column); isColumn && c.op != "" && !c.isPattern() && isFixed(c.value) {
		return true
	}
	return !slices.ContainsFunc(e.inputs(), func(in expr) bool { return !treatsEqualsAlike(in) })
}

// isExact reports whether equal values of a type are identical.
func isExact(t OID) bool {
	return datum.IsInteger(t) || datum.IsMoment(t) ||
		slices.Contains([]OID{datum.BoolOID, datum.TextOID, datum.VarcharOID, datum.ByteaOID, datum.UUIDOID}, t)
}

// over replaces the hint's columns, from first on, with the expressions that compute them.
func (h hint) over(sources []expr, first int) (_ hint, ok bool) {
	ok, computes := true, false
	h.cond = rewrite(h.cond, func(e expr) expr {
		c, isColumn := e.(*column)
		if !isColumn {
			return nil
		}
		source := slotsAsColumns(sources[c.index-first])
		if in, handsThrough := withoutUnionCast(source).(*column); handsThrough {
			return &column{index: in.index, t: c.t, typmod: c.typmod, name: cmp.Or(in.name, c.name)}
		}
		ok, computes = ok && !mayHaveEffects(source), true
		return source
	})
	return h, ok && (!computes || countNodes(h.cond, maxHintSize) < maxHintSize)
}

// withoutUnionCast removes a cast to bigint, or between texts, which changes neither the value nor how it is held.
func withoutUnionCast(e expr) expr {
	switch cast := e.(type) {
	case *call1:
		if cast.name == datum.TypeName(datum.Int8OID) && datum.IsInteger(cast.arg.typ()) {
			return cast.arg
		}
	case *relabel:
		if datum.HashCompatible(cast.t, cast.arg.typ()) {
			return cast.arg
		}
	}
	return e
}
