package query

import "slices"

// walkPlan calls visit for the steps of a plan, and descends into a step if visit returns true.
//
// A plan is not a tree. All readers of a WITH query share its plan, and the two inputs of a lookupNode share steps.
// Each such level could double the number of paths, so the walk descends into a shared part only once.
func walkPlan(p planNode, visit func(planNode) bool) {
	(&planWalk{visit: visit}).walk(p)
}

type planWalk struct {
	visit func(planNode) bool
	seen  map[any]bool // by sharedPart
}

func (w *planWalk) walk(p planNode) {
	p = unmeasured(p)
	if !w.visit(p) {
		return
	}
	if key := sharedPart(p); key != nil {
		if w.seen[key] {
			return
		}
		if w.seen == nil {
			w.seen = map[any]bool{}
		}
		w.seen[key] = true
	}
	for _, in := range p.children() {
		w.walk(in)
	}
}

// walkWithSubqueries visits the steps of a plan, and those of each subquery, once.
func walkWithSubqueries(p planNode, visitStep func(planNode)) {
	seen := map[*query]bool{}
	var all planWalk
	all.visit = func(p planNode) bool {
		visitStep(p)
		for _, e := range expressionsOf(p) {
			walk(e, func(e expr) bool {
				q := queryOf(e)
				// The hint's EXISTS may be outside this plan, but still decides which rows are read.
				if h, ok := e.(*existsHint); ok {
					q = h.values.of
				}
				if q != nil && !seen[q] {
					seen[q] = true
					all.walk(q.plan)
				}
				return true
			})
		}
		return true
	}
	all.walk(p)
}

// expressionsOf returns the conditions of a step, and the expressions that the step computes. Some of them may be nil.
func expressionsOf(p planNode) []expr {
	switch n := p.(type) {
	case *scanNode:
		return slices.Concat(n.filter, mapped(n.bounds, func(b bound) expr { return b.value }), []expr{n.from, n.name})
	case *readNode:
		return n.args[:]
	case *aggNode:
		return n.reads()
	case *windowNode:
		var exprs []expr
		for _, c := range n.calls {
			c.eachExpr(func(e *expr) { exprs = append(exprs, *e) })
			exprs = append(exprs, c.frame.start.offset, c.frame.end.offset)
		}
		return exprs
	case *limitNode:
		return []expr{n.limit, n.offset}
	case *joinNode:
		return n.conds
	case *oneTimeFilterNode:
		return []expr{n.cond}
	case *projectSetNode:
		return argumentsOf(n.calls)
	case *functionNode:
		return argumentsOf(n.calls)
	case *valuesNode:
		return slices.Concat(n.rows...)
	case rowStep:
		return n.evaluates()
	}
	return nil
}

// rowExpressionsOf is like expressionsOf, but omits the expressions that a step evaluates before its first row, such
// as the bounds of a scan.
func rowExpressionsOf(p planNode) []expr {
	switch n := p.(type) {
	case *limitNode, *oneTimeFilterNode, *readNode:
		return nil
	case *scanNode:
		isBound := func(e expr) bool { return slices.ContainsFunc(n.bounds, func(b bound) bool { return b.cond == e }) }
		return slices.DeleteFunc(slices.Clone(n.filter), isBound)
	}
	return expressionsOf(p)
}

func argumentsOf(calls []*setCall) (args []expr) {
	for _, c := range calls {
		args = append(args, c.args...)
		if c.scalar != nil {
			args = append(args, c.scalar)
		}
	}
	return args
}

// sharedPart returns a key for the inputs of a step if several paths of the plan can reach them. Otherwise it returns
// nil.
func sharedPart(p planNode) any {
	switch n := p.(type) {
	case *cteNode:
		return n.cte
	case *lookupNode:
		return n
	}
	return nil
}

// hasScan reports whether a plan has a scan that matches.
func hasScan(p planNode, matches func(*scanNode) bool) bool {
	return hasStep(p, func(p planNode) bool { scan, ok := p.(*scanNode); return ok && matches(scan) })
}

func hasStep(p planNode, matches func(planNode) bool) (found bool) {
	walkPlan(p, func(p planNode) bool {
		found = found || matches(p)
		return !found
	})
	return found
}
