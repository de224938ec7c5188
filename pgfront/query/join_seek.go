package query

import (
	"cmp"
	"math"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// seek narrows the scans below a join that is about to begin. Of all links of the join and of those below it, it takes
// the one whose short side is the cheapest to read, reads that side, and narrows the link's scan. That makes another
// side cheaper, and so on.
//
// A scan that has begun cannot be narrowed, so the choice may be wrong. But any other choice would have read a side that
// costs at least as much. So neither the written order nor an index that finds too much makes a join much slower.
func (it *joinRows) seek() {
	for all := it.allLinks(); ; {
		links := slices.DeleteFunc(slices.Clone(all), (*link).isIdle)
		if len(links) == 0 {
			return
		}
		l := slices.MinFunc(links, func(a, b *link) int { return cmp.Compare(a.cost(), b.cost()) })
		l.tried = true
		if !l.short.endsSoon(it.f.run) {
			continue
		}
		switch {
		case l.back == nil && l.scan.guard == l && !l.join.node.inferred:
			l.scan.narrow(l.locate())
		case l.back == nil:
			l.scan.narrowInferred(l.locate())
		case l.thin():
			for _, again := range all { // fewer rows look up fewer entries
				again.tried = again.tried && again.short != l.back.short
			}
		}
		if l.short == l.long.other && l.long.join() != nil {
			l.join.fillSieves(l.short, l.long)
		}
	}
}

// isIdle reports whether a link is of no use now. A join that has begun may have moved the rows of its sides to files.
func (l *link) isIdle() bool {
	if l.back != nil {
		return l.tried || l.short.begun || l.back.short.begun || l.back.short.rest != nil
	}
	return l.tried || l.short.begun || !l.scan.mayNarrow()
}

// allLinks returns the links of a join, which may be nil, and of the joins below it.
func (it *joinRows) allLinks() []*link {
	if it == nil {
		return nil
	}
	links := slices.Clone(it.links)
	for _, side := range it.sides {
		if !side.follows {
			links = append(links, side.join().allLinks()...)
		}
	}
	return links
}

// connect gives a join that has just been opened its links and sieves.
func (it *joinRows) connect() {
	for _, side := range it.sides {
		if !side.follows && !side.other.all {
			it.addLinks(side)
			it.addSieves(side.other)
		}
	}
	if i := slices.IndexFunc(it.links, (*link).isWritten); i >= 0 && it.links[i].isObservable() {
		it.links[i].scan.guard = it.links[i]
	}
}

// isWritten reports whether the link looks up a key or an entry_id for each row of the join's other side.
func (l *link) isWritten() bool {
	return l.short == l.long.other && slices.ContainsFunc(l.terms, func(t term) bool {
		by := accessOf(l.scan.rel, t.comparison)
		return t.isEquality() && (by == byEntry || by == byKey)
	})
}

// isObservable reports whether a program may rely on a look-up: it notices that the history of a key was trimmed, or it
// keeps rows away from an expression that would fail for them. The scan then waits for the look-up, whatever that costs.
func (l *link) isObservable() bool {
	return hasHistories(l.scan.rel, l.scan.spec.Columns) || slices.ContainsFunc(l.long.keys, func(key expr) bool {
		scan, _ := scanOf(l.long.rest, key, mayRejectRow)
		return scan == nil || mayRejectRow(key)
	})
}

// cost returns about how many small entries have to be read for the link.
func (l *link) cost() float64 {
	if l.short.isLong() {
		return math.MaxFloat64
	}
	return l.short.cost()
}

// isLong reports whether a side is a scan without a filter that has more rows than a join reads ahead.
func (s *joinSide) isLong() bool {
	rows, _ := below(s.rest, nil, hasSubquery)
	scan, ok := rows.(*scanRows)
	return ok && scan.dense && scan.candidates()*float64(joinRowSize+int64(s.width)*datum.Null.Size()) > joinAhead
}

// cost returns about how many small entries a side reads in scans that can still be narrowed. All others are read anyway.
func (s *joinSide) cost() (entries float64) {
	rows, _ := below(s.rest, nil, nil)
	switch r := rows.(type) {
	case *scanRows:
		if r.guard != nil && !r.guard.isIdle() && !r.guard.short.isLong() {
			return math.Inf(1)
		}
		if r.candidates() > 0 {
			return r.candidates() * float64(entryCost(r.rel, r.f.run))
		}
	case *joinRows:
		for _, side := range r.sides {
			entries += side.cost()
		}
	}
	return entries + min(entries, 1) // a join comes after its last relation, which may have fewer rows
}

// endsSoon reads ahead, and reports whether the side has ended without an error. Under a LIMIT, the join may never get to
// the row with the error, so the side returns that after the rows before it.
func (s *joinSide) endsSoon(r *run) bool {
	ended, err := s.read(r, joinAhead)
	if ended && err != nil { // else the statement was cancelled, which the next read finds too
		s.rest = &valuesRows{base: base{err: err}}
	}
	return ended && err == nil
}
