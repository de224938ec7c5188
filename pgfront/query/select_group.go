package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/syntax"
)

// group analyzes GROUP BY.
func (b *selectBuilder) group() error {
	if len(b.stmt.GroupClause) == 0 {
		return nil
	}
	b.s.clause = clauseGroup
	b.sets = [][]int{nil}
	for _, n := range b.stmt.GroupClause {
		sets, err := b.groupItem(n)
		if err != nil {
			return err
		}
		if len(b.sets)*len(sets) > maxGroupingSets {
			return errTooManySets()
		}
		if len(b.sets) == 1 && len(sets) == 1 { // a plain list needs no copies
			b.sets[0] = append(b.sets[0], sets[0]...)
			continue
		}
		var crossed [][]int
		for _, have := range b.sets {
			for _, more := range sets {
				crossed = append(crossed, b.unionOf(have, more))
			}
		}
		b.sets = crossed
	}
	if b.stmt.GroupDistinct {
		b.sets = b.distinctSets(b.sets)
	}
	return nil
}

const maxGroupingSets = 4096

func errTooManySets() error {
	return pgerror.Newf(pgerrcode.StatementTooComplex, "too many grouping sets present (maximum %d)", maxGroupingSets)
}

// unionOf returns a new grouping set with the keys of some others.
func (b *selectBuilder) unionOf(sets ...[]int) []int {
	const keysPerPart = 8
	keys := slices.Concat(sets...)
	b.a.work.build(1 + len(keys)/keysPerPart)
	return keys
}

// distinctSets drops the sets that have the keys of one before.
func (b *selectBuilder) distinctSets(sets [][]int) [][]int {
	var out [][]int
	for _, set := range sets {
		b.a.work.step(1)
		set = slices.Compact(slices.Sorted(slices.Values(set)))
		if !slices.ContainsFunc(out, func(have []int) bool { return slices.Equal(have, set) }) {
			out = append(out, set)
		}
	}
	return out
}

// groupItem returns the grouping sets that one item stands for.
func (b *selectBuilder) groupItem(n *pg_query.Node) ([][]int, error) {
	g := n.GetGroupingSet()
	if g == nil {
		key, err := b.groupKey(n)
		return [][]int{key}, err
	}
	items, err := tryMapped(g.Content, b.groupItem)
	if err != nil {
		return nil, err
	}
	parts := mapped(items, func(sets [][]int) []int { return sets[0] })
	switch g.Kind {
	case pg_query.GroupingSetKind_GROUPING_SET_EMPTY:
		return [][]int{nil}, nil
	case pg_query.GroupingSetKind_GROUPING_SET_ROLLUP:
		if len(parts) >= maxGroupingSets {
			return nil, errTooManySets()
		}
		var out [][]int
		for i := len(parts); i >= 0; i-- {
			out = append(out, b.unionOf(parts[:i]...))
		}
		return out, nil
	case pg_query.GroupingSetKind_GROUPING_SET_CUBE:
		if len(parts) > 12 {
			return nil, pgerror.Newf(pgerrcode.TooManyColumns, "CUBE is limited to 12 elements")
		}
		var out [][]int
		for mask := 1<<len(parts) - 1; mask >= 0; mask-- {
			var chosen [][]int
			for i, p := range parts {
				if mask&(1<<(len(parts)-1-i)) != 0 {
					chosen = append(chosen, p)
				}
			}
			out = append(out, b.unionOf(chosen...))
		}
		return out, nil
	}
	return slices.Concat(items...), nil
}

// groupKey analyzes one expression of GROUP BY: an output column by number, a column of
// FROM, an output column by name, or an expression.
func (b *selectBuilder) groupKey(n *pg_query.Node) ([]int, error) {
	if row := n.GetRowExpr(); row != nil && row.RowFormat == pg_query.CoercionForm_COERCE_IMPLICIT_CAST {
		keys, err := tryMapped(row.Args, b.groupKey)
		return slices.Concat(keys...), err
	}
	e, err := b.listReference(n, "GROUP BY", true)
	if err != nil {
		return nil, err
	}
	if !datum.Comparable(e.typ()) {
		return nil, noEquality(e.typ(), syntax.Location(n))
	}
	if i := b.keyIndex(e); i >= 0 {
		return []int{i}, nil
	}
	b.groupIndex.add(e, len(b.groupBy))
	b.groupBy = append(b.groupBy, e)
	return []int{len(b.groupBy) - 1}, nil
}

