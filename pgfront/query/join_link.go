package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// link is a way in which a join narrows a scan below one of its sides. The rows of short are the known values with which
// the join's conditions tell where to read.
type link struct {
	join    *joinRows
	long    *joinSide   // above the scan
	short   *joinSide   // the other side of the join, or a side of a join below that
	columns map[int]int // for each column of the joined row that short has, where it is there
	scan    *scanRows
	terms   []term // their operands are over the scan's row, and their values over the joined row
	tried   bool
	back    *link // in place of scan: the link thins out back.short, a side below long that has been read
}

// addLinks adds the links from one side, and from the relations that are joined in it, to the other side.
func (it *joinRows) addLinks(side *joinSide) {
	sources, columns := []*joinSide{side}, map[*joinSide]map[int]int{side: {}}
	read := columnSet{}.with(it.node.conds...)
	for _, index := range side.columns {
		if !read.has(side.at + index) {
			continue
		}
		source, at := side.source(index)
		if columns[source] == nil {
			sources, columns[source] = append(sources, source), map[int]int{}
		}
		columns[side][side.at+index], columns[source][side.at+index] = index, at
	}
	for _, short := range sources {
		back := &link{join: it, short: short, columns: columns[short]}
		if short != side && !side.all && !side.other.follows && back.knownKeys() != nil {
			it.links = append(it.links, &link{join: it, long: side, short: side.other, back: back})
		}
		for _, cond := range it.node.conds {
			l := &link{join: it, long: side.other, short: short, columns: columns[short]}
			t, stops := termOf(cond, l.knows), isVolatile
			if t.isEquality() && !isStopped(noticesRow, l.long.keys...) {
				stops = nil
			}
			if t = l.overScan(t, stops); l.scan != nil && t.limits(l.scan.locator(nil).finds) {
				it.addLink(l, t)
			}
		}
	}
}

func (it *joinRows) addLink(l *link, terms ...term) {
	if i := slices.IndexFunc(it.links, func(have *link) bool { return have.short == l.short && have.scan == l.scan }); i >= 0 {
		l = it.links[i]
	} else {
		it.links = append(it.links, l)
	}
	l.terms = append(l.terms, terms...)
}

// knows reports whether an expression over the joined row follows from a row of the short side.
func (l *link) knows(e expr) bool {
	_, lists := e.(*subqueryValues)
	return !mayHaveEffects(e) && !lists && hint{cond: e}.readsOnly(func(column int) bool { _, ok := l.columns[column]; return ok })
}

// knownKeys returns the keys of the join that follow from a row of the short side.
func (l *link) knownKeys() (keys []joinKey) {
	for _, k := range l.join.node.keys {
		if l.knows(k.left) || l.knows(rebase(k.right, l.join.node.leftWidth)) {
			keys = append(keys, k)
		}
	}
	return keys
}

// thin drops the rows of back.short whose keys the short side lacks. It leaves a key's error to the join.
func (l *link) thin() (dropped bool) {
	it, keys, side := l.join, l.back.knownKeys(), l.back.short
	var wanted rowIndex
	for i := range l.short.rows {
		it.f.row = l.short.unpacked(i)
		key, _, err := keyOver(keys, l.short.at > 0, &it.f, nil)
		if err != nil || it.f.run.Tick() != nil {
			return false
		}
		wanted.add(key)
	}
	kept := side.rows[:0]
	for i, row := range side.rows {
		l.back.load(i)
		it.f.row = it.out[l.long.at:]
		if key, ok, err := keyOver(keys, l.long.at > 0, &it.f, nil); err != nil || ok && wanted.first(key) >= 0 {
			kept = append(kept, row)
		}
	}
	side.rows, dropped = kept, len(kept) < len(side.rows)
	return dropped
}

// overScan returns what a term says about the link's scan, which is the first one that can answer a part of it.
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
		l.load(i)
		each[i] = in.locate(allOf(others...))
	}
	s.intersect(unite(each))
	return s
}

// values returns the distinct values that e has for the short side. ok is false after an error, which the join has too
// if it gets to that row.
func (l *link) values(e expr) (values []Value, ok bool) {
	var seen rowIndex
	var key []byte
	for i := range l.short.rows {
		l.load(i)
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

// load puts a row of the short side into the join's frame.
func (l *link) load(i int) {
	row := l.short.unpacked(i)
	for joined, own := range l.columns {
		l.join.out[joined] = row[own]
	}
	l.join.f.row = l.join.out
}
