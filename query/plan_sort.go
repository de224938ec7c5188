package query

import (
	"cmp"
	"container/heap"
	"context"
	"math"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
	"github.com/walle-log/walle/query/tempfile"
)

// sortKey is one expression of ORDER BY.
type sortKey struct {
	e          expr
	desc       bool
	nullsFirst bool
}

// sortKeysOf reads an ORDER BY clause, and calls the function analyze for each of its expressions.
func sortKeysOf(clause []*pg_query.Node, analyze func(*pg_query.Node) (expr, error)) (keys []sortKey, _ error) {
	for _, n := range clause {
		e, err := analyze(n.GetSortBy().Node)
		if err != nil {
			return nil, err
		}
		key, err := newSortKey(e, n.GetSortBy())
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// distinctKeys drops each key that has the same expression as an earlier key.
func distinctKeys(keys []sortKey) (distinct []sortKey) {
	var have exprIndex
	for _, key := range keys {
		if have.find(key.e) < 0 {
			have.add(key.e, len(distinct))
			distinct = append(distinct, key)
		}
	}
	return distinct
}

func newSortKey(e expr, by *pg_query.SortBy) (sortKey, error) {
	k := sortKey{e: e}
	switch by.SortbyDir {
	case pg_query.SortByDir_SORTBY_DESC:
		k.desc = true
	case pg_query.SortByDir_SORTBY_USING:
		names := syntax.Names(by.UseOp)
		switch names[len(names)-1] {
		case "<":
		case ">":
			k.desc = true
		default:
			return k, pgerror.Newf(pgerrcode.WrongObjectType, "operator %s is not a valid ordering operator", names[len(names)-1]).
				WithHint("Ordering operators must be \"<\" or \">\" members of btree operator families.").At(by.Location)
		}
	}
	k.nullsFirst = k.desc
	if by.SortbyNulls != pg_query.SortByNulls_SORTBY_NULLS_DEFAULT {
		k.nullsFirst = by.SortbyNulls == pg_query.SortByNulls_SORTBY_NULLS_FIRST
	}
	if !datum.Comparable(e.typ()) {
		return k, pgerror.Newf(pgerrcode.UndefinedFunction, "could not identify an ordering operator for type %s", datum.TypeName(e.typ())).
			WithHint("Use an explicit ordering operator or modify the query.").At(syntax.Location(by.Node))
	}
	return k, nil
}

func (k sortKey) String() string {
	s := k.e.String()
	if k.desc {
		s += " DESC"
	}
	if k.nullsFirst != k.desc {
		if k.nullsFirst {
			s += " NULLS FIRST"
		} else {
			s += " NULLS LAST"
		}
	}
	return s
}

// compare orders two values of the key.
func (k *sortKey) compare(a, b Value) int {
	an, bn := a.IsNull(), b.IsNull()
	switch {
	case an && bn:
		return 0
	case an || bn:
		if an == k.nullsFirst {
			return -1
		}
		return 1
	}
	c := datum.Compare(k.e.typ(), a, b)
	if k.desc {
		return -c
	}
	return c
}

// lead returns an abbreviated key: a number whose order never contradicts compare. If two values have the same number
// and both are exact, the values are equal.
func (k *sortKey) lead(v Value) (lead uint64, exact bool) {
	switch {
	case v.IsNull() && k.nullsFirst:
		return 0, true
	case v.IsNull():
		return math.MaxUint64, true
	}
	lead, exact = datum.Abbreviate(k.e.typ(), v)
	if k.desc {
		lead = ^lead
	}
	return lead, exact && lead != 0 && lead != math.MaxUint64
}

// compareKeys orders two lists of key values.
func compareKeys(keys []sortKey, a, b []Value) int {
	for i := range keys {
		if c := keys[i].compare(a[i], b[i]); c != 0 {
			return c
		}
	}
	return 0
}

// sortNode sorts its input. If a limit is directly above it, the node keeps only as many rows as the limit needs.
type sortNode struct {
	input   planNode
	keys    []sortKey
	limit   []expr            // LIMIT and OFFSET, nil if there is none
	on      []expr            // the columns of a DISTINCT ON right above, which needs only the first row of each key; or nil
	site    *horizonSite      // nil unless scans use the sort's horizon
	spilled *tempfile.Spilled // for EXPLAIN ANALYZE; or nil

	showsOffset bool // a step looks at the rows that OFFSET drops
	keepsAll    bool // the limit also takes the peers of its last row
}

func (n *sortNode) children() []planNode       { return []planNode{n.input} }
func (n sortNode) with(in []planNode) planNode { n.input = in[0]; return &n }
func (n *sortNode) pass(h hint) (hint, bool)   { return h, n.limit == nil }

func (n *sortNode) needs(columns columnSet) columnSet {
	return columns.with(keyExprs(n.keys)...).with(n.on...)
}

func (n *sortNode) estimate(x *explainer) Estimate {
	e := n.input.estimate(x)
	e.Startup = e.Total + 2*operatorCost*e.Rows*math.Log2(max(e.Rows, 2))
	e.Total = e.Startup + operatorCost*e.Rows
	return e
}

func (n *sortNode) explain(x *explainer) *ExplainNode {
	out := &ExplainNode{Type: "Sort"}
	var keys []string
	for _, k := range n.keys {
		k.e = x.shown(unprojected(k.e, n.input))
		keys = append(keys, k.String())
	}
	out.detail("Sort Key", keys...)
	if n.limit != nil && !n.keepsAll {
		out.detail("Sort Method", "top-N heapsort")
	}
	out.detail("Sort Index", n.indexesOfOrder(x.run)...)
	if n.on != nil {
		out.detail("Sort Method", "first row of each key")
	}
	x.files(out, &n.spilled)
	x.input(out, &n.input)
	return out
}

func (n *sortNode) open(r *run, outer *frame) (Rows, error) {
	f := frame{outer: outer, run: r}
	most, offset, err := firstCounts(n.limit, &f)
	if err != nil {
		return nil, err
	}
	if n.showsOffset {
		offset = 0
	}
	h := n.site.firstHorizon(n.keys[0], int(most), int(offset))
	if n.keepsAll {
		most = 0
	}
	for {
		h.sort = n.sorter(r, n, int(most))
		rows, next, err := n.read(&f, h)
		if next == nil {
			return rows, err
		}
		h = next
	}
}

// read reads the input once. It returns either the sorted rows, or another horizon with which the input must be read
// again. If the scan has found the rows to be in order already, read returns the input itself, unread.
func (n *sortNode) read(f *frame, h *horizon) (rows Rows, next *horizon, err error) {
	if n.site != nil && h.needed > 0 {
		f.run.keep(n.site, h)
		defer delete(f.run.shared, n.site)
	}
	in, err := n.input.open(f.run, f.outer)
	if err == nil && h.isInOrder {
		return in, nil, nil
	} else if err == nil {
		rows, err = n.sorted(in, f, h)
	}
	switch next = h.wider(err); {
	case next != nil && err == nil:
		_ = rows.Close() // the rows are discarded, so an error does not matter
	case err == nil && h.skipped > 0:
		rows = &paddedRows{Rows: rows, left: h.skipped}
	}
	return rows, next, err
}

func (n *sortNode) sorter(r *run, site any, most int) *firstRows {
	b := r.rowBudget("sort", site)
	s := &firstRows{rowSorter: rowSorter{by: n.keys, run: r, kept: &b, spilled: n.spilled}, most: most}
	if most == 0 || most > manyFirstRows {
		s.carrier = newCarrier(columnSet{})
	}
	return s
}

// sorted reads and closes the input, and returns its rows in sorted order.
func (n *sortNode) sorted(in Rows, f *frame, h *horizon) (Rows, error) {
	width, err := n.collect(in, f, h)
	if err := cmp.Or(err, in.Close()); err != nil {
		return nil, err
	}
	h.count()
	rows, err := h.sort.finish()
	if c := h.sort.carrier; c != nil && len(c.held) > 0 {
		rows = &carriedRows{Rows: rows, of: c}
	}
	return &dropColumnsRows{Rows: rows, width: width}, err
}

// paddedRows returns placeholder rows first. They stand in for the skipped rows of an OFFSET, which the limit drops
// without looking at them.
type paddedRows struct {
	Rows
	left int
}

func (it *paddedRows) Next(ctx context.Context) bool {
	it.left--
	return it.left >= 0 || it.Rows.Next(ctx)
}

// collect feeds the rows of the input to the horizon's sorter. It appends the computed sort keys to each row, and
// returns the width of a row without those keys.
func (n *sortNode) collect(in Rows, f *frame, h *horizon) (width int, err error) {
	var computed []expr
	var wide []Value // a row with the computed keys appended
	s := h.sort
	offer := s.offer
	if n.on != nil {
		offer = newFirstOfEachKey(&s.rowSorter, n.on).offer
	}
	batched := !slices.ContainsFunc(n.keys, func(k sortKey) bool { return mayHaveEffects(k.e) })
	err = feed(f.run, in, batched, func(rows [][]Value) error {
		if s.at == nil {
			width = len(rows[0])
			s.at, computed = n.keyColumns(width)
			wide = make([]Value, width+len(computed))
			for i := 0; i < len(s.at) && s.carrier != nil; i++ {
				s.carrier.looksAt.add(s.at[i])
			}
		}
		for _, row := range rows {
			if computed != nil {
				copy(wide, row)
				f.row, row = row, wide
				if err := evalAll(computed, f, wide[width:]); err != nil {
					return atEntry(err, in, f.row)
				}
			}
			if err := f.run.Tick(); err != nil {
				return err
			}
			if err := offer(row); err != nil {
				return err
			}
		}
		return h.follow(len(rows))
	})
	return width, cmp.Or(err, in.Err())
}

// keyColumns returns the column of each sort key. It returns the keys that are not plain columns in the list computed.
// Those keys get new columns, which follow the input's width columns.
func (n *sortNode) keyColumns(width int) (at []int, computed []expr) {
	for _, k := range n.keys {
		if c, ok := k.e.(*column); ok {
			at = append(at, c.index)
		} else {
			at, computed = append(at, width+len(computed)), append(computed, k.e)
		}
	}
	return at, computed
}

// firstRows is a sorter for ORDER BY … LIMIT. It keeps only the rows that will be read, in a heap whose top is the
// last of them. If even those do not fit into memory, it falls back to a full sort.
type firstRows struct {
	rowSorter
	most    int      // 0 for all
	first   *Value   // if set, rows whose first key sorts before this value are dropped
	carrier *carrier // or nil
	// displacedTies counts the kept rows that were displaced by a row with the same first key.
	displacedTies int
}

// manyFirstRows is the LIMIT from which the memory of the kept rows matters.
const manyFirstRows = 100

// startAt makes the sorter drop the rows whose first key sorts before the given value. The parameter dropped is the
// number of such rows. The sorter must be empty.
func (s *firstRows) startAt(first *Value, dropped int) { s.first, s.most = first, s.most-dropped }

func (s *firstRows) Len() int           { return len(s.rows) }
func (s *firstRows) Less(i, j int) bool { return s.compare(s.rows[i], s.rows[j]) > 0 }
func (s *firstRows) Swap(i, j int)      { s.rows[i], s.rows[j] = s.rows[j], s.rows[i] }
func (s *firstRows) Push(any)           {} // only heap.Fix is used
func (s *firstRows) Pop() any           { return nil }

// last returns the last row of a sorter that is full.
func (s *firstRows) last() []Value {
	if s.isSorted {
		return s.rows[len(s.rows)-1].row
	}
	return s.rows[0].row
}

func (s *firstRows) offer(row []Value) error {
	if s.carrier != nil {
		row = s.carrier.hold(row)
	}
	switch {
	case s.first != nil && s.by[0].compare(row[s.at[0]], *s.first) < 0:
		return nil
	case s.most == 0 || s.runs != nil:
		return s.add(row)
	case len(s.rows) < s.most:
		err := s.add(row)
		if len(s.rows) == s.most { // sort now: rows often arrive in order, and then no later row displaces one
			s.sort()
			s.isSorted = true
		}
		return err
	}
	last := s.last()
	if s.compareRows(row, last) >= 0 {
		return nil
	}
	if s.isSorted {
		slices.Reverse(s.rows) // rows in falling order are a heap
		s.isSorted = false
	}
	if len(s.by) > 1 && s.by[0].compare(row[s.at[0]], last[s.at[0]]) == 0 {
		s.displacedTies++
	}
	s.forget(datum.RowSize(last))
	// Do not copy the row into the arena, which cannot free a single row when a later row displaces it.
	s.rows[0] = sorted{row: datum.CloneRow(row), seq: s.added}
	s.added++
	heap.Fix(s, 0)
	return s.grow(datum.RowSize(row))
}