// aggregate puts the grouping into the plan, and makes what comes after it refer to keys.
func (b *selectBuilder) aggregate() error {
	level := b.s.level
	if len(level.aggs) == 0 && b.sets == nil && b.having == nil && !level.grouping {
		return nil
	}
	b.expandFor(b.groupBy)
	for _, c := range level.aggs {
		b.drawArguments(c)
	}
	n := &aggNode{input: b.plan, width: b.s.width, calls: level.aggs, keys: b.groupBy, sets: b.sets, grouped: b.sets != nil}
	if n.sets == nil {
		n.sets = [][]int{nil}
	}
	for i, c := range level.aggs {
		c.slot = n.width + i
	}
	b.keySlot = n.width + len(level.aggs)
	n.keep = make([]bool, n.width)
	b.kept = n.keep
	for _, k := range b.groupBy {
		walk(k, func(e expr) bool {
			if c, ok := e.(*column); ok {
				n.keep[c.index] = true
			}
			return true
		})
	}
	for _, use := range level.outerUses {
		if use == nil {
			continue
		}
		if _, err := b.overGroups(use); err != nil {
			c, ok := use.(*column)
			if !ok {
				return err
			}
			return pgerror.Newf(pgerrcode.GroupingError, "subquery uses ungrouped column \"%s\" from outer query", c.name)
		}
	}
	b.plan = n
	if r := rangeOf(n); r != nil { // a count over a bare range needs no scan
		b.plan = r
	} else if !n.grouped {
		n.input = onlyEnds(n.input, n.calls)
	}
	b.groupingSlot = b.keySlot + len(b.groupBy)
	if err := b.regroup(); err != nil {
		return err
	}
	n.groupings = b.groupings
	if b.having != nil {
		b.plan = &filterNode{input: b.plan, cond: b.having}
	}
	b.s.width += len(level.aggs) + len(b.groupBy) + len(b.groupings)
	return nil
}

// regroup rewrites everything that is evaluated after grouping.
func (b *selectBuilder) regroup() (err error) {
	over := func(e *expr) {
		if err == nil && *e != nil {
			*e, err = b.overGroups(*e)
		}
	}
	listed := func(e *expr) {
		if i := b.keyIndex(*e); i >= 0 && err == nil {
			*e = b.key(i)
			return
		}
		over(e)
	}
	over(&b.having)
	for _, agg := range b.s.level.aggs {
		for i := range agg.direct {
			over(&agg.direct[i])
		}
	}
	for i := range b.targets {
		listed(&b.targets[i].e)
	}
	for i := range b.order {
		listed(&b.order[i].e)
	}
	for i := range b.on {
		listed(&b.on[i])
	}
	for _, w := range b.s.level.windows {
		w.eachExpr(over)
	}
	for _, set := range b.s.level.sets {
		for i := range set.args {
			over(&set.args[i])
		}
	}
	return err
}

// overGroups replaces group keys by their slots; a column that is left over is an error. Keys
// that read no column are left: HAVING count(*) > 1 does not mean a key 1, which a grouping
// set without it makes null.
func (b *selectBuilder) overGroups(e expr) (expr, error) {
	var err error
	out := rewrite(e, func(e expr) expr {
		b.a.work.step(1)
		if i := b.keyIndex(e); i >= 0 && (!isFixed(e) || contains(e, isComputed)) {
			return b.key(i)
		}
		if g, ok := e.(*groupingExpr); ok && err == nil {
			e, err = b.groupingOf(g)
			return e
		}
		if c, ok := e.(*column); ok && b.isDetermined(c) {
			b.kept[c.index] = true
		} else if ok && err == nil {
			err = pgerror.Newf(pgerrcode.GroupingError, "column \"%s\" must appear in the GROUP BY clause or be used in an aggregate function", c.name)
		}
		return nil
	})
	return out, err
}

// isDetermined reports whether c is a column of a stream whose entry_id, or of a table whose primary key, is a key of
// every grouping set. Each group then has one value of it.
func (b *selectBuilder) isDetermined(c *column) bool {
	for _, entry := range b.s.names.entries {
		d := entry.desc
		if d == nil || d.EntryID < 0 || c.index < entry.first || c.index >= entry.first+len(d.Columns) {
			continue
		}
		varies := func(index int) bool {
			key := slices.IndexFunc(b.groupBy, func(e expr) bool {
				id, ok := e.(*column)
				return ok && id.index == entry.first+index
			})
			return key < 0 || slices.ContainsFunc(b.sets, func(set []int) bool { return !slices.Contains(set, key) })
		}
		primary := d.PrimaryColumns()
		return !varies(d.EntryID) || (d.IsTable() && primary != nil && !slices.ContainsFunc(primary, varies))
	}
	return false
}

func isComputed(e expr) bool { _, is := e.(*computed); return is }

// keyIndex finds e among the group keys, -1 if it is none.
func (b *selectBuilder) keyIndex(e expr) int { return b.groupIndex.find(e) }

func (b *selectBuilder) key(i int) expr {
	return &computed{slot: new(b.keySlot + i), t: b.groupBy[i].typ(), text: b.groupBy[i].String()}
}
