package query

import "slices"

// group is one group of one grouping set. It keeps no row of the output, which is as wide as the input's.
type group struct {
	set    int     // among the node's
	values []Value // the keys of the set, then the columns of groupLayout.others
	aggs   []aggState
}

// What a group takes beside its key and values, and each of its aggregates: estimates.
const (
	groupSize = keySize + 48
	stateSize = 96
)

// groupLayout makes the groups of an aggregation from rows of its input, and rows of its output from groups.
type groupLayout struct {
	node   *aggNode
	aggs   []*aggInput
	others []int // the columns that a group keeps, and that are not keys

	arena  rowArena
	spare  slab[group]
	states slab[aggState]
	values []Value // scratch space
	out    []Value
	packed *groupPacker // nil until a row does not fit into memory
}

// newGroupLayout returns a layout. With alone, there is only one group at a time.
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

// newGroup makes the group of a row with some keys, without adding the row. Both may be nil for a set without keys.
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
	f.row = l.out // what direct arguments may read
	for i := 0; i < len(g.aggs) && err == nil; i++ {
		l.out[n.width+i], err = g.aggs[i].finish(f)
	}
	clear(g.aggs) // the slabs stay in memory
	clear(g.values)
	return l.out, err
}
