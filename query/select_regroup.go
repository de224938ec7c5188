package query

import (
	"cmp"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// The expressions that a SELECT evaluates after grouping are first analyzed over the input rows. This file rewrites
// them to read the keys of the groups instead. A part of an expression matches a key if it is written in the same way.
// The rewrite matters with grouping sets, where a key may be null although the columns that it is computed from are
// not.

// regroup rewrites everything that is evaluated after grouping.
func (b *selectBuilder) regroup() (err error) {
	over := func(e *expr) {
		if err == nil && *e != nil {
			*e, err = b.overGroups(*e)
		}
	}
	listed := func(e *expr) {
		if i := b.keyIndex(*e); i >= 0 && err == nil {
			*e = b.asKey(*e, i)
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

// overGroups replaces the group keys in e with their slots. It returns an error if e also reads a column whose value
// the keys do not determine.
func (b *selectBuilder) overGroups(e expr) (expr, error) {
	var err error
	out := rewrite(e, func(e expr) (replaced expr) {
		b.a.work.step(1)
		if err != nil {
			return e
		}
		replaced, err = b.partOverGroups(e)
		return replaced
	})
	return out, err
}

// partOverGroups returns what takes the place of a part of an expression, or nil if the part stays.
func (b *selectBuilder) partOverGroups(e expr) (expr, error) {
	if i := b.keyIndex(e); i >= 0 && b.meansKey(e) {
		return b.asKey(e, i), nil
	}
	switch e := e.(type) {
	case *groupingExpr:
		return b.groupingOf(e)
	case *computed:
		return b.expandedAgain(e), nil
	case *rowExpr:
		return b.rowOverGroups(e)
	case *column:
		if !b.isDetermined(e) {
			return nil, pgerror.Newf(pgerrcode.GroupingError,
				"column \"%s\" must appear in the GROUP BY clause or be used in an aggregate function", e.name)
		}
		b.kept[e.index] = true
	}
	return nil, nil
}

// meansKey reports whether a subexpression that looks like a key really refers to that key. The 1 in HAVING count(*) >
// 1 does not refer to a key 1. CASE x WHEN 1 refers to a key x = 1 only if the groups do not have x itself.
func (b *selectBuilder) meansKey(e expr) bool {
	if c, ok := e.(*call2); ok && c.implied {
		if _, err := b.overGroups(c.left); err == nil {
			return false
		}
	}
	return !isFoldable(e)
}

// isFoldable reports whether e has a value that PostgreSQL computes when it plans.
func isFoldable(e expr) bool {
	return isFixedInRun(e) && !containsCall(e, func(c *callExpr) bool { return !c.immutable })
}

// separateConstants distinguishes a constant in the select list from a group key that merely looks the same. In SELECT
// 0, 0 … GROUP BY ROLLUP (1), only the first column is the key, so the second is never null. If the key does not refer
// to an item of the list, it matches the first item that looks like it.
func (b *selectBuilder) separateConstants() {
	taken, separated := map[int]bool{}, map[expr]expr{}
	for _, t := range b.targets {
		if t.isKey {
			taken[b.keyIndex(t.e)] = true
		}
	}
	for i, t := range b.targets {
		if key := b.keyIndex(t.e); key >= 0 && !t.isKey && isFoldable(t.e) {
			if taken[key] {
				b.targets[i].e = &repeatedTarget{t.e, i + 1}
				separated[t.e] = b.targets[i].e
			}
			taken[key] = true
		}
	}
	for i, key := range b.order {
		b.order[i].e = cmp.Or(separated[key.e], key.e)
	}
}

// expandedAgain repeats a set-returning call after the grouping, if the call is only a part of a key. The groups do
// not keep the results of such a call. It returns nil for any other computed value.
func (b *selectBuilder) expandedAgain(result *computed) expr {
	i := slices.IndexFunc(b.keyCalls, func(c *setCall) bool { return result.slot == &c.slot })
	if i < 0 {
		return nil
	}
	call, out := *b.keyCalls[i], *result
	call.args, out.slot = slices.Clone(call.args), &call.slot
	b.s.level.sets = append(b.s.level.sets, &call)
	return &out
}

// rowOverGroups is partOverGroups for a row that is not a key. A group keeps the row's fields, but not its witness,
// which is the column that tells whether an outer join has found a match (see addWitness).
func (b *selectBuilder) rowOverGroups(row *rowExpr) (expr, error) {
	for _, field := range row.args {
		c, ok := field.(*column)
		if ok && row.names != nil && b.isDetermined(c) && b.someSetLacks(b.keyIndex(c)) {
			return nil, pgerror.Unsupported("a whole row with the column %s, which a grouping set leaves out", c.name).
				WithHint("List the columns of the row.")
		}
	}
	if row.witness == nil {
		return nil, nil
	}
	return b.overGroups(&rowExpr{args: row.args, names: row.names, padded: row.padded})
}

// someSetLacks reports whether a key is missing from at least one grouping set. It returns false for -1, which stands
// for an expression that is not a key.
func (b *selectBuilder) someSetLacks(key int) bool {
	return key >= 0 && slices.ContainsFunc(b.sets, func(set []int) bool { return !slices.Contains(set, key) })
}

// checkOuterUse checks that a subquery may refer to a column of the grouped query. use may be nil.
func (b *selectBuilder) checkOuterUse(use expr) error {
	_, err := b.overGroups(use)
	switch c, isColumn := use.(*column); {
	case isColumn && err != nil:
		return pgerror.Newf(pgerrcode.GroupingError, "subquery uses ungrouped column \"%s\" from outer query", c.name)
	case isColumn, use == nil, err != nil:
		return err
	}
	// The subquery computes a whole row, or a column of USING, from the input's columns. Every group keeps those
	// columns, except the group of an empty set. In that group the columns are null, but a row of nulls is not the
	// same as a null.
	key := b.keyIndex(use)
	_, isRow := use.(*rowExpr)
	seesValue := func(set []int) bool { return !slices.Contains(set, key) && (isRow || len(set) > 0) }
	if key >= 0 && slices.ContainsFunc(b.sets, seesValue) {
		return pgerror.Unsupported("a subquery that reads a row or a USING column that a grouping set leaves out").
			WithHint("Move the grouping into a subquery in FROM.")
	}
	return nil
}

// isDetermined reports whether c has a single value in each group, although it need not be a key. That holds if every
// grouping set includes the entry_id of c's stream, or the primary key of c's table.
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
			return key < 0 || b.someSetLacks(key)
		}
		primary := d.PrimaryColumns()
		return !varies(d.EntryID) || (d.IsTable() && primary != nil && !slices.ContainsFunc(primary, varies))
	}
	return false
}

func isComputed(e expr) bool { _, is := e.(*computed); return is }

// keyIndex finds e among the group keys, -1 if it is none.
func (b *selectBuilder) keyIndex(e expr) int { return b.groupIndex.find(e) }

// asKey returns the replacement for e, which is the group key with index i. The subqueries of e are then evaluated
// only before the grouping, so they may refer to any column.
func (b *selectBuilder) asKey(e expr, i int) expr {
	walk(e, func(part expr) bool {
		if q := queryOf(part); q != nil {
			clear(b.s.level.outerUses[q.firstUse:q.lastUse])
		}
		return true
	})
	return &computed{slot: new(b.keySlot + i), t: b.groupBy[i].typ(), text: b.groupBy[i].String()}
}
