package query

import "context"

// joinMerge is a merge join of two sides that arrive in the order of their entry_ids. It keeps neither side in memory.
// A key may add a constant to the entry_id, as in a join of each entry with the next one.
type joinMerge struct {
	left  mergeKey  // its values may repeat
	right mergeKey  // its values are unique
	side  *joinSide // the right side
	row   []Value   // the current row of side; nil before the first and after the last
	value Value     // the value of the right key in that row
	ended bool      // the right side has ended
}

// mergeKey is a side's entry_id, or its sum with a constant.
type mergeKey struct {
	expr
	column int // the entry_id
}

func mergeKeyOf(e expr) (key mergeKey, ok bool) {
	entry := e
	if sum, also := e.(*call2); also && (sum.ints == intSum || sum.ints == intDifference) {
		if _, fixed := sum.right.(*constant); fixed {
			entry = sum.left
		} else if _, fixed := sum.left.(*constant); fixed && sum.ints == intSum {
			entry = sum.right
		}
	}
	c, ok := entry.(*column)
	if !ok {
		return mergeKey{}, false
	}
	return mergeKey{expr: e, column: c.index}, true
}

// newMerge returns nil unless both sides are ordered by the entry_id in a join key. It also returns nil for a join
// that returns unmatched rows of the right side.
func newMerge(n *joinNode, left, right Rows) *joinMerge {
	if n.kind != innerJoin && n.kind != leftJoin {
		return nil
	}
	for _, k := range n.keys {
		l, ok := mergeKeyOf(k.left)
		r, also := mergeKeyOf(k.right)
		if !ok || !also {
			continue
		}
		ordered, _ := byEntryID(left, l.column)
		if _, once := byEntryID(right, r.column); ordered && once {
			return &joinMerge{left: l, right: r}
		}
	}
	return nil
}

// byEntryID reports whether a column is an entry_id by which the rows are ordered, and whether its values are unique.
func byEntryID(rows Rows, index int) (ordered, once bool) {
	rows, e := below(rows, &column{index: index}, nil)
	is := func(index int) bool { c, ok := e.(*column); return ok && c.index == index }
	switch r := rows.(type) {
	case *joinRows:
		m := r.merge
		return m != nil && (is(m.left.column) || is(r.node.leftWidth+m.right.column) && r.node.kind == innerJoin), false
	case *scanRows:
		ordered = is(r.rel.Desc().EntryID) && !r.spec.Descending && !r.spec.Follow
	}
	return ordered, ordered
}

// mergeWith starts the merge join, with the left side as the passing side.
func (it *joinRows) mergeWith(p joinPair) {
	it.merge.side = p.right
	it.passing, it.kept = p.left, &joinSide{at: p.right.at, rowLayout: wholeRows(p.right.width)}
	if len(it.node.keys) > 1 {
		it.cond = conjunction(it.node.conds)
	}
}

// reach advances the right side to the key of a left row. The kept side then holds the matching right row, or no row.
func (it *joinRows) reach(ctx context.Context, left []Value) error {
	m := it.merge
	it.f.row = left
	wanted, err := m.left.eval(&it.f)
	if err != nil {
		return err
	}
	for !m.ended && (m.row == nil || m.value.Int() < wanted.Int()) {
		row, more, err := m.side.next(ctx)
		if err != nil {
			return err
		}
		m.row, m.ended = row, !more
		if more {
			it.f.row = row
			if m.value, err = m.right.eval(&it.f); err != nil {
				return err
			}
		}
	}
	it.kept.rows = it.kept.rows[:0]
	if m.row != nil && !wanted.IsNull() && !m.value.IsNull() && m.value.Int() == wanted.Int() {
		it.kept.rows = append(it.kept.rows, m.row)
	}
	return nil
}
