package query

import (
	"slices"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// This file enforces the rule for statements with a tail. The tail must be in FROM. Every other read of a stream must
// be of one of two kinds. Either it reads the statement's snapshot, to find the tail's start or to return the history
// before the tail. Or it reads the stream anew for each entry of the tail. Any other plan is refused, because it would
// read a stream once and use the stale rows for later entries.
//
// A page of walle.read() also has entries that are newer than the snapshot. If the statement reads a stream in any
// other place, the page therefore counts as a finite tail.

func errBesideTail(what, hint string) error {
	return pgerror.Unsupported("%s", what).WithHint("%s", hint).
		WithDetail("Beside a tail or walle.read(), a stream is read either at the snapshot, as a start or a history, or anew for each entry.")
}

var (
	errTailInExpression = errBesideTail("a tail in an expression", "Put the tail into FROM.")
	errPageInExpression = errBesideTail("walle.read() in an expression, beside another read of a stream,", "Put walle.read() into FROM.")

	errSubqueryOnce = errBesideTail("a subquery that would be read only once for all entries",
		"To read it for each entry, join it in FROM. To read it once, run it first, and pass its result as a parameter.")
	errWithOnce = errBesideTail("a WITH query that would be read only once for all entries",
		"Write it as a subquery in each place where it is used.")
	errSetOnce   = errBesideTail("INTERSECT or EXCEPT of new entries and a stream", "Use EXISTS or NOT EXISTS.")
	errOuterJoin = errBesideTail("an outer join that returns the unmatched rows of a stream beside new entries",
		"Put the tail or walle.read() first, and add the stream with LEFT JOIN.")
	errLeftOfTail = errBesideTail("a stream on the left of a lateral tail or walle.read(), other than for its arguments,",
		"Add the stream with a JOIN after the tail or walle.read().")
	errCombined = errBesideTail("this combination of a tail or walle.read() with another one",
		"Keep one of them, and read the other streams by their names.")
	errAfterWait = errBesideTail("a start or a history that is read after a wait for entries",
		"Wait in a statement of its own, or give each stream as a literal and each start as a parameter.")
	errPresentStart = errBesideTail("a start from a system relation or walle.read(), beside a history,",
		"Use tail() without a first entry: it then begins where the history ends.")
)

// tailRule checks the plan of a statement with a tail.
type tailRule struct {
	uses    tailUses
	checked map[planNode]bool // several readers may share a WITH query
	waited  bool              // a part that has been checked may wait for entries, and so delays the next part
	err     error

	starts       map[*query]bool    // subqueries that say where a tail begins or ends
	presentStart bool               // one of those subqueries reads a system relation or a page, which no snapshot covers
	hasHistory   bool               // a branch of UNION ALL reads streams, and no tail
	positions    map[*scanNode]bool // the scans on the left side of a lateral tail
	forEachEntry map[*scanNode]bool
}

// checkTails refuses a finished plan that breaks the rule for tails, or that would wait for the end of an endless
// tail. It also configures the steps that combine tails, and reports whether the plan's result is endless.
func (a *analyzer) checkTails(root planNode) (endless bool, err error) {
	if !a.hasTail && !a.hasPageBesideStream() {
		return false, nil
	}
	walkPlan(root, func(p planNode) bool {
		if page, ok := p.(*readNode); ok {
			page.leads = true
		} else if scan, ok := p.(*scanNode); ok && scan.follow && scan.name == nil && !scan.hasFirstEntry() {
			a.tables = append(a.tables, relation.Followed{Relation: scan.rel})
		}
		return true
	})
	c := tailRule{uses: tailUses{}, checked: map[planNode]bool{}, starts: map[*query]bool{},
		positions: map[*scanNode]bool{}, forEachEntry: map[*scanNode]bool{}}
	use, err := c.uses.of(root)
	switch {
	case err != nil:
		return false, err
	case !a.hasTail && !follows(root):
		return false, errPageInExpression
	}
	c.checkStep(root)
	c.refuse(c.presentStart && c.hasHistory, errPresentStart)
	c.checkConditions(root, &a.work)
	return use.endless, c.err
}

// hasPageBesideStream reports whether the statement so far reads a page of walle.read(), and also reads a stream in
// some other place.
func (a *analyzer) hasPageBesideStream() bool {
	isOther := func(rel relation.Relation) bool { return rel.Desc().EntryID >= 0 }
	return a.pages > 1 || (a.pages == 1 && slices.ContainsFunc(a.reads, isOther))
}

func (c *tailRule) refuse(breaksRule bool, err error) {
	if breaksRule && c.err == nil {
		c.err = err
	}
}

// checkStep checks a step that reads a tail, and its inputs in the order in which they run.
func (c *tailRule) checkStep(p planNode) {
	if !c.uses[p].follows || c.checked[p] {
		return
	}
	c.checked[p] = true
	forRows := rowExpressionsOf(p)
	for _, e := range expressionsOf(p) {
		if !slices.Contains(forRows, e) {
			eachSubquery(e, c.checkStart)
		}
	}
	switch n := p.(type) {
	case *scanNode:
		// A tail with a computed name and no first entry gets its start only when it is opened, so no wait may come
		// before it.
		c.refuse(c.waited && n.name != nil && !n.hasFirstEntry(), errAfterWait)
	case *appendNode:
		c.checkUnion(n)
	case *joinNode:
		c.checkJoin(n)
	case *setOpNode:
		c.refuse(readsOf(n.left).any() && readsOf(n.right).any(), errSetOnce)
	case *recursiveNode:
		c.refuse(!readsOf(n).onlyPages(), errAfterWait)
	}
	for _, in := range p.children() {
		c.checkStep(in)
	}
	for _, e := range forRows {
		eachSubquery(e, c.checkSubquery)
	}
}

// checkStart checks a subquery in an argument or a bound of a tail, or in a LIMIT over it.
func (c *tailRule) checkStart(subquery expr) {
	q := queryOf(subquery)
	reads := readsOf(q.plan)
	c.starts[q], c.presentStart = true, c.presentStart || reads.system || reads.pages > 0
	c.refuse(reads.waits || (c.waited && reads.any()), errAfterWait)
	c.refuse(reads.pages > 0 && reads.pages+len(reads.tables) > 1, errPageInExpression)
}

func (c *tailRule) checkUnion(n *appendNode) {
	c.refuse(hasStep(n, isPage) && readsOf(n).tails > 0, errCombined) // the page would not end where a tail begins
	for _, in := range n.inputs {
		if !c.uses[in].follows {
			history := readsOf(in)
			c.refuse(history.pages > 0, errPageInExpression)
			c.refuse(c.waited && history.any(), errAfterWait)
			c.hasHistory = c.hasHistory || history.any()
		}
		c.checkStep(in)
		c.waited = c.waited || c.uses[in].blocks
	}
}

func (c *tailRule) checkJoin(n *joinNode) {
	left, right := c.uses[n.left], c.uses[n.right]
	switch {
	case left.follows && right.follows:
		reads := readsOf(n)
		isChain := n.lateral && reads.onlyPages()
		c.refuse(!isChain && (n.lateral || reads.pages > 0 || reads.tables != nil), errCombined)
		c.waited = true
	case left.follows:
		c.checkBeside(n.left, n.right, n.preserves(rightSide))
	case n.lateral:
		reads := readsOf(n.left)
		c.refuse(reads.tables != nil && !hasStep(n.right, startsByOuterRow), errLeftOfTail)
		c.refuse(reads.pages > 0, errPageInExpression)
		c.refuse(c.waited && reads.any(), errAfterWait)
		c.presentStart = c.presentStart || reads.system
		for _, scan := range reads.tables {
			c.positions[scan] = true
		}
		// Finite tails are opened one after the other, so each may delay the next.
		c.waited = c.waited || (!right.endless && readsOf(n.right).waits)
	default:
		c.checkBeside(n.right, n.left, n.preserves(leftSide))
	}
}

func (c *tailRule) checkBeside(tail, joined planNode, returnsUnmatched bool) {
	c.checkStep(tail)
	c.refuse(returnsUnmatched && readsOf(joined).any(), errOuterJoin)
	c.checkAnew(joined)
}

// checkAnew checks a plan that is read anew for each entry of a tail.
func (c *tailRule) checkAnew(root planNode) {
	walkPlan(root, func(p planNode) bool {
		if c.checked[p] {
			return false
		}
		c.checked[p] = true
		switch n := p.(type) {
		case *scanNode:
			c.refuse(n.follow, errCombined)
			c.forEachEntry[n] = true
		case *functionNode, *projectSetNode:
			c.refuse(acts(n) && readsOf(root).any(), errSubqueryOnce)
		case *readNode:
			c.refuse(true, errPageInExpression)
		case *cteNode:
			if _, onlyFilters := maybeWrappedScan(n); onlyFilters || (n.cte.notMaterialized && !n.cte.volatile) {
				*n.cte.uses = 1 // unshare the WITH query, so that each reader reads the stream itself
			}
			c.refuse(n.cte.isShared() && readsOf(n).any(), errWithOnce)
		}
		for _, e := range expressionsOf(p) {
			eachSubquery(e, c.checkSubquery)
		}
		return true
	})
}

// checkSubquery checks a subquery that is evaluated for each entry. An uncorrelated subquery that reads a stream must
// be a hashed IN, since no other kind refreshes its rows.
func (c *tailRule) checkSubquery(subquery expr) {
	q := queryOf(subquery)
	// The planner may have copied a tail's bound, with this subquery, to the other side of a join.
	if c.starts[q] {
		return
	}
	in, _ := subquery.(*quantifiedQuery)
	keepsUp := q.correlated || (in != nil && in.keys != nil && !q.volatile)
	c.checkAnew(q.plan)
	c.refuse(!keepsUp && readsOf(q.plan).any(), errSubqueryOnce)
}

func eachSubquery(e expr, visit func(expr)) {
	walk(e, func(e expr) bool {
		if queryOf(e) != nil {
			visit(e)
		}
		return true
	})
}

func isPage(p planNode) bool { n, ok := p.(*readNode); return ok && !n.isContinuous() }

// startsByOuterRow reports whether a step is a tail whose arguments or bounds depend on the left side of a lateral join.
func startsByOuterRow(p planNode) bool {
	forRows := rowExpressionsOf(p)
	isArgument := func(e expr) bool { return e != nil && !slices.Contains(forRows, e) && variesByOuterRow(e) }
	return len(p.children()) == 0 && follows(p) && slices.ContainsFunc(expressionsOf(p), isArgument)
}

func variesByOuterRow(e expr) bool { return contains(e, isOuterColumn) || correlates(e) }

// streamReads is what a plan and its subqueries read.
type streamReads struct {
	tables       []*scanNode // the scans of streams, other than tails
	tails, pages int
	waits        bool // it may wait for entries
	system       bool // it reads a system relation
}

func readsOf(p planNode) (reads streamReads) {
	walkWithSubqueries(p, func(p planNode) {
		scan, isScan := p.(*scanNode)
		read, isRead := p.(*readNode)
		switch {
		case isPage(p):
			reads.pages, reads.waits = reads.pages+1, reads.waits || read.mayWait()
		case isRead || (isScan && scan.follow):
			reads.tails, reads.waits = reads.tails+1, true
		case isScan && scan.rel.Desc().EntryID >= 0:
			reads.tables = append(reads.tables, scan)
		case isScan:
			reads.system = true
		}
	})
	return reads
}

func (r streamReads) any() bool       { return r.pages > 0 || !r.onlyPages() }
func (r streamReads) onlyPages() bool { return r.tables == nil && r.tails == 0 }
