package query

import (
	"cmp"
	"context"
	"slices"
	"sort"
)

// neighborLookups is the state of a scan that finds the neighbors of each enclosing row:
//
//	(SELECT … FROM b WHERE b.id < a.id ORDER BY b.id DESC LIMIT 1)
//
// An index narrows such a search only to a block of entries. So once the lookups have cost enough, the scan reads all
// rows into memory, sorts them by the key, and uses a binary search.
type neighborLookups struct {
	lookupDebt
	bounds []neighborBound // nil if the scan cannot be sorted in memory
	own    []expr          // the conditions that are the same for all enclosing rows
	layout rowLayout
	rows   []sorted // packed rows with the key appended; nil until they have been read
}

// neighborBound is a condition that splits the sorted rows at one point. If isUpper is set, it holds for the rows
// before that point, and otherwise for the rows after it.
type neighborBound struct {
	cond    expr
	isUpper bool
}

// neighborLookup is about how many entries are sorted in the time of one such look-up.
const neighborLookup = 400

// maybeOpenSorted returns the rows of a scan for an enclosing row, in the order of the sort above the scan. ok is
// false unless those rows are in memory.
func (n *scanNode) maybeOpenSorted(r *run, outer *frame) (_ Rows, ok bool) {
	if n.sorted == nil || !n.sorted.site.mayFix {
		return nil, false
	}
	s, ok := r.shared[n.sorted].(*neighborLookups)
	if !ok {
		if !slices.ContainsFunc(n.filter, readsOuter) {
			return nil, false
		}
		s = n.newNeighborLookups()
		r.keep(n.sorted, s)
	}
	s.spent += neighborLookup
	if s.bounds != nil && s.isDue(n.rel, r) {
		s.read(n, r)
	}
	h, ok := r.shared[n.sorted.site].(*horizon)
	if s.rows == nil || !ok {
		return nil, false
	}
	row := make([]Value, s.layout.width)
	rows, err := s.within(&frame{row: row, outer: outer, run: r})
	// After an error, the ordinary scan runs and reports it.
	return &neighborRows{base: base{row: row}, rows: rows, layout: s.layout, key: &n.sorted.key, horizon: h}, err == nil
}

func (n *scanNode) newNeighborLookups() *neighborLookups {
	s, key := &neighborLookups{}, n.sorted.key
	if n.order != nil || n.sorted.path.readsAhead || n.readsOuter() || readsOuter(key.e) || !slices.Contains(comparedByWorkers, key.e.typ()) {
		return s
	}
	for _, cond := range n.filter {
		switch t := termOf(cond, isFixed); {
		case isSample(cond):
			return &neighborLookups{}
		case !readsOuter(cond):
			s.own = append(s.own, cond)
		case isPlain(cond) && operators[t.op].negated != "" && t.comparesAlike() && t.operand.String() == key.e.String():
			s.bounds = append(s.bounds, neighborBound{cond, (t.op[0] == '<') != key.desc})
		default:
			return &neighborLookups{}
		}
	}
	return s
}

// read reads all rows into memory, and sorts them. If they exceed work_mem, or one of them causes an error, the single
// look-ups continue.
func (s *neighborLookups) read(n *scanNode, r *run) {
	key, all := n.sorted.key, n.withoutFilter()
	all.filter = append(slices.Clip(s.own), notNull(key.e))  // a null satisfies no bound
	all.desc = key.desc && mayBeIndexed(n.rel, key.e, false) // so that equal keys come in the same order as before
	in, err := all.open(r, nil)
	if err != nil {
		return
	}
	s.layout = columnSet(n.used).with(&column{index: n.rel.Desc().EntryID}).layout(len(n.used))
	packed := mapped(s.layout.columns, func(i int) expr { return &column{index: i, t: n.rel.Desc().Columns[i].Type, typmod: -1} })
	in = newProjectRows(in, append(packed, key.e), frame{run: r})
	key.e = &column{index: len(packed), t: key.e.typ(), typmod: -1}
	kept, by := r.NewBudget("subquery").At(n.sorted), &sortNode{keys: []sortKey{key}}
	sorter := &firstRows{rowSorter: rowSorter{by: by.keys, run: r, kept: &kept, stays: true}}
	_, err = by.collect(in, &frame{run: r}, &horizon{sort: sorter})
	if cmp.Or(err, in.Close()) == nil {
		sorter.sort()
		s.rows = sorter.rows
	}
}

// within returns the rows that satisfy the bounds.
func (s *neighborLookups) within(f *frame) (rows []sorted, err error) {
	rows = s.rows
	for _, b := range s.bounds {
		place := sort.Search(len(rows), func(i int) bool {
			s.layout.unpack(f.row, rows[i].row)
			v, failure := b.cond.eval(f)
			err = cmp.Or(err, failure)
			return v.IsTrue() != b.isUpper
		})
		if b.isUpper {
			rows = rows[:place]
		} else {
			rows = rows[place:]
		}
	}
	return rows, err
}

// neighborRows returns sorted rows until they pass the sort's horizon.
type neighborRows struct {
	base
	rows    []sorted
	layout  rowLayout
	key     *sortKey
	horizon *horizon
}

func (it *neighborRows) Next(context.Context) bool {
	if len(it.rows) == 0 {
		return false
	}
	packed, last := it.rows[0].row, it.horizon.last.Load()
	it.rows = it.rows[1:]
	it.layout.unpack(it.row, packed)
	return last == nil || it.key.compare(packed[len(packed)-1], *last) <= 0
}

func (it *neighborRows) Close() error { return nil }
