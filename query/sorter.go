package query

import (
	"cmp"
	"container/heap"
	"context"
	"slices"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// rowSorter sorts rows by some of their columns. If the rows exceed work_mem, it writes sorted runs to files, and
// merges them at the end. The sort is stable.
type rowSorter struct {
	by       []sortKey // only their types and directions count
	at       []int     // the column of each key
	run      *run
	kept     *memory.Budget // the budget, which other steps may share
	stays    bool           // the sorter must not spill, and fails if the rows do not fit
	arena    rowArena
	rows     []sorted
	size     int64 // the bytes of rows that are counted in kept
	added    int
	isSorted bool // the rows in memory are in order
	// runs holds the sorted runs by level. A run of level n is merged from runs of level n-1, and is older than the
	// runs that remain in level n-1.
	runs    [][]*tempfile.RowFile
	spilled *tempfile.Spilled
}

// byColumns sorts by the first columns of a row, so that rows which are equal in them follow each other.
func (s *rowSorter) byColumns(types []OID) {
	for i, t := range types {
		s.by, s.at = append(s.by, sortKey{e: &column{index: i, t: t}}), append(s.at, i)
	}
}

// mergeWidth is how many runs are merged at a time.
const mergeWidth = 32

// sorted is a row together with its position in the input.
type sorted struct {
	row  []Value
	seq  int
	lead uint64 // see sortKey.lead; set only while the rows are sorted
}

func (s *rowSorter) compare(a, b sorted) int {
	if c := s.compareRows(a.row, b.row); c != 0 {
		return c
	}
	return a.seq - b.seq
}

func (s *rowSorter) compareRows(a, b []Value) int {
	for i, at := range s.at {
		if c := s.by[i].compare(a[at], b[at]); c != 0 {
			return c
		}
	}
	return 0
}

func (s *rowSorter) add(row []Value) error {
	s.rows = appendDoubling(s.rows, sorted{row: s.arena.clone(row), seq: s.added})
	s.added, s.isSorted = s.added+1, false
	return s.grow(datum.RowSize(row))
}

// grow adds bytes to the counted size of the rows, and writes a run if the rows no longer fit into memory.
func (s *rowSorter) grow(size int64) error {
	s.size += size
	if s.kept.Fits(size) {
		return nil
	}
	if s.stays || s.run.env.Temp == nil {
		return s.kept.Refusal()
	}
	return s.flush()
}

// sort sorts the rows in memory. It yields the processor at intervals (see package turn).
func (s *rowSorter) sort() {
	if !s.isSorted {
		s.sortFrom(0, s.rows, new(turn.Counter))
	}
}

// sortFrom sorts rows that are equal in all keys before the given one. It compares the abbreviated keys (leads) first.
// It reads the rows themselves only for ties, because rows are seldom in the processor's cache.
func (s *rowSorter) sortFrom(key int, rows []sorted, steps *turn.Counter) {
	if key == len(s.at) || len(rows) < 2 { // the rows are already in input order
		return
	}
	isExact := true
	for i := range rows {
		lead, exact := s.by[key].lead(rows[i].row[s.at[key]])
		rows[i].lead, isExact = lead, isExact && exact
	}
	slices.SortFunc(rows, func(a, b sorted) int {
		switch steps.Tick(s.run.Ctx); {
		case a.lead < b.lead:
			return -1
		case a.lead > b.lead:
			return 1
		case isExact:
			return a.seq - b.seq
		}
		return s.compare(a, b)
	})
	for begin, end := 0, 1; isExact && begin < len(rows); end++ {
		if end == len(rows) || rows[end].lead != rows[begin].lead {
			s.sortFrom(key+1, rows[begin:end], steps)
			begin = end
		}
	}
}

// flush makes a run of the rows in memory.
func (s *rowSorter) flush() error {
	s.sort()
	file := s.run.rowFile(s.spilled)
	for _, r := range s.rows {
		if err := cmp.Or(s.run.Tick(), file.Add(r.row)); err != nil {
			return err
		}
	}
	clear(s.rows)
	s.rows, s.arena = s.rows[:0], rowArena{size: s.arena.size}
	s.forget(s.size)
	return s.keep(file, 0)
}

// forget subtracts the bytes of rows that are no longer in memory.
func (s *rowSorter) forget(size int64) {
	s.size -= size
	s.kept.Used -= size
}

// keep adds a sorted run to a level. When the level has mergeWidth runs, they are merged into one run of the next
// level.
func (s *rowSorter) keep(file *tempfile.RowFile, level int) error {
	if level == len(s.runs) {
		s.runs = append(s.runs, nil)
	}
	s.runs[level] = append(s.runs[level], file)
	if len(s.runs[level]) < mergeWidth {
		return nil
	}
	merged, err := s.merge(s.runs[level])
	if err != nil {
		return err
	}
	s.runs[level] = nil
	larger := s.run.rowFile(s.spilled)
	for merged.Next(s.run.Ctx) {
		if err := cmp.Or(s.run.Tick(), larger.Add(merged.Row())); err != nil {
			return err
		}
	}
	if err := cmp.Or(merged.Err(), merged.Close()); err != nil {
		return err
	}
	return s.keep(larger, level+1)
}

// finish returns the rows in sorted order. No row may be added afterwards.
func (s *rowSorter) finish() (Rows, error) {
	if s.runs == nil {
		s.sort()
		rows := s.rows
		s.rows, s.arena = nil, rowArena{}
		ready := tempfile.NewBacklog(len(rows), func(i int) ([]Value, error) { return rows[i].row, nil })
		if s.kept.IsCounted() && !s.stays {
			s.run.offerToSpill(*s.kept, ready.Spill)
		}
		return ready, nil
	}
	if err := s.flush(); err != nil {
		return nil, err
	}
	slices.Reverse(s.runs) // the oldest first
	runs := slices.Concat(s.runs...)
	s.rows = nil
	// Each run needs two blocks of memory: one for its unwritten end, and one for the block that is being read.
	s.kept.Spilled(int64(len(runs)) * 2 * tempfile.BlockSize)
	s.run.offerToSpill(*s.kept, (*tempfile.File).FreeBuffers)
	return s.merge(runs)
}

// mergedRows merges runs: it returns the least of their first rows, again and again.
type mergedRows struct {
	by    *rowSorter
	runs  []sortedRun // a heap
	begun bool
	err   error
}

type sortedRun struct {
	*tempfile.RowReader
	age int // of equal rows, those of the oldest run come first
}

func (s *rowSorter) merge(files []*tempfile.RowFile) (*mergedRows, error) {
	m := &mergedRows{by: s}
	for i, f := range files {
		r := sortedRun{f.LastRows(), i}
		if r.Next(s.run.Ctx) {
			m.runs = append(m.runs, r)
		} else if r.Err() != nil {
			return nil, r.Err()
		}
	}
	heap.Init(m)
	return m, nil
}

func (m *mergedRows) Len() int      { return len(m.runs) }
func (m *mergedRows) Swap(i, j int) { m.runs[i], m.runs[j] = m.runs[j], m.runs[i] }
func (m *mergedRows) Push(any)      {}
func (m *mergedRows) Pop() any      { m.runs = m.runs[:len(m.runs)-1]; return nil }
func (m *mergedRows) Less(i, j int) bool {
	a, b := m.runs[i], m.runs[j]
	return cmp.Or(m.by.compareRows(a.Row(), b.Row()), a.age-b.age) < 0
}

func (m *mergedRows) Row() []Value { return m.runs[0].Row() }
func (m *mergedRows) Err() error   { return m.err }

func (m *mergedRows) Next(ctx context.Context) bool {
	switch {
	case len(m.runs) == 0 || m.err != nil:
		return false
	case !m.begun:
		m.begun = true
	case m.runs[0].Next(ctx):
		heap.Fix(m, 0)
	default:
		if m.err = cmp.Or(m.runs[0].Err(), m.runs[0].Close()); m.err != nil {
			return false
		}
		heap.Pop(m)
	}
	return len(m.runs) > 0
}

func (m *mergedRows) Close() error {
	for _, r := range m.runs {
		r.Close()
	}
	m.runs = nil
	return nil
}
