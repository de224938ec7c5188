package query

// windowFunc is the shape of window functions: their value for the current row.
type windowFunc = func(*window) (Value, error)

// partition holds the rows that a window function sees, in the window's order. It also tracks the current row and its
// peers, which are the rows that tie with it in ORDER BY.
type partition struct {
	rows       *buffer
	by         *rowSorter // the sorter that ordered the rows
	keys       int        // the number of leading sort keys that come from PARTITION BY
	current    int
	peersStart int // the first row equal to the current one in ORDER BY
	peersEnd   int // the index after the last such row
	groups     int // how many groups of peers began up to the current row
}

// window is what one window function sees: the partition and its frame.
type window struct {
	*partition
	call       *windowCall
	agg        *movingAggregate // nil for a function
	f          frame
	from, to   int       // the frame, from inclusive and to exclusive
	start, end frameEdge // the frame's edges, which only move forward
	buckets    Value     // the argument of ntile
	bucketed   int       // the first row at which that argument was not null
	offsets    frameOffsets
}

// frameOffsets holds the distances of a frame's start and end from the current row, if the frame clause gives them.
type frameOffsets struct{ start, end Value }

// frameEdge is where the previous row's frame began or ended.
type frameEdge struct {
	at     int
	groups int // in mode GROUPS, the number of peer groups before the edge
}

// compare compares rows by some keys of the window.
func (p *partition) compare(a, b []Value, from, to int) int {
	for i := from; i < to; i++ {
		if c := p.by.by[i].compare(a[p.by.at[i]], b[p.by.at[i]]); c != 0 {
			return c
		}
	}
	return 0
}

// move updates the range of peers after current has advanced by one row.
func (p *partition) move() (err error) {
	if p.current == p.peersEnd {
		p.groups++
		p.peersStart = p.peersEnd
		p.peersEnd, err = p.behindPeers(p.current)
	}
	return err
}

// behindPeers returns the index after the last peer of row i.
func (p *partition) behindPeers(i int) (int, error) {
	if len(p.by.by) == p.keys {
		return p.rows.count, nil
	}
	first, err := p.rows.row(i)
	for i++; err == nil && i < p.rows.count; i++ {
		var row []Value
		if row, err = p.rows.row(i); err == nil && p.compare(first, row, p.keys, len(p.by.by)) != 0 {
			break
		}
	}
	return i, err
}

// arg evaluates argument n for the row at index i of the partition.
func (w *window) arg(n, i int) (v Value, err error) {
	if w.f.row, err = w.rows.row(i); err != nil {
		return Value{}, err
	}
	return w.call.args[n].eval(&w.f)
}

// value computes the window function for the current row.
func (w *window) value() (Value, error) {
	if err := w.setFrame(); err != nil {
		return Value{}, err
	}
	if w.agg != nil {
		return w.agg.value(w)
	}
	return w.call.fn(w)
}

// setFrame finds the frame of the current row.
func (w *window) setFrame() error {
	from, err := w.edge(w.call.frame.start, w.offsets.start, &w.start, true)
	if err != nil {
		return err
	}
	to, err := w.edge(w.call.frame.end, w.offsets.end, &w.end, false)
	if err != nil {
		return err
	}
	w.from = min(max(from, 0), w.rows.count)
	w.to = max(min(to, w.rows.count), w.from)
	return nil
}

// edge returns the index of the frame's first row if start is true, and otherwise the index after its last row.
func (w *window) edge(b frameBound, offset Value, e *frameEdge, start bool) (int, error) {
	if b.unbounded {
		if start {
			return 0, nil
		}
		return w.rows.count, nil
	}
	if b.distance != nil {
		return w.rangeEdge(b, offset, e, start)
	}
	n := 0
	if b.offset != nil {
		n = int(min(offset.Int(), int64(w.rows.count)))
		if b.preceding {
			n = -n
		}
	}
	if !start {
		n++
	}
	switch {
	case w.call.frame.mode == rowsFrame:
		return w.current + n, nil
	case w.call.frame.mode == groupsFrame:
		return w.groupEdge(w.groups-1+n, e)
	case start:
		return w.peersStart, nil
	}
	return w.peersEnd, nil
}

// groupEdge returns the first row that is preceded by the given number of peer groups.
func (w *window) groupEdge(groups int, e *frameEdge) (_ int, err error) {
	for err == nil && e.groups < groups && e.at < w.rows.count {
		e.at, err = w.behindPeers(e.at)
		e.groups++
	}
	return e.at, err
}
