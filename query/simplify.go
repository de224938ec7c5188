package query

import (
	"cmp"
	"slices"
)

// simplifier optimizes a finished plan from the top down. Each step learns which columns and rows the steps above
// need, and passes that demand on to its inputs. On the way, the simplifier inlines WITH queries with one reader,
// removes unused columns, and orders the joins.
//
// The analyzer's plan is already valid, and it alone decides which entries the statement asks for. The simplifier
// never modifies a step, because several readers may share it. It returns copies instead.
type simplifier struct {
	// The settings enable_simplify, enable_narrowing and enable_join_planning.
	simplifies, narrows, plansJoins bool
	mayReadAhead                    bool // the statement has no tail and nothing volatile
	// guardsEffects says that the statement may call a function of a replication slot: see effects.go. It is false
	// with a tail, since the added checks might then have to wait while the plan opens.
	guardsEffects bool

	work    *work
	effort  int      // what remains of maxEffort
	pending []*query // subqueries and shared WITH queries, which are simplified on their own
	seen    map[*query]bool
}

// maxEffort bounds the steps and hints that the simplifier visits for one statement. A chain of WITH queries that each
// read the previous one twice would double the work at each level.
const maxEffort = 100_000

// demand is what the steps above need of a step's rows.
type demand struct {
	columns columnSet
	hints   []hint
}

// simplify returns a faster plan for p, which may be nil, and replaces the plans of the subqueries analyzed so far.
func (a *analyzer) simplify(p planNode) planNode {
	if p == nil && len(a.subqueries) == 0 {
		return nil
	}
	a.markNeeded(p)
	readsAnew := a.hasTail || a.hasPageBesideStream()
	s := &simplifier{simplifies: a.enabled("enable_simplify"), narrows: a.enabled("enable_narrowing"),
		plansJoins: a.enabled("enable_join_planning"), work: &a.work, effort: maxEffort, pending: a.subqueries,
		mayReadAhead: a.volatile == 0 && !a.hasTail, guardsEffects: a.hasVolatileSet && !readsAnew}
	a.subqueries = nil
	p = s.step(p, demand{})
	var plans []planNode
	for len(plans) < len(s.pending) {
		q, d := s.pending[len(plans)], demand{}
		if len(q.columns) == 0 {
			d.columns = columnSet{}
		}
		plans = append(plans, s.step(q.plan, d))
	}
	for i, q := range s.pending {
		if q.correlated && s.plansJoins && !q.volatile && !readsAnew {
			q.remembers, q.memoKeys = true, q.dependencies()
		}
		q.plan = plans[i]
	}
	return p
}

func (a *analyzer) enabled(setting string) bool { return a.env.setting(setting) != "off" }

// step returns a simplified plan for p. The plan returns at least the rows of p that satisfy the hints. Columns that
// are not demanded may be null.
func (s *simplifier) step(p planNode, d demand) planNode {
	p = s.rewrite(p, d)
	if s.guardsEffects {
		return guardEffects(p)
	}
	return p
}

func (s *simplifier) rewrite(p planNode, d demand) planNode {
	s.effort -= 1 + len(d.hints)
	if s.effort < 0 {
		return p
	}
	s.work.step(copiedParts(p, d))
	if !s.simplifies {
		d = demand{}
	}
	switch n := p.(type) {
	case *scanNode:
		return s.scan(n, d)
	case *instrumentedNode: // under EXPLAIN ANALYZE, a join with a tail narrows a plan that is already instrumented
		return &instrumentedNode{planNode: s.step(n.planNode, d), actual: n.actual}
	case *cteNode:
		return s.cte(n, d)
	case *joinNode:
		return s.join(n, d)
	case *lookupNode:
		return checking(s.lookup(n, d.columns), d.hints)
	case step:
		return s.through(n, d)
	}
	return checking(p, d.hints)
}

// copiedParts estimates how much the simplifier copies at a step.
func copiedParts(p planNode, d demand) int {
	parts := 1 + len(d.columns)
	for _, h := range d.hints {
		parts += countNodes(h.cond, maxPlanParts)
	}
	switch n := p.(type) {
	case *projectNode:
		parts += len(n.exprs)
	case *aggNode:
		parts += len(n.calls) + len(n.keys)
	}
	return parts
}

