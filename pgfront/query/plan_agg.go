package query

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/query/builtins"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/memory"
	"github.com/walle-log/walle/pgfront/query/tempfile"
)

// aggNode groups its input. A row of its output is
//
//	a row of the group (width columns, only those of keep) | aggregates | keys | groupings
//
// so that expressions over the input, and subqueries that refer to its columns, still find
// what they read, as long as it is among the keys.
type aggNode struct {
	input planNode
	width int
	calls []*aggCall
	keys  []expr
	keep  []bool
	// sets are the grouping sets, as indices into keys; one set of all keys for GROUP BY.
	sets [][]int
	// groupings are the keys that each GROUPING is about.
	groupings [][]int
	// grouped says that there is a GROUP BY.
	grouped bool
	spilled *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

func (n *aggNode) children() []planNode { return []planNode{n.input} }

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
	out := &ExplainNode{Type: "Aggregate"}
	if n.grouped {
		out.Type = "HashAggregate"
	}
	out.detail("Group Key", x.texts(n.keys)...)
	x.files(out, &n.spilled)
	x.input(out, &n.input)
	return out
}

// What a group takes beside its row, and each of its aggregates: estimates.
const (
	groupSize = 96
	stateSize = 128
	// manyGroups is for how many groups a table is made at once.
	manyGroups = 4096
)

// group is one group of one grouping set.
type group struct {
	row  []Value // of the output
	aggs []aggState
}

func (n *aggNode) open(r *run, outer *frame) (Rows, error) {
	f := frame{outer: outer, run: r}
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	w := newGroupWork(n, &f, n.sets)
	if err := w.collect(in); err != nil {
		if w.budget.Refused && n.grouped && r.env.Temp != nil {
			return &sortedGroups{node: n, f: f, aggs: n.aggInputs(true)}, nil
		}
		return nil, err
	}
	return &hashedGroups{work: w, todo: w.parts()}, nil
}

// hashedGroups are the rows of the groups that are in memory, and then of those in one file after the other.
type hashedGroups struct {
	base
	work *groupWork
	todo []hashedPart
}

func (it *hashedGroups) Next(context.Context) bool {
	for it.err == nil && len(it.work.groups) == 0 && len(it.todo) > 0 {
		it.err = it.turn()
	}
	if it.err != nil || len(it.work.groups) == 0 {
		return false
	}
	g := it.work.groups[0]
	it.work.groups = it.work.groups[1:]
	it.row, it.err = g.row, it.work.node.finish(g, it.work.f)
	return it.err == nil
}

// turn makes groups of the rows in the next file.
func (it *hashedGroups) turn() error {
	part := it.todo[0]
	w := newGroupWork(it.work.node, it.work.f, [][]int{part.set})
	w.depth, w.index[0] = part.depth, make(map[string]*group, min(part.file.Count, manyGroups))
	if err := w.collect(part.file.LastRows()); err != nil {
		return err
	}
	it.work, it.todo = w, append(w.parts(), it.todo[1:]...)
	return nil
}

func (it *hashedGroups) Close() error {
	dropParts(it.todo)
	return nil
}

