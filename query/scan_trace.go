package query

import "slices"

// A join or a sort tells the scans below it which rows it does not need. The functions of this file find those scans
// among the open iterators. Most of them take a function named stops, which may be nil. They do not descend through a
// step if that function returns true for one of the step's expressions.

func isStopped(stops func(expr) bool, exprs ...expr) bool {
	return stops != nil && slices.ContainsFunc(exprs, stops)
}

// noticesNull reports whether e may have side effects, or may fail on the nulls with which an outer join pads a row. A
// cast is safe, since it returns null for null.
func noticesNull(e expr) bool {
	if and, ok := e.(*junction); ok && !and.or {
		return slices.ContainsFunc(and.args, noticesNull)
	}
	return mayHaveEffects(e) || mayRejectRow(e) && contains(e, func(e expr) bool {
		switch e.(type) {
		case *column, *constant, *paramRef, *call1, *call2, *relabel, *textCast, *castMember, *junction, *implication, *attempt:
			return false
		}
		return true
	})
}

// The function below descends through filters and projections, and rewrites e on the way. e may be nil. It returns the
// iterator at which it has stopped, and e in terms of that iterator's rows. If one of these steps stores an error,
// forgetErrors must handle that step too.
func below(rows Rows, e expr, stops func(expr) bool) (Rows, expr) {
	switch r := rows.(type) {
	case *instrumentedRows:
		return below(r.Rows, e, stops)
	case *dropColumnsRows:
		return below(r.Rows, e, stops)
	case *aheadRows:
		return below(r.Rows, e, stops)
	case *filterRows:
		if !isStopped(stops, r.cond) {
			return below(r.Rows, e, stops)
		}
	case *projectRows:
		if h, ok := (hint{cond: e}).over(r.exprs, 0); ok && !isStopped(stops, r.exprs...) {
			return below(r.in, h.cond, stops)
		}
	}
	return rows, e
}

// scanOf returns the scan from whose rows e is computed, and e in terms of those rows. It descends through joins too.
// It returns nil unless there is exactly one such scan, and that scan can still be narrowed.
//
// If stops is nil, scanOf also follows a column into the nullable side of an outer join. A join above may then use an
// equality on the column to skip rows of that side. The outer join puts nulls in place of a skipped row, but a null
// fails the equality too, so the result stays the same. This requires that no step on the way raises an error for that
// null.
func scanOf(rows Rows, e expr, stops func(expr) bool) (*scanRows, expr) {
	safe, _ := below(rows, nil, noticesNull)
	rows, e = below(rows, e, stops)
	switch r := rows.(type) {
	case *scanRows:
		if r.mayNarrow() && !isStopped(stops, r.conds...) {
			return r, e
		}
	case *joinRows:
		side := r.sideOf(e)
		mayBeNull := stops == nil && bareColumn(e) != nil && safe == rows
		if stops == nil && (safe != rows || isStopped(noticesNull, r.node.conds...)) {
			stops = isVolatile
		}
		if side != nil && (!side.other.all || mayBeNull) && !isStopped(stops, side.keys...) && !isStopped(stops, r.node.rest...) {
			return scanOf(side.rest, rebase(e, -side.at), stops)
		}
	}
	return nil, nil
}

// sideOf returns the only side whose columns e reads. It returns nil if there is none, as in a join that has begun.
func (it *joinRows) sideOf(e expr) *joinSide {
	for _, s := range it.sides {
		if s.computes(e) {
			return s
		}
	}
	return nil
}

// join returns the join that produces the rows of a side, or nil.
func (s *joinSide) join() *joinRows {
	rows, _ := below(s.rest, nil, nil)
	join, _ := rows.(*joinRows)
	return join
}

// scan returns the scan that produces the rows of a side, or nil.
func (s *joinSide) scan(stops func(expr) bool) *scanRows {
	rows, _ := below(s.rest, nil, stops)
	scan, _ := rows.(*scanRows)
	return scan
}

// source traces a column of s down through joins. It returns the lowest side that has all values of the column, and
// the column's index in that side.
func (s *joinSide) source(index int) (*joinSide, int) {
	rows, e := below(s.rest, &column{index: index}, nil)
	join, joins := rows.(*joinRows)
	if c, handsThrough := e.(*column); joins && handsThrough {
		if side := join.sideOf(c); side != nil && !side.other.all {
			return side.source(c.index - side.at)
		}
	}
	return s, index
}
