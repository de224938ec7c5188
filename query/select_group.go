package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// group analyzes GROUP BY.
func (b *selectBuilder) group() error {
	if len(b.stmt.GroupClause) == 0 {
		return nil
	}
	b.s.clause, b.s.level.after = clauseGroup, false
	defer func() { b.s.level.after = true }()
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

// unionOf returns a new grouping set that has the keys of all given sets.
func (b *selectBuilder) unionOf(sets ...[]int) []int {
	const keysPerPart = 8
	keys := slices.Concat(sets...)
	b.a.work.build(1 + len(keys)/keysPerPart)
	return keys
}

// distinctSets drops each grouping set that has the same keys as an earlier one.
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

// aggregate adds the grouping to the plan, and rewrites the later expressions to read the group keys.
func (b *selectBuilder) aggregate() error {
	level := b.s.level
	if len(level.aggs) == 0 && b.sets == nil && b.having == nil && !level.grouping {
		return nil
	}
	b.keyCalls = b.expandFor(b.groupBy)
	for _, c := range level.aggs {
		b.drawArguments(c)
	}
	n := &aggNode{input: b.plan, width: b.s.width, calls: level.aggs, keys: b.groupBy, sets: b.sets,
		grouped: b.sets != nil, readsOnce: b.a.hasEffects}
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
	for _, use := range level.outerUses {
		if err := b.checkOuterUse(use); err != nil {
			return err
		}
	}
	n.groupings = b.groupings
	if b.having != nil {
		b.plan = &filterNode{input: b.plan, cond: b.having}
	}
	b.s.width += len(level.aggs) + len(b.groupBy) + len(b.groupings)
	return nil
}
