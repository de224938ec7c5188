package query

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// hint is a copy of a condition that is pushed down the plan. It removes rows before other steps process them, or
// before they are read. A hint can pass steps that the function push cannot pass: computed columns, WITH, set
// operations, GROUP BY, DISTINCT and windows.
//
// The original condition stays in place, so a hint may be dropped anywhere. A hint may pass a step if the input rows
// that it removes affect only output rows that the condition removes.
//
// A hint never causes an error. If it fails for a row, the row passes. Unlike a bound, a hint that covers trimmed
// entries causes no error about them either.
type hint struct {
	cond expr
	// saves says that the hint has passed a step that spends time on each row. A filter with the hint then saves that
	// step some work.
	saves bool
	// narrowed is set if the hint is useful only for narrowing scans. It counts the scans that the hint has narrowed.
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

// slotsAsColumns rewrites e so that it reads group keys and other computed values as plain columns, which is what they
// are in a finished plan.
func slotsAsColumns(e expr) expr {
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*computed); ok {
			return &column{index: *c.slot, t: c.t, typmod: -1}
		}
		return nil
	})
}

func (h hint) isWorthChecking() bool { return h.saves && h.narrowed == nil }

// checking is for hints that cannot pass the step p. It adds a filter above p with those of the hints that are worth
// checking.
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

// isAmong reports whether every column that the hint reads is one of the keys.
func (h hint) isAmong(keys []expr) bool {
	return h.readsOnly(func(index int) bool {
		return slices.ContainsFunc(keys, func(e expr) bool {
			c, ok := slotsAsColumns(e).(*column)
			return ok && c.index == index
		})
	})
}

// treatsEqualsAlike reports whether e has the same value for all rows of a group. For example, 1.0 and 1.00 are in one
// group, but a condition on their texts would tell them apart.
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

// The method over replaces the hint's columns with the expressions that compute them. The parameter first is the
// column that sources[0] computes.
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

// withoutUnionCast removes a cast from an integer to bigint, or between text types. Such a cast changes neither the
// value nor its representation.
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