func newGroupWork(n *aggNode, f *frame, sets [][]int) *groupWork {
	w := &groupWork{node: n, f: f, sets: sets, budget: f.run.NewBudget("aggregate").At(n), aggs: n.aggInputs(!n.grouped), keys: make([]Value, len(n.keys))}
	w.budget.Grows = !n.grouped
	w.index, w.last, w.later = make([]map[string]*group, len(sets)), make([]lastGroup, len(sets)), make([]*hashedFiles, len(sets))
	for i, set := range sets {
		w.index[i] = map[string]*group{}
		if len(set) == 0 {
			w.group(i, nil)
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
	err := feed(w.f.run, in, !w.node.mayHaveEffects(), add)
	return cmp.Or(atEntry(err, in, w.f.row), in.Err(), in.Close())
}

func (n *aggNode) mayHaveEffects() bool {
	return slices.ContainsFunc(n.keys, mayHaveEffects) || slices.ContainsFunc(n.calls, func(c *aggCall) bool {
		return slices.ContainsFunc(c.args, mayHaveEffects) || mayHaveEffects(c.filter) ||
			slices.ContainsFunc(c.order, func(k sortKey) bool { return mayHaveEffects(k.e) })
	})
}

func (w *groupWork) addAll(rows [][]Value) error {
	for _, w.f.row = range rows {
		if err := w.add(); err != nil {
			return err
		}
	}
	return nil
}

// addToOne does what addAll does, if all rows are of one group.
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

// countsRows tells whether nothing but count(*) is asked of the input as a whole.
func (n *aggNode) countsRows() bool {
	return len(n.keys) == 0 && len(n.sets) == 1 && !slices.ContainsFunc(n.calls, func(c *aggCall) bool {
		_, counts := c.make().(builtins.RowCounter)
		return !counts || len(c.args) > 0 || c.filter != nil
	})
}

// count does what addAll does, and looks at no row.
func (w *groupWork) count(rows [][]Value) error {
	for _, a := range w.groups[0].aggs {
		a.agg.(builtins.RowCounter).AddRows(int64(len(rows)))
	}
	return nil
}

// parts are the rows that have no group yet.
func (w *groupWork) parts() (list []hashedPart) {
	for i, set := range w.sets {
		list = append(list, w.later[i].parts(set)...)
	}
	return list
}

// finish puts the aggregates into the group's row.
func (n *aggNode) finish(g *group, f *frame) error {
	f.row = g.row // what direct arguments may read
	for i := range g.aggs {
		v, err := g.aggs[i].finish(f)
		if err != nil {
			return err
		}
		g.row[n.width+i] = v
	}
	return nil
}

// groupWork makes groups of rows, as long as there is room for more of them. Rows of other groups come later.
type groupWork struct {
	node   *aggNode
	f      *frame
	sets   [][]int
	budget memory.Budget
	full   bool
	aggs   []*aggInput
	index  []map[string]*group // by key, for each set
	groups []*group
	last   []lastGroup       // of each set
	recent [61]numberedGroup // a prime, so that all bytes of a key count
	keys   []Value
	buf    []byte
	later  []*hashedFiles // of each set: rows with their keys behind them
	depth  int            // greater than 0: the input is such rows
	row    []Value
}

// lastGroup is the group of the last row: the next one is often of the same.
type lastGroup struct {
	key   []byte
	group *group
}

// add puts the frame's row into its group of each set.
func (w *groupWork) add() error {
	if err := w.f.run.Tick(); err != nil {
		return err
	}
	if err := w.makeKeys(); err != nil {
		return err
	}
	for i, set := range w.sets {
		g := w.last[i].group
		if g == nil || len(set) > 0 {
			var err error
			if g, err = w.groupOf(i); err != nil {
				return err
			}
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
	width := len(w.f.row) - len(w.keys)
	copy(w.keys, w.f.row[width:])
	w.f.row = w.f.row[:width]
	for i, k := range w.node.keys {
		if c, ok := k.(*column); ok {
			w.keys[i] = w.f.row[c.index]
		}
	}
	return nil
}

// appendKey appends the hash key of a set's values.
func (n *aggNode) appendKey(buf []byte, set []int, keys []Value) []byte {
	for _, k := range set {
		buf = datum.AppendKey(buf, n.keys[k].typ(), keys[k])
	}
	return buf
}

// numberedGroup is a group whose only key has a number: see keyNumber.
type numberedGroup struct {
	key   int64
	group *group
}

// keyNumber returns a number that no other value of v's type has, for a whole number, a time, or a short text.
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

// groupOf is find with a cache for a single key that has a number, which saves encoding and hashing it.
func (w *groupWork) groupOf(set int) (g *group, err error) {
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

// find returns the group of a set for the row's keys; nil if its rows come later.
func (w *groupWork) find(set int) (*group, error) {
	w.buf = w.node.appendKey(w.buf[:0], w.sets[set], w.keys)
	last := &w.last[set]
	if last.group != nil && bytes.Equal(last.key, w.buf) {
		return last.group, nil
	}
	g := w.index[set][string(w.buf)]
	if g == nil && w.full {
		return nil, w.postpone(set)
	}
	if g == nil {
		n := w.node
		g = w.group(set, w.buf)
		n.fill(g, w.sets[set], w.f.row, w.keys)
		if !w.budget.Fits(datum.RowSize(g.row) + int64(len(w.buf)) + groupSize + stateSize*int64(len(n.calls))) {
			if w.f.run.env.Temp == nil || n.grows() {
				return nil, w.budget.Refusal()
			}
			w.full = true
		}
	}
	last.key, last.group = append(last.key[:0], w.buf...), g
	return g, nil
}

// postpone puts the row into the file of its key.
func (w *groupWork) postpone(set int) error {
	if w.later[set] == nil {
		w.later[set] = &hashedFiles{run: w.f.run, depth: w.depth, spilled: w.node.spilled}
	}
	w.row = append(append(w.row[:0], w.f.row...), w.keys...)
	for i, k := range w.node.keys {
		if _, ok := k.(*column); ok {
			w.row[len(w.f.row)+i] = Value{} // it is in the row
		}
	}
	return w.later[set].add(w.buf, w.row)
}

// grows tells whether a group takes more memory with each of its rows. Then the groups are made one after the other
// if there is no room: see sortedGroups.
func (n *aggNode) grows() bool {
	return slices.ContainsFunc(n.calls, func(c *aggCall) bool {
		return builtins.Collects(c.make()) || c.distinct || c.order != nil
	})
}

func (w *groupWork) group(set int, key []byte) *group {
	g := w.node.newGroup(w.sets[set], w.aggs)
	w.index[set][string(key)] = g
	w.groups = append(w.groups, g)
	return g
}

// aggInputs are shared by all groups. If one is alone, there is no other at the same time.
func (n *aggNode) aggInputs(alone bool) []*aggInput {
	list := make([]*aggInput, len(n.calls))
	for i, c := range n.calls {
		list[i] = newAggInput(c, alone)
	}
	return list
}

// newGroup makes a group without rows.
func (n *aggNode) newGroup(set []int, aggs []*aggInput) *group {
	first := n.width + len(n.calls) + len(n.keys)
	g := &group{row: make([]Value, first+len(n.groupings)), aggs: make([]aggState, len(aggs))}
	for i, keys := range n.groupings {
		g.row[first+i] = groupingValue(keys, set)
	}
	for i, in := range aggs {
		g.aggs[i] = in.state()
	}
	return g
}

// fill keeps what later expressions may read of the group's first row.
func (n *aggNode) fill(g *group, set []int, row, keys []Value) {
	for i, keep := range n.keep {
		if keep {
			g.row[i] = row[i].Clone()
		}
	}
	for k := range n.keys {
		c, isColumn := n.keys[k].(*column)
		switch {
		case !slices.Contains(set, k) && isColumn:
			g.row[c.index] = Value{} // not a key of this grouping set
		case !slices.Contains(set, k):
		case isColumn && !g.row[c.index].IsNull():
			g.row[n.width+len(n.calls)+k] = g.row[c.index]
		default:
			g.row[n.width+len(n.calls)+k] = keys[k].Clone()
		}
	}
}
