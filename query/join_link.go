package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// link lets the rows of a short side of a join save work on the other, long side.
//
// Take orders JOIN items ON items.order_id = orders.id with three orders. Once the join has read those, it knows the
// only three values of order_id that can match. The link can use them in two ways. It can narrow the scan of items,
// which then looks up three keys. Or it can thin a side that has already been read, by dropping the buffered rows that
// cannot match (join_thin.go).
//
// The planner cannot choose among the links, since it does not know which side is short. joinRows.seek chooses at run
// time.
type link struct {
	join   *joinRows
	long   *joinSide // the side that contains the link's scan and its target
	short  joinSource
	scan   *scanRows  // nil if the link only thins
	terms  []term     // their operands read the scan's row, and their values read the joined row
	target joinSource // zero if the link only narrows
	// conds lists the conditions by which the link thins its target. If the link has a scan, they are the equalities
	// that the scan looks up for the join's other side.
	conds []expr
	byKey bool // one of conds is on the key or on entry_id
	tried bool
}

// joinSource is a side of a join, or a side of a lower join that feeds that side.
type joinSource struct {
	*joinSide
	places map[int]int // maps a column of the joined row to its position in this side's rows
}

// sources returns a joinSource for the side itself. If the side is a join, it also returns one for each of that join's
// relations that the conditions read.
func (it *joinRows) sources(side *joinSide) []joinSource {
	list, read := []joinSource{{side, map[int]int{}}}, columnSet{}.with(it.node.conds...)
	for _, index := range side.columns {
		if !read.has(side.at + index) {
			continue
		}
		lowest, at := side.source(index)
		i := slices.IndexFunc(list, func(s joinSource) bool { return s.joinSide == lowest })
		if i < 0 {
			i, list = len(list), append(list, joinSource{lowest, map[int]int{}})
		}
		list[0].places[side.at+index], list[i].places[side.at+index] = index, at
	}
	return list
}

// addLinks adds the links that lead from the given short source to the other side of the join. That other side is
// targets[0].
func (it *joinRows) addLinks(short joinSource, targets []joinSource) {
	long := targets[0].joinSide
	for _, cond := range it.node.conds {
		l := &link{join: it, long: long, short: short}
		t, stops := termOf(cond, l.knows), isVolatile
		if t.isEquality() && !isStopped(noticesNull, long.keys...) {
			stops = nil
		}
		if t = l.overScan(t, stops); l.scan == nil || !t.limits(l.scan.locator(nil).finds) {
			continue
		}
		l = it.addLink(l, t)
		if l.scan.unfixed != nil {
			l.scan.unfixed.isSought = true
		}
		if short.joinSide == long.other && t.isEquality() {
			l.conds = append(l.conds, cond)
			l.byKey = l.byKey || slices.Contains([]access{byEntry, byKey}, accessOf(l.scan.rel, t.comparison))
		}
	}
	for _, target := range targets {
		l := &link{join: it, long: long, short: short, target: target}
		if l.conds = l.known(it.node.conds); len(l.conds) > 0 {
			it.links = append(it.links, l)
		}
	}
}

func (it *joinRows) addLink(l *link, terms ...term) *link {
	if i := slices.IndexFunc(it.links, func(have *link) bool { return have.short.joinSide == l.short.joinSide && have.scan == l.scan }); i >= 0 {
		l = it.links[i]
	} else {
		it.links = append(it.links, l)
	}
	l.terms = append(l.terms, terms...)
	return l
}

// knows reports whether an expression over the joined row can be computed from one row of the short side and one row
// of the target.
func (l *link) knows(e expr) bool {
	_, lists := e.(*subqueryValues)
	return !mayHaveEffects(e) && !lists && hint{cond: e}.readsOnly(func(c int) bool { return l.short.has(c) || l.target.has(c) })
}

func (l *link) known(conds []expr) []expr {
	return slices.DeleteFunc(slices.Clone(conds), func(e expr) bool { return !l.knows(e) })
}

func (s joinSource) has(column int) bool { _, ok := s.places[column]; return ok }

// overScan rewrites a term so that it reads the rows of the link's scan. It drops the comparisons that cannot narrow
// that scan. If the link has no scan yet, overScan gives it the first scan that one of the comparisons can narrow.
func (l *link) overScan(t term, stops func(expr) bool) term {
	for i, part := range t.parts {
		t.parts[i] = l.overScan(part, stops)
	}
	if t.kind != comparedTerm {
		return t
	}
	if l.join.sideOf(t.operand) != l.long {
		return term{}
	}
	scan, operand := scanOf(l.long.rest, rebase(t.operand, -l.long.at), stops)
	if scan == nil || (l.scan != nil && scan != l.scan) || !scan.locator(nil).finds(t.of(operand)) {
		return term{}
	}
	l.scan, t.comparison = scan, t.of(operand)
	return t
}

// locate returns the rows of the scan that may match any row of the short side.
func (l *link) locate() (s selection) {
	in := l.scan.locator(&l.join.f)
	var others []term
	for _, t := range l.terms {
		if !t.isEquality() {
			others = append(others, t)
		} else if values, ok := l.values(t.value); ok { // one search for all of them is faster than one for each
			s.intersect(in.among(t.comparison, values))
		}
	}
	if others == nil {
		return s
	}
	each := make([]selection, len(l.short.rows))
	for i := 0; i < len(each) && in.f.run.Tick() == nil; i++ {
		l.join.load(l.short, i)
		each[i] = in.locate(allOf(others...))
	}
	s.intersect(unite(each))
	return s
}

// values returns the distinct values of e over the rows of the short side. ok is false if e fails. The join itself
// reports that error if it reaches the row.
func (l *link) values(e expr) (values []Value, ok bool) {
	var seen rowIndex
	var key []byte
	for i := range l.short.rows {
		l.join.load(l.short, i)
		v, err := e.eval(&l.join.f)
		if err != nil {
			return nil, false
		}
		if key = datum.AppendKey(key[:0], e.typ(), v); seen.add(key) {
			values = append(values, v)
		}
	}
	return values, true
}

// load puts a row of a source into the join's frame.
func (it *joinRows) load(s joinSource, i int) {
	row := s.unpacked(i)
	for joined, own := range s.places {
		it.out[joined] = row[own]
	}
	it.f.row = it.out
}
