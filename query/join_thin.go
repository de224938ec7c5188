package query

// thin drops each buffered row of the target that matches no row of the short side under conds. It returns the number
// of comparisons that it made. A row for which a condition raises an error is kept, so that the join reports the
// error. Once the comparisons reach the limit in the parameter most, all remaining rows are kept.
func (l *link) thin(all []*link, most float64, conds ...expr) (compared float64) {
	it, split := l.join, joinNode{leftWidth: l.join.node.leftWidth}
	split.setConds(conds)
	keyOf := func(s joinSource, i int, side *joinSide) (ok bool, err error) {
		it.load(s, i)
		it.f.row = it.out[side.at:]
		it.key, ok, err = keyOver(split.keys, side.at > 0, &it.f, it.key[:0])
		return ok, err
	}
	var partners rowIndex
	compared = float64(len(l.target.rows))
	for i := range l.short.rows {
		if _, err := keyOf(l.short, i, l.long.other); err != nil || it.f.run.Tick() != nil {
			return 0
		}
		partners.add(it.key) // a key with a null is cut short, so it equals no complete key
	}
	rest, kept := attempt{&junction{args: split.rest}}, l.target.rows[:0]
	for i, row := range l.target.rows {
		ok, err := keyOf(l.target, i, l.long)
		keeps := err != nil
		for p := partners.first(it.key); ok && !keeps && p >= 0; p = partners.next[p] {
			it.load(l.short, int(p))
			v, _ := rest.eval(&it.f) // ignore the error, since the next read reports a cancellation too
			compared++
			keeps = v.IsTrue() || compared > most || it.f.run.Tick() != nil
		}
		if keeps {
			kept = append(kept, row)
		}
	}
	if l.target.shrinkTo(kept) {
		retry(all, func(again *link) bool { return again.short.joinSide == l.target.joinSide })
	}
	return compared
}

// shrinkTo replaces the side's buffered rows with a subset. It reports whether that is progress: either a complete
// side now has fewer rows to look up, or an incomplete side has room to read further.
func (s *joinSide) shrinkTo(rows [][]Value) bool {
	before := len(s.rows)
	s.rows = rows
	if s.rest == nil || 2*len(rows) > before {
		return s.rest == nil && len(rows) < before
	}
	s.rows, s.arena, s.size, s.kept.Used, s.full, s.resumed = nil, rowArena{}, 0, 0, false, true
	for _, row := range rows {
		s.add(row)
	}
	return true
}

// isReadyToThin reports whether the link can thin s now, because its short side has been read completely.
func (l *link) isReadyToThin(s *joinSide) bool {
	return l.scan == nil && l.target.joinSide == s && l.short.rest == nil && !l.short.begun
}

// makesRoom thins the buffered rows of s by each link that is ready. It reports whether that has freed memory, so that
// s can be read further ahead.
func (s *joinSide) makesRoom(all []*link) bool {
	before := s.size
	for _, l := range all {
		if l.isReadyToThin(s) {
			l.thin(all, l.thinningBudget(all), l.conds...)
		}
	}
	return s.size < before
}

// thinningBudget returns how many comparisons thinning may spend. It depends on how much reading could be saved in
// scans other than the link's own.
func (l *link) thinningBudget(all []*link) (most float64) {
	const least, perEntry = 4096, 16
	short, target := l.short.scan(nil), l.target.scan(nil)
	for _, other := range all {
		switch {
		case other.scan == nil || !other.scan.mayNarrow():
		case other.scan == short && !other.tried && isStopped(mayRejectRow, other.long.keys...):
			// The other link's lookup may keep rows of the short side away from a cast, so do not thin before that
			// lookup has run.
			return 0
		case other.scan != short && other.scan != target:
			most = max(most, least+perEntry*other.scan.candidates())
		}
	}
	return most
}
