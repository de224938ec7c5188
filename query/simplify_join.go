package query

import "slices"

// join gives each side the hints and columns that concern it.
func (s *simplifier) join(n *joinNode, d demand) planNode {
	if s.plansJoins && !n.ordered {
		if ordered, ok := maybeConnectedFirst(n, d.hints); ok {
			return s.step(ordered, d)
		}
	}
	out, routes := *n, joinHints{}
	if s.simplifies {
		routes = n.route(d.hints)
		common := slices.DeleteFunc(commonEqualities(slices.Concat(n.rest, routes.conds)), mayFail)
		out.setConds(withNew(n.conds, append(routes.conds, common...)))
	}
	out.inferred, out.narrows = n.ordered || len(out.keys) > len(n.keys), s.narrows
	out.leftColumns, out.rightColumns = d.columns.with(out.conds...).with(n.lateralReads...).split(n.leftWidth)
	out.left = s.step(n.left, demand{out.leftColumns, routes.left})
	out.right = s.step(n.right, demand{out.rightColumns, routes.right})
	return checking(&out, routes.stopped)
}

// joinHints holds the hints that have reached a join, grouped by where they go next.
type joinHints struct {
	left, right, stopped []hint
	conds                []expr // the hints that become conditions of the join itself
}

// route decides where each hint goes. No hint goes into the nullable side of an outer join, which would replace the
// dropped rows with nulls.
func (n *joinNode) route(hints []hint) (to joinHints) {
	hints = slices.Clip(hints)
	for _, h := range hints {
		hints = append(hints, n.consequences(h)...)
	}
	if n.kind == innerJoin {
		for _, cond := range n.rest {
			hints = append(hints, n.consequences(hint{cond: cond})...)
		}
	}
	for _, h := range hints {
		switch {
		case n.onLeft(h.cond) && (n.kind == innerJoin || n.kind == leftJoin):
			to.left = append(to.left, hint{h.cond, true, h.narrowed})
		case n.onRight(h.cond) && !n.lateral && (n.kind == innerJoin || n.kind == rightJoin):
			to.right = append(to.right, hint{rebase(h.cond, -n.leftWidth), true, h.narrowed})
		case n.kind == innerJoin && h.isWorthChecking() && !hasSubquery(h.cond):
			to.conds = append(to.conds, attempted(h.cond))
		default:
			to.stopped = append(to.stopped, h)
		}
	}
	return to
}

// withNew returns conds, extended by each condition of the list more that conds does not contain yet.
func withNew(conds, more []expr) []expr {
	if len(more) == 0 {
		return conds
	}
	have := indexExprs(conds)
	return slices.Concat(conds, slices.DeleteFunc(more, func(e expr) bool { return have.find(e) >= 0 }))
}

// consequences derives a hint for each side from an OR that reads both sides.
func (n *joinNode) consequences(h hint) (hints []hint) {
	cond := h.cond
	if n.onLeft(cond) || n.onRight(cond) || mayHaveEffects(cond) {
		return nil
	}
	for _, onSide := range []func(expr) bool{n.onLeft, n.onRight} {
		if part := partOf(cond, onSide); part != nil {
			hints = append(hints, hint{cond: part, narrowed: h.narrowed})
		}
	}
	return hints
}

// partOf returns a weaker condition that follows from cond, and consists only of wanted parts. It returns nil if there
// is none.
func partOf(cond expr, wanted func(expr) bool) expr {
	if wanted(cond) {
		return cond
	}
	j, ok := cond.(*junction)
	if !ok {
		return nil
	}
	var args []expr
	for _, arg := range j.args {
		if part := partOf(arg, wanted); part != nil {
			args = append(args, part)
		} else if j.or {
			return nil
		}
	}
	if !j.or {
		return conjunction(args)
	}
	common, rest := factored(args)
	return conjunction(append(common, conjuncts(rest)...))
}

// factored factors the common conditions out of the alternatives of an OR: (a AND b) OR (a AND c) becomes a AND (b OR
// c). rest may be nil.
func factored(alternatives []expr) (common []expr, rest expr) {
	common = slices.DeleteFunc(conjuncts(alternatives[0]), isVolatile)
	for _, alternative := range alternatives[1:] {
		has := indexExprs(conjuncts(alternative))
		common = slices.DeleteFunc(common, func(e expr) bool { return has.find(e) < 0 })
	}
	taken, others := indexExprs(common), &junction{or: true}
	for _, alternative := range alternatives {
		own := slices.DeleteFunc(conjuncts(alternative), func(e expr) bool { return taken.find(e) >= 0 })
		if len(own) == 0 {
			return common, nil
		}
		others.args = append(others.args, conjunction(own))
	}
	return common, others
}

// commonEqualities returns the equalities that an OR among conds has in all of its alternatives.
func commonEqualities(conds []expr) (list []expr) {
	for _, cond := range conds {
		if a, ok := cond.(*attempt); ok {
			cond = a.expr
		}
		if j, ok := cond.(*junction); ok && j.or {
			common, _ := factored(j.args)
			list = append(list, slices.DeleteFunc(common, func(e expr) bool { return !isEquality(e) })...)
		}
	}
	return list
}

func isEquality(e expr) bool {
	c, ok := e.(*call2)
	return ok && c.hashes()
}
