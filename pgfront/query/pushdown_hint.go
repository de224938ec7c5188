package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// hint is a copy of a condition on one column, on its way down to the scans that can use it to read fewer entries. It
// passes steps that push does not: WITH, set operations, GROUP BY, DISTINCT and windows.
//
// The condition itself stays where it is. So a hint may be dropped anywhere, and it may pass a step whenever the rows
// that it removes from the step's input affect only rows that the condition removes from the output. The statement has
// not asked a scan for the entries that a hint names, so it is no error if they were trimmed.
type hint struct {
	cond   expr
	column int // the only one that cond reads
}

// hinted returns a plan with all rows of p that satisfy conds, and perhaps others. It changes no step of p, which
// other plans may share.
func hinted(p planNode, conds []expr) planNode {
	for _, cond := range conds {
		if h, ok := hintOf(cond); ok {
			p = h.apply(p)
		}
		p = hinted(p, existsHints(cond))
	}
	return p
}

// hintOf accepts a condition that depends on nothing but one column. Scans take only comparisons, which treat values
// alike that are in one group.
func hintOf(cond expr) (h hint, ok bool) {
	cond, _ = plainCondition(cond)
	cond = slotsAsColumns(cond)
	low, high, reads := columnRange(cond)
	return hint{cond: cond, column: low}, reads && low == high && !correlates(cond) && !isVolatile(cond)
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

// apply returns p itself if no scan has a use for the hint.
func (h hint) apply(p planNode) planNode {
	switch n := p.(type) {
	case *scanNode:
		return h.toScan(n)
	case *setOpNode:
		return h.toSetOp(n)
	case *appendNode:
		return h.toUnion(n)
	case *joinNode:
		return h.toJoin(n)
	}
	below, ok := h.below(p)
	if !ok {
		return p
	}
	input := p.children()[0]
	if narrower := below.apply(input); narrower != input {
		return withInput(p, narrower)
	}
	return p
}

// below returns the hint for the only input of a step; ok is false if it must not pass the step.
func (h hint) below(p planNode) (_ hint, ok bool) {
	switch n := p.(type) {
	case *frameNode:
		return hint{cond: deepen(h.cond), column: h.column}, true
	case *cteNode:
		return h, !n.cte.volatile && !n.cte.materialized && !contains(h.cond, isOuterColumn)
	case *oneTimeFilterNode, *dropColumnsNode:
		return h, true
	case *filterNode:
		return h, !isVolatile(n.cond)
	case *sortNode:
		return h, n.limit == nil
	case *projectSetNode:
		return h, h.column < n.width
	case *distinctNode:
		return h, n.on == nil || h.isAmong(n.on)
	case *windowNode:
		return h, !slices.ContainsFunc(n.calls, func(c *windowCall) bool { return !h.isAmong(c.partition) })
	case *projectNode:
		if !slices.ContainsFunc(n.exprs, isVolatile) {
			return h.over(n.exprs[h.column])
		}
	case *aggNode:
		key := h.column - n.width - len(n.calls)
		if !slices.ContainsFunc(n.sets, func(set []int) bool { return !slices.Contains(set, key) }) {
			return h.over(n.keys[key])
		}
	}
	return h, false
}

// withInput returns a copy of a step that hints can pass.
func withInput(p, input planNode) planNode {
	switch n := p.(type) {
	case *frameNode:
		return &frameNode{input: input}
	case *oneTimeFilterNode:
		return &oneTimeFilterNode{input: input, cond: n.cond}
	case *cteNode: // this reader gets a WITH query of its own, since other readers may need other rows
		own, q := *n.cte, *n.cte.q
		own.q, q.plan = &q, input
		return &cteNode{cte: &own, levels: n.levels}
	case *dropColumnsNode:
		return &dropColumnsNode{input: input, width: n.width}
	case *filterNode:
		return &filterNode{input: input, cond: n.cond}
	case *projectNode:
		return &projectNode{input: input, exprs: n.exprs}
	case *projectSetNode:
		return &projectSetNode{input: input, width: n.width, calls: n.calls}
	case *windowNode:
		return newWindowNode(input, n.width, n.calls)
	case *sortNode:
		out := *n
		out.input = input
		return &out
	case *distinctNode:
		out := *n
		out.input = input
		return &out
	case *aggNode:
		out := *n
		out.input = input
		return &out
	}
	return p
}

// isAmong reports whether the hint's column is one of some keys.
func (h hint) isAmong(keys []expr) bool {
	return slices.ContainsFunc(keys, func(e expr) bool {
		c, ok := slotsAsColumns(e).(*column)
		return ok && c.index == h.column
	})
}

// over returns the hint for the column that source hands through; ok is false if source computes another value.
func (h hint) over(source expr) (_ hint, ok bool) {
	in, ok := withoutUnionCast(slotsAsColumns(source)).(*column)
	if !ok {
		return h, false
	}
	cond := rewrite(h.cond, func(e expr) expr {
		if _, is := e.(*column); is {
			return in
		}
		return nil
	})
	return hint{cond: cond, column: in.index}, true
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

func (h hint) toScan(n *scanNode) planNode {
	if _, bounds := n.boundOf(h.cond); n.follow || !bounds && !n.looksUp(h.cond) {
		return n
	}
	out := n.restrict([]expr{&implication{h.cond}}).(*scanNode)
	out.hints = append(slices.Clip(n.hints), h.cond)
	return out
}

// toSetOp narrows both sides, since INTERSECT and EXCEPT relate only equal rows.
func (h hint) toSetOp(n *setOpNode) planNode {
	out := *n
	out.left, out.right = h.apply(n.left), h.apply(n.right)
	if out.left == n.left && out.right == n.right {
		return n
	}
	return &out
}

func (h hint) toUnion(n *appendNode) planNode {
	inputs := make([]planNode, len(n.inputs))
	for i, input := range n.inputs {
		inputs[i] = h.apply(input)
	}
	if slices.Equal(inputs, n.inputs) {
		return n
	}
	return &appendNode{inputs: inputs, tails: n.tails}
}

// toJoin leaves a side alone whose missing rows an outer join would replace with nulls.
func (h hint) toJoin(n *joinNode) planNode {
	out, left := *n, h.column < n.leftWidth
	switch {
	case left && (n.kind == innerJoin || n.kind == leftJoin):
		out.left = h.apply(n.left)
	case !left && !n.lateral && (n.kind == innerJoin || n.kind == rightJoin):
		out.right = hint{cond: rebase(h.cond, -n.leftWidth), column: h.column - n.leftWidth}.apply(n.right)
	}
	if out.left == n.left && out.right == n.right {
		return n
	}
	return &out
}
