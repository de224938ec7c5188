package query

// walkPlan visits the steps of a plan, and looks into those for which visit is true.
//
// A plan is no tree: all readers of a WITH query share its plan, and both ways of a lookup share their inputs. Each such
// level may double the paths, so the walk looks into those steps only once.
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

// sharedPart identifies the inputs of a step, if the paths to them can multiply. Otherwise it returns nil.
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
func hasScan(p planNode, matches func(*scanNode) bool) (found bool) {
	walkPlan(p, func(p planNode) bool {
		scan, ok := p.(*scanNode)
		found = found || ok && matches(scan)
		return !found
	})
	return found
}
