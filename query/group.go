package query

import "slices"

// group is the state of one group of one grouping set. It does not store an output row, which would be as wide as an
// input row.
type group struct {
	set    int     // the index in aggNode.sets
	values []Value // the keys of the set, then the columns of groupLayout.others
	aggs   []aggState
}

// Estimates of the bytes that a group takes in addition to its key and values, and that each aggregate's state takes.
const (
	groupSize = keySize + 48
	stateSize = 96
)

// groupLayout converts between rows and the groups of an aggregation. It creates a group from an input row, and an
// output row from a group.
type groupLayout struct {
	node   *aggNode
	aggs   []*aggInput
	others []int // the input columns that a group keeps in addition to its keys

	arena  rowArena
	spare  slab[group]
	states slab[aggState]
	values []Value // scratch space
	out    []Value
	packed *groupPacker // nil until a row does not fit into memory
}

// newGroupLayout returns the layout for an aggregation. The parameter alone says that only one group exists at a time.
func newGroupLayout(n *aggNode, alone bool) groupLayout {
	l := groupLayout{node: n, out: make([]Value, n.width+len(n.calls)+len(n.keys)+len(n.groupings))}
	l.aggs = mapped(n.calls, func(c *aggCall) *aggInput { return newAggInput(c, alone) })
	for i, keep := range n.keep {
		isColumn := func(key expr) bool { c, ok := key.(*column); return ok && c.index == i }
		if keep && !slices.ContainsFunc(n.keys, isColumn) {
			l.others = append(l.others, i)
		}
	}
	return l
}

// newGroup creates the group for a row and its keys, without adding the row to the aggregates. row and keys may be nil
// for a grouping set without keys.
func (l *groupLayout) newGroup(set int, row, keys []Value) *group {
	g := &l.spare.take(1)[0]
	g.set, g.aggs = set, l.states.take(len(l.aggs))
	for i, in := range l.aggs {
		g.aggs[i] = in.state()
	}
	if len(l.node.sets[set]) == 0 {
		return g
	}
	l.values = l.values[:0]
	for _, k := range l.node.sets[set] {
		l.values = append(l.values, keys[k])
	}
	for _, i := range l.others {
		l.values = append(l.values, row[i])
	}
	g.values = l.arena.clone(l.values)
	return g
}

// finish returns the row of a group, which is valid until the next call.
func (l *groupLayout) finish(g *group, f *frame) (_ []Value, err error) {
	n, set := l.node, l.node.sets[g.set]
	if len(n.sets) > 1 {
		clear(l.out)
	}
	keys := l.out[n.width+len(n.calls):]
	for i, k := range set {
		keys[k] = g.values[i]
		if c, ok := n.keys[k].(*column); ok {
			l.out[c.index] = g.values[i]
		}
	}
	for i, v := range g.values[len(set):] {
		l.out[l.others[i]] = v
	}
	for i, about := range n.groupings {
		keys[len(n.keys)+i] = groupingValue(about, set)
	}
	f.row = l.out // direct arguments may read the group's row
	for i := 0; i < len(g.aggs) && err == nil; i++ {
		l.out[n.width+i], err = g.aggs[i].finish(f)
	}
	clear(g.aggs) // drop the references, since the slabs stay in memory
	clear(g.values)
	return l.out, err
}
