package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/tempfile"
)

// aggNode groups its input. A row of its output is
//
//	a row of the group (width columns, only those of keep) | aggregates | keys | groupings
//
// The input's columns keep their positions. So expressions and subqueries that were analyzed over the input can still
// read a column, as long as it is among the keys.
type aggNode struct {
	input planNode
	width int
	calls []*aggCall
	keys  []expr
	keep  []bool
	// sets lists the grouping sets, each as indexes into keys. A plain GROUP BY has one set with all keys.
	sets [][]int
	// groupings lists the keys of each GROUPING call.
	groupings [][]int
	// grouped says that there is a GROUP BY.
	grouped bool
	// readsOnce says that the input may have effects, such as those of nextval(), which a second reading would repeat.
	readsOnce bool
	spilled   *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

func (n *aggNode) children() []planNode       { return []planNode{n.input} }
func (n aggNode) with(in []planNode) planNode { n.input = in[0]; return &n }

func (n *aggNode) needs(columnSet) columnSet {
	return append(columnSet{}, n.keep...).with(n.reads()...)
}

// reads returns the expressions that the node evaluates over its input. Some of them may be nil.
func (n *aggNode) reads() []expr {
	reads := slices.Clone(n.keys)
	for _, c := range n.calls {
		reads = append(reads, slices.Concat(c.args, c.direct, keyExprs(c.order), []expr{c.filter})...)
	}
	return reads
}

func (n *aggNode) pass(h hint) (hint, bool) {
	firstKey := n.width + len(n.calls)
	inAllSets := func(column int) bool {
		return !slices.ContainsFunc(n.sets, func(set []int) bool { return !slices.Contains(set, column-firstKey) })
	}
	if _, _, reads := columnRange(h.cond); reads && h.readsOnly(inAllSets) && treatsEqualsAlike(h.cond) {
		return h.over(n.keys, firstKey)
	}
	return h, false
}

func (n *aggNode) estimate(x *explainer) Estimate {
	in := n.input.estimate(x)
	out := Estimate{Rows: 1, Width: 8 * (len(n.calls) + len(n.keys))}
	if n.grouped {
		out.Rows = min(groupRows, in.Rows)
	}
	out.Startup = in.Total + operatorCost*in.Rows*float64(len(n.calls)+len(n.keys))
	out.Total = out.Startup + out.Rows*rowCost
	return out
}

func (n *aggNode) explain(x *explainer) *ExplainNode {
	out := x.over("Aggregate", &n.input)
	if n.grouped {
		out.Type = "HashAggregate"
	}
	out.detail("Group Key", mapped(n.keys, x.text)...)
	x.files(out, &n.spilled)
	return out
}

func (n *aggNode) open(r *run, outer *frame) (Rows, error) {
	f := frame{outer: outer, run: r}
	maySort := n.grouped && r.env.Temp != nil
	if maySort && n.readsOnce && n.grows() {
		return &sortedGroups{groupLayout: newGroupLayout(n, true), f: f}, nil
	}
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	w := newGroupWork(n, &f, 0, len(n.sets))
	if err := w.collect(in); err != nil {
		if w.budget.Refused && maySort && !n.readsOnce {
			return &sortedGroups{groupLayout: newGroupLayout(n, true), f: f}, nil
		}
		return nil, err
	}
	return &hashedGroups{Backlog: w.finished(), node: n, f: &f, todo: w.parts()}, nil
}

// hashedGroups returns the groups of a hash aggregation: first those in memory, then those of each spilled partition.
type hashedGroups struct {
	*tempfile.Backlog
	node *aggNode
	f    *frame
	todo []hashedPart
	err  error
}

func (it *hashedGroups) Next(ctx context.Context) bool {
	for !it.Backlog.Next(ctx) {
		if it.Err() != nil || len(it.todo) == 0 {
			return false
		}
		it.err = cmp.Or(it.Backlog.Close(), it.turn())
	}
	return true
}

func (it *hashedGroups) Err() error { return cmp.Or(it.err, it.Backlog.Err()) }

// turn aggregates the rows of the next partition file.
func (it *hashedGroups) turn() error {
	part := it.todo[0]
	w := newGroupWork(it.node, it.f, part.set, 1)
	w.depth = part.depth
	if err := w.collect(part.file.LastRows()); err != nil {
		return err
	}
	it.Backlog, it.todo = w.finished(), append(w.parts(), it.todo[1:]...)
	return nil
}

func (it *hashedGroups) Close() error {
	dropParts(it.todo)
	return it.Backlog.Close()
}

// finished returns the rows of the groups. Those rows may be spilled while the statement is idle, unless an aggregate
// still has to sort its input.
func (w *groupWork) finished() *tempfile.Backlog {
	ready := tempfile.NewBacklog(len(w.groups), func(i int) ([]Value, error) { return w.finish(w.groups[i], w.f) })
	if w.node.grouped && w.budget.IsCounted() && !slices.ContainsFunc(w.node.calls, func(c *aggCall) bool { return c.order != nil }) {
		w.f.run.offerToSpill(w.budget, ready.Spill)
	}
	return ready
}

// newGroupWork returns the groupWork for a range of the node's grouping sets. The parameters first and count give that
// range.
func newGroupWork(n *aggNode, f *frame, first, count int) *groupWork {
	w := &groupWork{groupLayout: newGroupLayout(n, !n.grouped), f: f, sets: make([]setGroups, count), keys: make([]Value, len(n.keys))}
	if n.grouped {
		w.budget = f.run.rowBudget("aggregate", n)
		if n.grows() {
			w.budget.MaySpill = nil
		}
	} else {
		w.budget = f.run.NewGrowingBudget("aggregate").At(n)
	}
	for i := range w.sets {
		s := &w.sets[i]
		s.number, s.keys = first+i, n.sets[first+i]
		if len(s.keys) == 0 {
			w.begin(s)
		}
	}
	return w
}

// collect reads the input into groups, in the order in which they appear.
func (w *groupWork) collect(in Rows) error {
	add := w.addAll
	switch {
	case w.node.countsRows():
		add = w.count
	case len(w.node.keys) == 0 && len(w.sets) == 1:
		add = w.addToOne
	}
	err := feed(w.f.run, in, !slices.ContainsFunc(w.node.reads(), mayHaveEffects), add)
	return cmp.Or(atEntry(err, in, w.f.row), in.Err(), in.Close())
}

func (w *groupWork) addAll(rows [][]Value) error {
	for _, w.f.row = range rows {
		if err := w.add(); err != nil {
			return err
		}
	}
	return nil
}

// addToOne is a faster addAll for an aggregation with a single group.
func (w *groupWork) addToOne(rows [][]Value) error {
	f, aggs := w.f, w.groups[0].aggs
	if len(aggs) == 1 && aggs[0].column != nil {
		return aggs[0].addColumn(f, &w.budget, rows)
	}
	for _, f.row = range rows {
		err := f.run.Tick()
		for i := 0; i < len(aggs) && err == nil; i++ {
			err = aggs[i].add(f, &w.budget)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// countsRows reports whether the aggregation has no keys, and computes only count(*).
func (n *aggNode) countsRows() bool {
	return len(n.keys) == 0 && len(n.sets) == 1 && !slices.ContainsFunc(n.calls, func(c *aggCall) bool {
		_, counts := c.make().(builtins.RowCounter)
		return !counts || len(c.args) > 0 || c.filter != nil
	})
}

// count is a faster addAll for count(*), which only adds the number of rows.
func (w *groupWork) count(rows [][]Value) error {
	for _, a := range w.groups[0].aggs {
		a.agg.(builtins.RowCounter).AddRows(int64(len(rows)))
	}
	return nil
}

// parts returns the partition files with the rows that did not fit into memory.
func (w *groupWork) parts() (list []hashedPart) {
	for _, s := range w.sets {
		list = append(list, s.later.parts(s.number)...)
	}
	return list
}

// groupWork builds groups in a hash table for as long as they fit into memory. After that, rows of new groups go to
// partition files, which are aggregated later.
type groupWork struct {
	groupLayout
	f      *frame
	sets   []setGroups
	budget memory.Budget
	full   bool
	groups []*group // the groups of all sets
	// A cache for groupOf. It is indexed by the key's number modulo its length. The length is a prime, so that all
	// bytes of a key affect the index.
	recent [61]numberedGroup
	keys   []Value
	buf    []byte
	depth  int // greater than 0 if the input is a partition file
}

// setGroups are the groups of one grouping set.
type setGroups struct {
	number int   // the index in aggNode.sets
	keys   []int // indexes into aggNode.keys
	index  keyTable
	groups []*group     // by their numbers in index
	later  *hashedFiles // the packed rows whose groups did not fit into memory
}

// add puts the frame's row into its group of each set.
func (w *groupWork) add() error {
	if err := w.f.run.Tick(); err != nil {
		return err
	}
	if err := w.makeKeys(); err != nil {
		return err
	}
	for i := range w.sets {
		g, err := w.groupOf(&w.sets[i])
		if err != nil {
			return err
		}
		if g == nil {
			continue
		}
		for i := range g.aggs {
			if err := g.aggs[i].add(w.f, &w.budget); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *groupWork) makeKeys() error {
	if w.depth == 0 {
		return evalAll(w.node.keys, w.f, w.keys)
	}
	w.f.row = w.packer().unpack(w.f.row, w.keys)
	return nil
}

// appendKey appends the hash key of a set's values.
func (n *aggNode) appendKey(buf []byte, set []int, keys []Value) []byte {
	for _, k := range set {
		buf = datum.AppendKey(buf, n.keys[k].typ(), keys[k])
	}
	return buf
}

// numberedGroup is an entry of the cache groupWork.recent: a group, and the keyNumber of its only key.
type numberedGroup struct {
	key   int64
	group *group
}

// keyNumber maps an integer, a time or a short text to a number that is unique among the values of its type. ok is
// false for other values.
func keyNumber(v Value) (n int64, ok bool) {
	if v.Kind() != datum.KindString {
		return v.Int(), v.Kind() == datum.KindInt || v.Kind() == datum.KindTime
	}
	text := v.Str()
	if len(text) > 7 {
		return 0, false
	}
	n = 1
	for i := range len(text) {
		n = n<<8 | int64(text[i])
	}
	return n, true
}

// groupOf is like find, but first tries a small cache if the only key has a keyNumber. A hit saves encoding and
// hashing the key.
func (w *groupWork) groupOf(set *setGroups) (g *group, err error) {
	if len(w.sets) != 1 || len(w.keys) != 1 {
		return w.find(set)
	}
	key, ok := keyNumber(w.keys[0])
	if !ok {
		return w.find(set)
	}
	slot := &w.recent[uint64(key)%uint64(len(w.recent))]
	if slot.group == nil || slot.key != key {
		slot.key = key
		slot.group, err = w.find(set)
	}
	return slot.group, err
}

// find returns the group of a set for the row's keys, and creates it if necessary. If memory is full, it writes the
// row to a file instead, and returns nil.
func (w *groupWork) find(s *setGroups) (*group, error) {
	if len(s.keys) == 0 {
		return s.groups[0], nil
	}
	w.buf = w.node.appendKey(w.buf[:0], s.keys, w.keys)
	number, hash := s.index.find(w.buf)
	if number >= 0 {
		return s.groups[number], nil
	}
	if w.full {
		return nil, w.postpone(s)
	}
	s.index.add(w.buf, hash)
	g := w.begin(s)
	if !w.budget.Fits(datum.RowSize(g.values) + int64(len(w.buf)) + groupSize + stateSize*int64(len(g.aggs))) {
		if w.f.run.env.Temp == nil || w.node.grows() {
			return nil, w.budget.Refusal()
		}
		w.full = true
	}
	return g, nil
}

// begin adds a group for the row's keys.
func (w *groupWork) begin(s *setGroups) *group {
	g := w.newGroup(s.number, w.f.row, w.keys)
	s.groups, w.groups = append(s.groups, g), append(w.groups, g)
	return g
}

// postpone puts the row into the file of its key.
func (w *groupWork) postpone(s *setGroups) error {
	if s.later == nil {
		s.later = &hashedFiles{run: w.f.run, depth: w.depth, spilled: w.node.spilled}
	}
	return s.later.add(w.buf, w.packer().pack(w.f.row, w.keys))
}

// grows reports whether a group takes more memory with each row, as with array_agg. If such groups do not fit into
// memory, they are built one at a time: see sortedGroups.
func (n *aggNode) grows() bool {
	return slices.ContainsFunc(n.calls, func(c *aggCall) bool {
		return builtins.Collects(c.make()) || c.distinct || c.order != nil
	})
}
