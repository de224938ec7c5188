package query

import "context"

// joinMerge joins two sides that come in the order of their entry_ids: it passes one by the other, and keeps
// neither in memory. A constant may be added to an entry_id, as to find the entry behind it.
type joinMerge struct {
	left  mergeKey  // may have a value several times
	right mergeKey  // has each once
	side  *joinSide // the right one
	row   []Value   // of side; nil before the first and behind the last
	value Value     // of right in row
	ended bool      // row is behind the last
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

// newMerge returns nil if the sides are not in such an order, or a row of the right side has to come
// alone.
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

// byEntryID tells whether rows are in the order of a column that is an entry_id, and have each once.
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

// mergeWith begins to pass the right side by the left one.
func (it *joinRows) mergeWith(p joinPair) {
	it.merge.side = p.right
	it.passing, it.kept = p.left, &joinSide{at: p.right.at, rowLayout: wholeRows(p.right.width)}
	if len(it.node.keys) > 1 {
		it.cond = conjunction(it.node.conds)
	}
}

// reach keeps only that row of the right side which belongs to a row of the left one, or none.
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
