package query

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// selectBuilder builds the plan of one SELECT, after its FROM, WHERE and select list have been analyzed:
//
//	from+where -> group -> having -> windows -> set-returning functions -> project
//	  -> distinct -> sort -> limit
//
// Each step before the projection appends its columns to the row, and leaves the existing columns in their positions.
// So expressions need not be rewritten between the steps.
type selectBuilder struct {
	a          *analyzer
	s          *scope
	stmt       *pg_query.SelectStmt
	plan       planNode
	targets    []target
	having     expr
	groupBy    []expr
	groupIndex exprIndex // an index of groupBy
	sets       [][]int
	order      []sortKey
	on         []expr // DISTINCT ON
	chosen     bool   // DISTINCT ON is already in the plan
	keySlot    int    // the column of the first group key
	// groupings lists the keys of each GROUPING call. The calls' values are in the columns from groupingSlot on.
	groupings    [][]int
	groupingSlot int
	keyCalls     []*setCall // the set-returning calls that the keys need, which come before the grouping
	kept         []bool     // the columns of the input that each group keeps
	limit        expr
	offset       expr
}

func (b *selectBuilder) build() (*query, error) {
	steps := []func() error{b.separateTargets, b.group, b.analyzeHaving, b.settleTargets, b.orderBy}
	if b.a.params.isStrict() {
		steps = []func() error{b.separateTargets, b.analyzeHaving, b.orderBy, b.group, b.settleTargets}
	}
	steps = append(steps, b.settleKeys, b.distinctOn, b.analyzeLimits, b.aggregate, b.windows, b.expand)
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return b.finish()
}

// listReference analyzes an expression of GROUP BY, ORDER BY or DISTINCT ON, which may name a column of the select
// list. With inputFirst, as in GROUP BY, a column of FROM takes precedence.
func (b *selectBuilder) listReference(n *pg_query.Node, clause string, inputFirst bool) (expr, error) {
	b.a.work.step(1)
	i, ok, err := position(n, len(b.targets), clause)
	if err != nil {
		return nil, err
	}
	if ok {
		return b.target(i, clause, inputFirst, syntax.Location(n))
	}
	if ref := n.GetColumnRef(); ref != nil && len(ref.Fields) == 1 && ref.Fields[0].GetString_() != nil {
		name := ref.Fields[0].GetString_().Sval
		renames := func(t target) bool { return t.name == name && t.node != nil && !syntax.Mentions(name, t.node) }
		if inputFirst && !(b.s.names.findsHidden(name) && slices.ContainsFunc(b.targets, renames)) {
			if e, err := findColumn(preferDeclared(b.s.names.columns, name), name, 0); err == nil && e != nil {
				return e, nil
			}
		}
		found := -1
		for i, t := range b.targets {
			if t.name != name {
				continue
			}
			b.a.work.step(1)
			if found >= 0 && asWritten(b.targets[found].e).String() != asWritten(t.e).String() {
				return nil, pgerror.Newf(pgerrcode.AmbiguousColumn, "%s \"%s\" is ambiguous", clause, name).At(ref.Location)
			}
			if found < 0 {
				found = i
			}
		}
		if found >= 0 {
			return b.target(found, clause, inputFirst, ref.Location)
		}
	}
	return b.a.typedExpr(n, b.s)
}

func (b *selectBuilder) target(i int, clause string, grouping bool, at int32) (expr, error) {
	e := b.targets[i].e
	b.a.work.reuse(e)
	if grouping {
		for _, agg := range b.s.level.aggs {
			if readsSlot(e, &agg.slot) {
				return nil, pgerror.Newf(pgerrcode.GroupingError, "aggregate functions are not allowed in %s", clause).At(at)
			}
		}
		for _, w := range b.s.level.windows {
			if readsSlot(e, &w.slot) {
				return nil, pgerror.Newf(pgerrcode.WindowingError, "window functions are not allowed in %s", clause).At(at)
			}
		}
	}
	settled, err := b.a.unknownToText(e)
	if err == nil {
		b.targets[i].e = settled
		if grouping { // the item's subqueries run before the grouping, so they may read any column
			clear(b.s.level.outerUses[b.targets[i].firstUse:b.targets[i].lastUse])
			b.targets[i].isKey = true
		}
	}
	return settled, err
}

func readsSlot(e expr, slot *int) bool {
	return reads(e, func(e expr) bool { c, ok := e.(*computed); return ok && c.slot == slot })
}

func (b *selectBuilder) analyzeHaving() (err error) {
	if b.stmt.HavingClause == nil {
		return nil
	}
	b.s.clause = clauseHaving
	b.having, err = b.a.condition(b.stmt.HavingClause, b.s, "HAVING")
	return err
}

// settleTargets converts each item of the select list whose type is still unknown to text. It skips literals, because
// the statement that uses this query may yet decide their type.
func (b *selectBuilder) settleTargets() error {
	for i := range b.targets {
		if _, isLiteral := b.targets[i].e.(*constant); isLiteral {
			continue
		}
		e, err := b.a.unknownToText(b.targets[i].e)
		if err != nil {
			return err
		}
		b.targets[i].e = e
	}
	return nil
}

