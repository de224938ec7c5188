package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// A join need not read all of a side. If the other side is short, that is read first, and its rows are the known values
// with which the join's conditions tell where to read.

// seek narrows one side by the rows of the other. It tries the keys first, which usually leave the fewest entries.
func (it *joinRows) seek(p joinPair) error {
	if !it.node.narrows {
		return nil
	}
	orders := [][2]*joinSide{{p.left, p.right}, {p.right, p.left}}
	orders = slices.DeleteFunc(orders, func(sides [2]*joinSide) bool { return sides[0].follows || sides[1].all })
	for _, sides := range orders {
		if done, err := it.seekKeys(sides[0], sides[1]); done || err != nil {
			return err
		}
	}
	if scan, _ := scanOf(p.left.rest, 0, nil); scan != nil && scan.filter == nil && slices.Contains(scan.spans, relation.FullSpan()) {
		slices.Reverse(orders) // a whole stream is seldom short, and cannot be narrowed once it has been tried
	}
	for _, sides := range orders {
		if it.merge == nil && (it.seekIndexed(sides[0], sides[1]) || it.cond != nil && it.seekRanges(sides[0], sides[1])) {
			break
		}
	}
	return nil
}

func (it *joinRows) seekKeys(short, long *joinSide) (done bool, err error) {
	for i, key := range long.keys {
		if bareColumn(key) == nil {
			continue
		}
		c := comparison{column: bareColumn(key).index, operand: key, op: "=", t: short.keys[i].typ()}
		scan, by := long.scanFor(&c, nil)
		if by != byEntry && by != byKey {
			continue
		}
		// A sieve shows that no row can fail which a look-up would have left out.
		mayScan := by == byKey && !slices.ContainsFunc(long.keys, mayFail) &&
			slices.ContainsFunc(long.sieves, func(s *sieve) bool { return s.key == i })
		if isJoin(short.rest) && mayScan && scan.beatsLookups(2) { // it is tiny: let it thin out that join
			return true, nil
		}
		if ended, err := short.read(it.f.run, joinAhead); !ended || err != nil {
			return false, err
		}
		if mayScan && len(short.rows) >= manySpans && scan.beatsLookups(len(short.rows)) {
			return true, nil
		}
		values := make([]Value, len(short.rows))
		for row := range values {
			it.f.row = short.unpacked(row)
			if values[row], err = short.keys[i].eval(&it.f); err != nil {
				return false, err
			}
		}
		s := locator{rel: scan.rel, f: &it.f}.among(by, c, values)
		if it.node.inferred {
			scan.narrowInferred(s)
		} else {
			scan.narrow(s)
		}
		return true, nil
	}
	return false, nil
}

func isJoin(rows Rows) bool {
	if timed, ok := rows.(*instrumentedRows); ok {
		return isJoin(timed.Rows)
	}
	_, ok := rows.(*joinRows)
	return ok
}

// seekRanges uses the conditions other than the keys, such as BETWEEN.
func (it *joinRows) seekRanges(short, long *joinSide) (done bool) {
	t := termOf(it.cond, short.knows)
	var scan *scanRows
	useful := func(c comparison) bool {
		c.column -= long.at
		found, _ := long.scanFor(&c, isVolatile)
		if found == nil && long.knows(c.operand) {
			c.operand = rebase(c.operand, -long.at)
			found, _ = indexFor(long.rest, &c)
		}
		scan = cmp.Or(scan, found)
		return found != nil && found == scan
	}
	if !t.limits(useful) || !short.endsSoon(it.f.run) {
		return false
	}
	l := locator{rel: scan.rel, f: &it.f, column: func(column int) int {
		if found, at := scanOf(long.rest, column-long.at, isVolatile); found == scan {
			return at
		}
		return -1
	}}
	l.indexes, l.operand = scan.indexes, func(e expr) expr {
		if long.knows(e) {
			if found, below := scanUnder(long.rest, rebase(e, -long.at)); found == scan {
				return below
			}
		}
		return nil
	}
	it.f.row = it.out
	each := make([]selection, len(short.rows))
	for i, packed := range short.rows {
		if it.f.run.Tick() != nil {
			return true
		}
		short.unpack(it.out[short.at:], packed)
		each[i] = l.locate(t)
	}
	scan.narrowInferred(unite(each))
	return true
}

// endsSoon reads ahead, and reports whether the side has ended without an error.
func (s *joinSide) endsSoon(r *run) bool {
	ended, err := s.read(r, joinAhead)
	if err != nil { // under a LIMIT, the join may never get to this row
		s.failAtEnd(err)
	}
	return ended && err == nil
}

// knows reports whether an expression over the joined row follows from a row of this side.
func (s *joinSide) knows(e expr) bool {
	low, high, reads := columnRange(e)
	_, lists := e.(*subqueryValues)
	return !mayHaveEffects(e) && !lists && (!reads || (low >= s.at && high < s.at+s.width))
}

// scanFor returns the scan that a comparison of the side's rows can narrow, or nil. It makes c refer to the scan's column.
func (s *joinSide) scanFor(c *comparison, stops func(expr) bool) (scan *scanRows, by access) {
	if c.column < 0 || c.column >= s.width {
		return nil, noAccess
	}
	if scan, c.column = scanOf(s.rest, c.column, stops); scan == nil || !scan.mayNarrow() {
		return nil, noAccess
	}
	by = accessOf(scan.rel, *c)
	hasKeys := len(scan.spec.Keys) > 0 && !scan.spec.Keys[0].Inferred
	if by == noAccess || by == byVersion || (by == byKey && hasKeys) {
		return nil, noAccess
	}
	return scan, by
}

// failAtEnd makes the side end with an error, after the rows that it has read.
func (s *joinSide) failAtEnd(err error) {
	if s.rest == nil { // else the statement was cancelled, which the next read finds too
		s.rest = &failedRows{base{err: err}}
	}
}

type failedRows struct{ base }

func (*failedRows) Next(context.Context) bool { return false }
func (*failedRows) Close() error              { return nil }

// scanOf returns the scan whose column is handed through as a column of rows, and which one it is there; nil if there is
// none. It passes no step with an expression that stops it.
//
// Without stops, it also passes the side that an outer join fills up. A row may be left out there by an equality on
// the column, because the null in its place does not satisfy that either.
func scanOf(rows Rows, n int, stops func(expr) bool) (scan *scanRows, at int) {
	passes := func(exprs ...expr) bool { return stops == nil || !slices.ContainsFunc(exprs, stops) }
	switch r := rows.(type) {
	case *scanRows:
		if passes(r.conds...) {
			return r, n
		}
	case *filterRows:
		if passes(r.cond) {
			return scanOf(r.Rows, n, stops)
		}
	case *dropColumnsRows:
		return scanOf(r.Rows, n, stops)
	case *instrumentedRows:
		return scanOf(r.Rows, n, stops)
	case *projectRows:
		if n >= len(r.exprs) || !passes(r.exprs...) {
			break
		}
		if c, ok := r.exprs[n].(*column); ok {
			return scanOf(r.in, c.index, stops)
		}
	case *joinRows:
		if r.passing != nil || len(r.todo) == 0 || !passes(r.node.conds...) {
			break
		}
		side, other := r.todo[0].left, r.todo[0].right
		if n >= other.at {
			side, other = other, side
		}
		if stops == nil || !other.all {
			return scanOf(side.rest, n-side.at, stops)
		}
	}
	return nil, 0
}
