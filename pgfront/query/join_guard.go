package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// A program may rely on a join's first look-up of a key or an entry_id: it keeps rows away from an expression that would
// fail for them, or it notices that the history of a key was trimmed. Such a link is the guard of its scan. The scan may
// go ahead of it only on trial, and the guard then thins the scan's rows before any join sees them.

// guard makes the link the guard of its scan, if a program could tell the difference.
func (l *link) guard() {
	if !hasHistories(l.scan.rel, l.scan.spec.Columns) && !slices.ContainsFunc(l.long.keys, func(key expr) bool {
		scan, _ := scanOf(l.long.rest, key, mayRejectRow)
		return scan == nil || mayRejectRow(key)
	}) {
		return
	}
	l.scan.guard = l
	for _, l.target = range l.join.sources(l.long) {
		if l.target.scan(nil) == l.scan && len(l.known(l.conds)) == len(l.conds) {
			l.target.guard = l
			return
		}
	}
	l.target = joinSource{}
}

// isAwaited reports whether a guard, which may be nil, has yet to do its work.
func (l *link) isAwaited() bool { return l != nil && !l.isIdle() && !l.short.isLong() }

// mayTry reports whether a side is a scan that can be read and then rewound without a trace. A hazard would be one.
func (s *joinSide) mayTry() bool {
	scan := s.scan(func(e expr) bool { return isVolatile(e) || correlates(e) })
	if scan == nil || s.rewound || !scan.mayNarrow() {
		return false
	}
	_, isLog := implements[relation.Log](scan.rel)
	return isLog && (!scan.guard.isAwaited() || scan.guard == s.guard && !scan.mayLackHistories())
}

// mayLackHistories reports whether a look-up of keys could raise the hazard trimmed_history. The scan must not have begun.
func (it *scanRows) mayLackHistories() bool {
	spec := it.spec
	spec.Entries.From = min(it.spans[0].From, it.spans[len(it.spans)-1].From)
	log, isLog := implements[relation.Log](it.rel)
	return isLog && log.MayLackHistories(spec)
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
