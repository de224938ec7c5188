package query

import "slices"

// equality says that two columns of a join's row are equal where its sides match.
type equality struct{ one, other *column }

func equalityOf(e expr) (equality, bool) {
	c, ok := e.(*call2)
	if !ok || !c.hashes() || c.left.typ() != c.right.typ() {
		return equality{}, false
	}
	one, ok := c.left.(*column)
	other, also := c.right.(*column)
	return equality{one, other}, ok && also
}

// equalities lists the pairs of columns that are equal in all rows of p. The parameter at is the position of p's first
// column in the joined row.
func equalities(p planNode, at int) []equality {
	if n, ok := unfiltered(p).(*joinNode); ok && n.kind == innerJoin {
		return n.equalities(nil, at)
	}
	return nil
}

// equalities lists the columns that are equal where the sides match and conds are true.
func (n *joinNode) equalities(conds []expr, at int) []equality {
	list := append(equalities(n.left, at), equalities(n.right, at+n.leftWidth)...)
	for _, c := range slices.Concat(n.conds, conds) {
		if e, ok := equalityOf(rebase(c, at)); ok {
			list = append(list, e)
		}
	}
	return list
}

// implication wraps a condition that the planner has derived from a condition on another relation.
type implication struct{ expr }

func (i *implication) inputs() []expr      { return []expr{i.expr} }
func (i *implication) with(in []expr) expr { return &implication{in[0]} }

// plainCondition unwraps an implication, and reports whether e was one.
func plainCondition(e expr) (plain expr, implied bool) {
	if i, ok := e.(*implication); ok {
		return i.expr, true
	}
	return e, false
}

// boundedColumn returns the column that a condition compares with a fixed value. If ok is true, a null in the column
// fails the condition.
func boundedColumn(e expr) (*column, bool) {
	e, _ = plainCondition(e)
	c := termReader(isFixed).comparisonOf(e)
	bounded, isColumn := c.operand.(*column)
	_, orders := operators[c.op]
	return bounded, isColumn && orders && isPlain(e) && isFixed(c.value) && !mayHaveEffects(e)
}

// implied returns the conditions that follow from conds through equal columns. For example, a.entry_id > 5 and
// a.entry_id = b.entry_id imply b.entry_id > 5.
func (a *analyzer) implied(conds []expr, equal []equality) []expr {
	all := slices.Clone(conds)
	var have *exprIndex             // an index of the list all, which is built at the first candidate
	for i := 0; i < len(all); i++ { // a condition that this loop adds may imply further conditions
		bounded, ok := boundedColumn(all[i])
		if !ok {
			continue
		}
		for _, e := range equal {
			if e.other.index == bounded.index {
				e.one, e.other = e.other, e.one
			}
			if e.one.index != bounded.index {
				continue
			}
			plain, _ := plainCondition(all[i])
			more := rewrite(plain, func(part expr) expr {
				if _, is := part.(*column); is {
					return e.other
				}
				return nil
			})
			a.work.step(1)
			if have == nil {
				have = indexExprs(all)
			}
			if have.find(more) < 0 {
				a.work.reuse(more)
				have.add(more, len(all))
				all = append(all, &implication{more})
			}
		}
	}
	return all[len(conds):]
}

// impliedByWhere returns the conditions on the join's sides that follow from conditions on its result. An outer join
// also returns rows for which ON is false, and in those rows the columns that ON equates may differ. So a condition on
// a side whose unmatched rows are returned implies no further condition on that same side.
func (a *analyzer) impliedByWhere(n *joinNode, conds []expr) []expr {
	equal := n.equalities(conds, 0)
	if n.kind == innerJoin {
		return a.implied(conds, equal)
	}
	from := func(onSide func(expr) bool, unmatched bool) []expr {
		bounds := slices.DeleteFunc(slices.Clone(conds), func(c expr) bool { return !onSide(c) })
		more := a.implied(bounds, equal)
		if len(more) == 0 {
			return nil
		}
		stated := indexExprs(conds)
		return slices.DeleteFunc(more, func(c expr) bool { return unmatched && onSide(c) || stated.find(c) >= 0 })
	}
	return append(from(n.onLeft, n.kind != rightJoin), from(n.onRight, n.kind != leftJoin)...)
}
