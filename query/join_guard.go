package query

import (
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// A program may rely on a join's look-up: it keeps rows away from an expression that would fail for them. Such a link
// is the guard of its scan. The scan may go ahead of it only on trial, and the guard then thins the scan's rows before any
// join sees them.

// addGuards considers the join's first look-up of a key or an entry_id, or else all of its look-ups by equalities.
// That of a scan which has keys of its own does not count as the first.
func (it *joinRows) addGuards() {
	isNamed := func(key relation.IndexKey) bool { return !key.Inferred }
	first := slices.IndexFunc(it.links, func(l *link) bool { return l.byKey })
	if first >= 0 && slices.ContainsFunc(it.links[first].scan.spec.Keys, isNamed) {
		first = -1
	}
	for i, l := range it.links {
		if i == first || first < 0 && l.scan != nil && l.conds != nil {
			l.guard()
		}
	}
}

// guard makes the link the guard of its scan, if a program could tell the difference.
func (l *link) guard() {
	if !l.long.mayRejectRow() {
		return
	}
	if l.byKey || l.scan.guard == nil {
		l.scan.guard = l
	}
	for _, l.target = range l.join.sources(l.long) {
		if l.target.scan(nil) == l.scan && len(l.known(l.conds)) == len(l.conds) {
			l.target.guards = append(l.target.guards, l)
			return
		}
	}
	l.target = joinSource{}
	if l.long.join() != nil {
		l.long.guards = append(l.long.guards, l)
	}
}

// mayRejectRow reports whether the side's keys, or a step that a look-up passes, may fail for a row. All sides of a lower
// join count, since each may narrow the others.
func (s *joinSide) mayRejectRow() bool {
	safe, _ := below(s.rest, nil, mayRejectRow)
	if rows, _ := below(safe, nil, nil); rows != safe || isStopped(mayRejectRow, s.keys...) {
		return true
	}
	switch r := safe.(type) {
	case *scanRows:
		return isStopped(mayRejectRow, r.conds...)
	case *joinRows:
		return isStopped(mayRejectRow, r.node.rest...) || slices.ContainsFunc(r.sides, (*joinSide).mayRejectRow)
	}
	return false
}

// isAwaited reports whether a guard, which may be nil, has yet to do its work.
func (l *link) isAwaited() bool { return l != nil && !l.isIdle() && !l.short.isLong() }

// mayTry reports whether a side is a scan that can be read and then rewound without a trace.
func (s *joinSide) mayTry() bool {
	scan := s.scan(func(e expr) bool { return isVolatile(e) || correlates(e) })
	if scan == nil || s.rewound || !scan.mayNarrow() {
		return false
	}
	_, isLog := implements[relation.Log](scan.rel)
	return isLog && (!scan.guard.isAwaited() || slices.Contains(s.guards, scan.guard))
}

// try reads ahead. It rewinds a side that fails, or is too long for its guard to thin: a look-up may spare those rows.
func (s *joinSide) try(r *run, all []*link) {
	scan := s.scan(nil)
	side, unread, guarded := *s, *scan, scan.guard.isAwaited()
	unread.spans = slices.Clone(scan.spans)
	ended, err := s.read(r, joinAhead)
	for err == nil && guarded && !ended && s.makesRoom(all) {
		ended, err = s.read(r, joinAhead)
	}
	if err != nil || guarded && !ended {
		_ = s.close() // the next read has any error that matters
		*s, *scan, s.rewound = side, unread, true
		forgetErrors(s.rest)
	}
}

func forgetErrors(rows Rows) {
	rows, _ = below(rows, nil, func(expr) bool { return true })
	switch r := rows.(type) {
	case *filterRows:
		r.err = nil
		forgetErrors(r.Rows)
	case *projectRows:
		r.err, r.failed = nil, nil
		forgetErrors(r.in)
	}
}
