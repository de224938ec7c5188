package query

import (
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// A program may rely on a join's lookup to keep rows away from an expression that would fail for them, such as a cast.
// A link (join_link.go) narrows a scan to the rows that match the join's other side. If the rows that the link skips
// could fail, the link is the guard of its scan.
//
// Until its guard has narrowed it, the scan may be read only on trial, which means that the read is undone if it fails
// (see try). After a successful trial, the guard thins the buffered rows before any join sees them: it drops the rows
// that its lookup would have skipped.

// addGuards chooses the guards of a join. The candidate is the first link that looks up a key or an entry_id, unless
// the statement names keys for that link's scan. If there is no such link, all links that look up by equalities are
// candidates.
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

// guard makes the link the guard of its scan, but only if the rows that the link skips could raise an error.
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

// mayRejectRow reports whether the side's keys, or a step between the join and the scan, may fail for some row. It
// checks all sides of a lower join, since each of them may narrow the others.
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

// isAwaited reports whether the guard l still has to narrow or thin its scan. It returns false if the guard's short
// side turns out too long to be read ahead. l may be nil.
func (l *link) isAwaited() bool { return l != nil && !l.isIdle() && !l.short.isLong() }

// mayTry reports whether the side is a scan that can be read on trial, and then rewound without any visible effect.
func (s *joinSide) mayTry() bool {
	scan := s.scan(func(e expr) bool { return isVolatile(e) || correlates(e) })
	if scan == nil || s.rewound || !scan.mayNarrow() {
		return false
	}
	_, isLog := implements[relation.Log](scan.rel)
	return isLog && (!scan.guard.isAwaited() || slices.Contains(s.guards, scan.guard))
}

// try reads the side ahead on trial. It rewinds the side if the read fails, or if the side is too long for its guard
// to thin. The error is dropped, since a later lookup may skip the rows that have caused it.
func (s *joinSide) try(r *run, all []*link) {
	scan := s.scan(nil)
	side, unread, guarded := *s, *scan, scan.guard.isAwaited()
	unread.spans = slices.Clone(scan.spans)
	ended, err := s.read(r, joinAhead)
	for err == nil && guarded && !ended && s.makesRoom(all) {
		ended, err = s.read(r, joinAhead)
	}
	if err != nil || guarded && !ended {
		_ = s.close() // ignore the error, since the next read reports it if it matters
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