func (b *selectBuilder) orderBy() error {
	b.s.clause = clauseOrder
	keys, err := sortKeysOf(b.stmt.SortClause, func(n *pg_query.Node) (expr, error) { return b.listReference(n, "ORDER BY", false) })
	b.order = keys
	return err
}

// settleKeys finishes the keys. It runs after both GROUP BY and ORDER BY, which may be analyzed in either order.
func (b *selectBuilder) settleKeys() error {
	if len(b.sets) > 1 {
		b.separateConstants()
	}
	b.order = distinctKeys(b.order)
	return nil
}

// distinctOn analyzes DISTINCT ON, whose expressions must lead ORDER BY.
func (b *selectBuilder) distinctOn() (err error) {
	if !b.hasDistinctOn() {
		return nil
	}
	b.on, err = tryMapped(b.stmt.DistinctClause, func(n *pg_query.Node) (expr, error) { return b.listReference(n, "DISTINCT ON", false) })
	if err != nil {
		return err
	}
	on := indexExprs(b.on)
	for i, k := range b.order {
		if i < len(b.on) && on.find(k.e) < 0 {
			return pgerror.Newf(pgerrcode.InvalidColumnReference, "SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		}
	}
	return nil
}

func (b *selectBuilder) hasDistinctOn() bool {
	return len(b.stmt.DistinctClause) > 0 && b.stmt.DistinctClause[0].GetNode() != nil
}

func (b *selectBuilder) analyzeLimits() (err error) {
	b.limit, b.offset, err = b.a.limits(b.stmt, b.s)
	return err
}

// windows puts the window functions into the plan.
func (b *selectBuilder) windows() error {
	calls := b.s.level.windows
	if len(calls) == 0 {
		return nil
	}
	var keys []*expr
	for _, c := range calls {
		keys = append(keys, placesOf(c.partition, c.order)...)
	}
	b.expandFor(mapped(keys, func(key *expr) expr { return *key }))
	b.drawKeys(keys)
	for i, c := range calls {
		c.slot = b.s.width + i
	}
	b.plan = &windowNode{input: b.plan, width: b.s.width, calls: calls, passes: windowPasses(calls)}
	b.s.width += len(calls)
	b.a.work.build(len(calls) * b.s.width / 4) // each window may have a row of its own
	return nil
}

// expand adds the set-returning functions of the select list to the plan. As in PostgreSQL, DISTINCT ON is applied
// before them if it has an ORDER BY, and neither clause uses their results.
func (b *selectBuilder) expand() error {
	calls, keys := b.s.level.sets, append(keyExprs(b.order), b.on...)
	if len(calls) > 0 && b.on != nil && len(b.order) > 0 && !slices.ContainsFunc(keys, readsSet(calls)) {
		b.drawKeys(placesOf(b.on, b.order))
		b.plan = &distinctNode{input: &sortNode{input: b.plan, keys: alsoBy(b.order, b.on)}, on: b.on, sorted: true}
		b.on, b.chosen = nil, true
	}
	b.expandCalls(calls)
	return nil
}

func readsSet(calls []*setCall) func(expr) bool {
	isResult := func(e expr) bool {
		c, ok := e.(*computed)
		return ok && slices.ContainsFunc(calls, func(set *setCall) bool { return c.slot == &set.slot })
	}
	return func(e expr) bool { return contains(e, isResult) }
}

// expandFor adds to the plan the set-returning calls that occur in the given expressions, because the next step needs
// their results. It returns those calls. Identical calls are added together with them, so that their rows stay
// aligned.
func (b *selectBuilder) expandFor(list []expr) (now []*setCall) {
	if len(b.s.level.sets) == 0 {
		return nil
	}
	needed := map[string]bool{}
	for _, c := range b.s.level.sets {
		b.a.work.step(1)
		needed[c.text] = needed[c.text] || slices.ContainsFunc(list, func(e expr) bool { return readsSlot(e, &c.slot) })
	}
	var later []*setCall
	for _, c := range b.s.level.sets {
		if needed[c.text] {
			now = append(now, c)
		} else {
			later = append(later, c)
		}
	}
	b.s.level.sets = later
	b.expandCalls(now)
	return now
}

func (b *selectBuilder) expandCalls(calls []*setCall) {
	if len(calls) == 0 {
		return
	}
	for i, c := range calls {
		c.slot = b.s.width + i
	}
	b.a.work.build(b.s.width)
	b.plan = &projectSetNode{input: b.plan, width: b.s.width, calls: calls}
	b.s.width += len(calls)
}

// finish projects, removes duplicates, sorts and limits.
func (b *selectBuilder) finish() (*query, error) {
	q := &query{}
	for i, t := range b.targets {
		e, err := b.a.unknownToText(t.e)
		if err != nil {
			return nil, err
		}
		c := columnOf(t.name, e, b.s)
		c.exposure = t.exposure
		if lit, ok := t.e.(*constant); ok && lit.t == datum.UnknownOID {
			c.literal = lit
		}
		q.columns, b.targets[i].e = append(q.columns, c), e
	}
	distinct := len(b.stmt.DistinctClause) > 0 && !b.chosen
	if distinct {
		if err := b.checkDistinct(q); err != nil {
			return nil, err
		}
	}
	if b.chosen && b.stmt.LimitOption != pg_query.LimitOption_LIMIT_OPTION_WITH_TIES {
		b.order = nil // the rows are sorted, and only WITH TIES needs the keys again
	}
	if len(b.order) == 0 && b.limit != nil && !distinct {
		b.order = slices.Clone(impliedOrder(b.plan))
	}
	sorted := b.chosen || !distinct && b.useScanOrder() || b.sortBeforeEffects(distinct)
	exprs := mapped(b.targets, func(t target) expr { return t.e })
	p := &projection{exprs: exprs, index: &exprIndex{}}
	if len(b.order) > 0 || len(b.on) > 0 {
		p.index = indexExprs(exprs)
	}
	keys, on := b.placeKeys(p), b.placeOn(p)
	q.plan = &projectNode{input: b.plan, exprs: p.exprs}
	if distinct && on == nil {
		q.plan = &distinctNode{input: q.plan, types: columnTypes(q.columns)}
	}
	if len(keys) > 0 && !sorted {
		sort := &sortNode{input: q.plan, keys: keys, on: on, limit: sortLimit(b.stmt, b.limit, b.offset)}
		if on != nil {
			sort.keys, sort.limit = alsoBy(keys, on), nil
		}
		q.plan = sort
	}
	if on != nil && !sorted {
		q.plan = &distinctNode{input: q.plan, on: on, sorted: len(keys) > 0}
	}
	q.plan = limited(q.plan, b.stmt, b.limit, b.offset, keys)
	if len(p.exprs) > len(q.columns) {
		q.plan = &dropColumnsNode{input: q.plan, width: len(q.columns)}
	}
	return q, nil
}

// alsoBy appends the given expressions to the sort keys, except those that are sort keys already. Rows that agree in
// these expressions then become adjacent.
func alsoBy(keys []sortKey, on []expr) []sortKey {
	by, have := slices.Clone(keys), indexExprs(keyExprs(keys))
	for _, e := range on {
		if have.find(e) < 0 {
			by = append(by, sortKey{e: e})
		}
	}
	return by
}

func columnTypes(columns []outColumn) []OID {
	return mapped(columns, func(c outColumn) OID { return c.t })
}

func (b *selectBuilder) checkDistinct(q *query) error {
	if b.on != nil {
		return nil
	}
	for _, c := range q.columns {
		if !datum.Comparable(c.t) {
			return noEquality(c.t, 0)
		}
	}
	listed := indexExprs(mapped(b.targets, func(t target) expr { return t.e }))
	for _, k := range b.order {
		if listed.find(k.e) < 0 {
			return pgerror.Newf(pgerrcode.InvalidColumnReference, "for SELECT DISTINCT, ORDER BY expressions must appear in select list")
		}
	}
	return nil
}

// useScanOrder tries to make the scan produce the order of ORDER BY, and reports whether it has succeeded. A limit can
// then stop the scan early. An empty ORDER BY always succeeds.
func (b *selectBuilder) useScanOrder() (ok bool) {
	if len(b.order) > 0 {
		isPure := !slices.ContainsFunc(b.targets, func(t target) bool { return isVolatile(t.e) })
		o := ordering{keys: b.order, exact: true, entersSubqueries: isPure, entersWith: isPure && b.limit != nil, atScan: inScanOrder}
		if b.plan, ok = o.push(b.plan); !ok {
			return false
		}
	}
	if b.stmt.LimitOption != pg_query.LimitOption_LIMIT_OPTION_WITH_TIES { // WITH TIES needs the keys again
		b.order = nil
	}
	if scan, isScan := b.plan.(*scanNode); isScan && (ok || scan.rel.Desc().EntryID >= 0) {
		scan.limit = sortLimit(b.stmt, b.limit, b.offset)
	}
	return true
}

// projection is a list of projected expressions, with an index that finds the column of an expression.
type projection struct {
	exprs []expr
	index *exprIndex
}

// place returns the column that holds e. If the projection has no such column, place appends one.
func (p *projection) place(e expr) expr {
	i := p.index.find(e)
	if i < 0 {
		i = len(p.exprs)
		p.exprs = append(p.exprs, e)
		p.index.add(e, i)
	}
	return &column{index: i, t: e.typ(), typmod: typmodOf(e), name: strings.TrimSpace(e.String())}
}

// placeKeys finds each sort key among the projected columns, or appends it to them.
func (b *selectBuilder) placeKeys(p *projection) []sortKey {
	return mapped(b.order, func(k sortKey) sortKey {
		return sortKey{e: p.place(k.e), desc: k.desc, nullsFirst: k.nullsFirst}
	})
}

func (b *selectBuilder) placeOn(p *projection) (on []expr) {
	for _, e := range b.on {
		on = append(on, p.place(e))
	}
	return on
}
