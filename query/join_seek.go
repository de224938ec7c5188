package query

import (
	"cmp"
	"math"
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// seek narrows the scans below a join that is about to begin. Among the links of this join and of the joins below it,
// it takes the one whose short side is cheapest to read. It reads that side, and narrows the link's scan. The side with
// the narrowed scan is now cheaper to read, and may be the short side of another link. So seek repeats until no link is
// left.
//
// A scan that has begun cannot be narrowed, so a choice may turn out to be wrong. But any other choice would have read
// a side that costs at least as much. So neither the written order of the joins, nor an index that finds too many
// rows, makes a join much slower.
func (it *joinRows) seek() {
	for all, compared := it.allLinks(), 0.0; ; {
		links := slices.DeleteFunc(slices.Clone(all), func(l *link) bool {
			return l.isIdle() || l.scan == nil && l.thinningBudget(all) <= compared
		})
		if len(links) == 0 {
			return
		}
		l := slices.MinFunc(links, func(a, b *link) int { return cmp.Compare(a.cost(all), b.cost(all)) })
		if had := len(l.short.rows); l.short.rest != nil {
			l.tried = !l.short.readAhead(it.f.run, all)
			retry(all, func(again *link) bool {
				return again.target.joinSide == l.short.joinSide && again.scan == nil && len(l.short.rows) > had
			})
			continue
		}
		l.tried = true
		switch {
		case l.scan == nil:
			compared += l.thin(all, l.thinningBudget(all)-compared, l.conds...)
		case l.mayThin():
			// Thin by each condition separately, so that an error in one does not keep a row that another would drop.
			for _, cond := range l.conds {
				l.thin(all, math.Inf(1), cond)
			}
		case l.scan.guard == l && !l.join.node.inferred && !l.short.resumed:
			l.scan.narrow(l.locate())
		default:
			l.scan.narrowInferred(l.locate())
		}
		if l.short.joinSide == l.long.other && l.long.join() != nil {
			l.join.fillSieves(l.long.other, l.long)
		}
	}
}

// isIdle reports whether a link has nothing to do now. The links of a join that has begun are always idle, since that
// join may have moved its rows to files.
func (l *link) isIdle() bool {
	// If the short side is read now, the link can later thin the target while the target is being read.
	prepares := l.scan == nil && l.short.rest != nil && l.target.mayTry()
	return l.tried || l.short.begun || !prepares && !l.mayThin() && (l.scan == nil || !l.scan.mayNarrow())
}

// mayThin reports whether the target has buffered rows to thin. A guard can thin only after the whole target has been
// read.
func (l *link) mayThin() bool {
	return l.target.joinSide != nil && len(l.target.rows) > 0 && !l.target.begun && (l.scan == nil || l.target.rest == nil)
}

func retry(links []*link, isOutdated func(*link) bool) {
	for _, l := range links {
		l.tried = l.tried && !isOutdated(l)
	}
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
	sources := [][]joinSource{it.sources(it.sides[0]), it.sources(it.sides[1])}
	for i, side := range it.sides {
		if !side.follows && !side.other.all {
			for _, short := range sources[i] {
				it.addLinks(short, sources[1-i])
			}
			it.addSieves(side.other)
		}
	}
	it.addGuards()
}

// These costs exceed any real estimate. A side with such a cost is read last, since reading another side first may
// narrow it.
const (
	costGuarded = 1e30 // the side may fail unless it is narrowed first
	costRewound = 1e60 // a trial read of the side has been undone
	costLong    = 1e90 // the side is too long to be read ahead completely
)

// cost estimates the reading that the link needs, in small entries. Links whose short side has already been read are
// cheapest, and among those, thinning comes before narrowing.
func (l *link) cost(all []*link) float64 {
	switch {
	case l.short.rest == nil && l.mayThin():
		return -2
	case l.short.rest == nil:
		return -1
	case l.short.isLong() && !slices.ContainsFunc(all, func(by *link) bool { return by.isReadyToThin(l.short.joinSide) }):
		return costLong
	}
	return l.short.cost(l.short.mayTry())
}

// isLong reports whether a side is a scan without a filter that has more rows than a join reads ahead.
func (s *joinSide) isLong() bool {
	scan := s.scan(hasSubquery)
	return scan != nil && scan.dense && scan.candidates()*float64(joinRowSize+int64(s.width)*datum.Null.Size()) > joinAhead
}

// cost estimates how many small entries a side reads in scans that can still be narrowed. A scan that can no longer be
// narrowed does not count, since its cost is the same in any order.
func (s *joinSide) cost(onTrial bool) (entries float64) {
	switch scan, join := s.scan(nil), s.join(); {
	case s.rewound && scan != nil && scan.mayNarrow():
		return costRewound
	case !onTrial && (slices.ContainsFunc(s.guards, (*link).isAwaited) || scan != nil && scan.guard.isAwaited()):
		return costGuarded
	case scan != nil && scan.candidates() > 0:
		return scan.candidates() * float64(entryCost(scan.rel, scan.f.run))
	case join != nil:
		for _, side := range join.sides {
			entries += side.cost(false)
		}
	}
	return entries + min(entries, 1) // rank a join after its last relation, which may have fewer rows
}

// readAhead reads the side ahead, and reports whether a link can use the side. That is the case if the side has ended
// without an error, or was read on trial. An error is deferred until the rows before it have been returned, because
// under a LIMIT the join may never reach the error.
func (s *joinSide) readAhead(r *run, all []*link) bool {
	if s.mayTry() {
		s.try(r, all)
		return true
	}
	ended, err := s.read(r, joinAhead)
	if ended && err != nil { // an error before the side's end is a cancellation, which the next read reports too
		s.rest = &valuesRows{base: base{err: err}}
	}
	return ended && err == nil
}