func (s *simplifier) through(p step, d demand) planNode {
	below := demand{columns: p.needs(d.columns), hints: hintsFrom(p)}
	_, isFrame := p.(*frameNode)
	var stopped []hint
	for _, h := range d.hints {
		if passed, ok := p.pass(h); ok {
			passed.saves = h.saves || !isFrame
			below.hints = append(below.hints, passed)
		} else {
			stopped = append(stopped, h)
		}
	}
	if n, ok := p.(*projectNode); ok {
		p = n.computing(d.columns)
	} else if n, ok := p.(*windowNode); ok && s.narrows && s.mayReadAhead {
		p = n.firstRanks(stopped)
	}
	inputs := mapped(p.children(), func(input planNode) planNode { return s.step(input, below) })
	out := p.with(inputs)
	if n, ok := out.(*filterNode); ok {
		n.readsAhead = s.plansJoins && s.mayReadAhead && !n.returned && correlates(n.cond)
	}
	if n, ok := out.(*recursiveNode); ok && s.plansJoins && s.mayReadAhead && s.effort >= 0 {
		n.markSteady()
	}
	if s.narrows && s.effort >= 0 {
		if n, ok := out.(*sortNode); ok && n.limit != nil {
			n.orderScans(s.simplifies, s.mayReadAhead)
		} else if n, ok := out.(*limitNode); ok {
			n.input = s.limitSort(n, n.input)
		}
	}
	if s.simplifies {
		s.deferErrors(out, d.columns)
	}
	return checking(s.postponeSubqueries(out), stopped)
}

func (s *simplifier) scan(n *scanNode, d demand) planNode {
	if n.follow { // a hint must not become a bound, which would change where the tail begins
		return checking(n, d.hints)
	}
	out := n.clone()
	for _, h := range d.hints {
		narrows := n.isNarrowedBy(termOf(h.cond, isFixed))
		if narrows && h.narrowed != nil {
			*h.narrowed++
		}
		if narrows || h.isWorthChecking() {
			out.add(h.cond, hinted)
		}
	}
	out.narrows, out.used = s.narrows, out.reading(d.columns)
	if key := out.keyTerm(); key != nil {
		out.mayHash = s.plansJoins && contains(key.written, isOuterColumn)
	}
	return out
}

// cte inlines a WITH query by PostgreSQL's rules. If it cannot, the readers share the query's rows. As an exception, a
// reader whose hints can narrow a scan gets a private copy of the query.
func (s *simplifier) cte(n *cteNode, d demand) planNode {
	c := n.cte
	_, recurses := c.q.plan.(*recursiveNode)
	isOpen := s.simplifies && !c.volatile && !c.materialized && !recurses
	inlines := isOpen && (*c.uses < 2 || c.notMaterialized || c.varies())
	if inlines && (n.levels == 0 || !c.q.correlated) { // the WITH query needs only the frames that its reader has
		return s.step(c.q.plan, d)
	}
	d.hints = slices.DeleteFunc(slices.Clone(d.hints), func(h hint) bool { return contains(h.cond, isOuterColumn) })
	if inlines {
		return n.reading(s.step(c.q.plan, d))
	}
	if isOpen && len(d.hints) > 0 {
		if plan, ok := s.maybeNarrower(c.q.plan, d); ok {
			return n.reading(plan)
		}
	}
	if s.seen == nil {
		s.seen = map[*query]bool{}
	}
	if !s.seen[c.q] {
		s.seen[c.q], s.pending = true, append(s.pending, c.q)
	}
	return n
}

// maybeNarrower is like the method step, but ok is false unless a hint has narrowed a scan.
func (s *simplifier) maybeNarrower(p planNode, d demand) (_ planNode, ok bool) {
	total := func() (sum int) {
		for _, h := range d.hints {
			sum += *h.narrowed
		}
		return sum
	}
	for i, h := range d.hints {
		d.hints[i].narrowed = cmp.Or(h.narrowed, new(0))
	}
	before := total()
	p = s.step(p, d)
	return p, total() > before
}

func (s *simplifier) lookup(n *lookupNode, columns columnSet) planNode {
	out := *n
	out.each = s.step(n.each, demand{columns: columns})
	if !s.plansJoins {
		return out.each
	}
	columns = columns.with(n.rest...)
	for _, key := range n.keys {
		columns = columns.with(key.right)
	}
	out.all, out.layout = s.step(n.all, demand{columns: columns}), columns.layout(n.layout.width)
	return &out
}
