package query

import (
	"slices"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// A join without keys would have to compare each passing row with all kept rows. To avoid that, it indexes the kept
// rows by its conditions. It builds a hash table for each equality in an OR, and a tree for inequalities, as in a join
// of events with the periods of a calendar. The index only finds candidates, and the conditions are still checked for
// each.

// keptIndex finds the kept rows that may match the passing row, which is in the frame.
type keptIndex interface {
	// find appends the numbers of the candidate rows, in any order. ok is false if an expression over the passing row
	// fails, or if there are too many candidates.
	find(f *frame, rows []int32) (_ []int32, ok bool)
}

const (
	// A join builds an index only if it has more than fewKept kept rows, and has seen more than fewPassing passing
	// rows.
	fewKept, fewPassing = 8, 2
	// maxIndexed bounds the number of comparisons that a join indexes, since each index takes memory for every kept
	// row.
	maxIndexed = 8
)

// tooMany reports whether comparing all kept rows is faster than finding and sorting this many candidates.
func tooMany(candidates []int32, kept int) bool { return len(candidates) > fewKept+kept/16 }

// keptCandidates is the state of a join without keys.
type keptCandidates struct {
	passed  int       // the number of passing rows so far
	index   keptIndex // nil until it is worth building, and if no condition can use one
	indexed int       // the number of comparisons in index
	// The index's budget. The join does without an index if the node or the role has no memory for it.
	memory memory.Budget
	rows   []int32 // the candidates for the passing row, ascending
	next   int     // the position in rows; 0 if all kept rows are compared
}

// firstCandidate is firstMatch for a join without keys.
func (it *joinRows) firstCandidate(row []Value) int32 {
	c, kept := &it.candidates, it.kept
	mayIndex := it.node.narrows && it.merge == nil && kept.fresh == nil && len(kept.rows) > fewKept
	c.passed++
	if c.passed == fewPassing+1 && mayIndex && !slices.ContainsFunc(it.node.rest, isVolatile) {
		isKnown := func(e expr) bool { return !mayHaveEffects(e) && (isFixed(e) || it.passing.computes(e)) }
		c.memory = it.f.run.NewBudget("the index of a join").At(it.node)
		c.memory.WorkMem *= maxIndexed
		c.index = it.indexBy(termOf(conjunction(it.node.rest), isKnown))
		if c.index == nil {
			c.memory.Fits(-c.memory.Used) // release the memory of the failed attempt now
		}
	}
	c.next = 0
	if c.index != nil {
		for _, column := range it.passing.columns {
			it.out[it.passing.at+column] = row[column]
		}
		it.f.row = it.out
		var ok bool
		if c.rows, ok = c.index.find(&it.f, c.rows[:0]); ok {
			slices.Sort(c.rows)
			c.rows = slices.Compact(c.rows)
			return c.take()
		}
	}
	return int32(min(len(kept.rows), 1)) - 1
}

// take returns the number of the next candidate row, or -1.
func (c *keptCandidates) take() int32 {
	c.next++
	if c.next > len(c.rows) {
		return -1
	}
	return c.rows[c.next-1]
}

// computes reports whether an expression over the joined row reads columns of this side, and no columns of the other
// side.
func (s *joinSide) computes(e expr) bool {
	low, high, reads := columnRange(e)
	return reads && low >= s.at && high < s.at+s.width
}

// indexBy builds an index of the kept rows for a term. It returns nil if the term cannot restrict them.
func (it *joinRows) indexBy(t term) keptIndex {
	if t.kind == orTerm {
		var union keptUnion
		for _, part := range t.parts {
			index := it.indexBy(part)
			if index == nil {
				return nil
			}
			union = append(union, index)
		}
		return union
	}
	var ranges keptRanges
	var alternatives []term
	for _, part := range t.conjuncts() {
		switch c := part.comparison; {
		case part.kind == orTerm:
			alternatives = append(alternatives, part)
		case part.kind != comparedTerm || !it.kept.computes(c.operand) || mayHaveEffects(c.operand) || !it.passing.computes(c.value):
		case c.op == "=" && datum.HashCompatible(c.operand.typ(), c.t):
			if values, ok := it.keptValues(c.operand); ok {
				return newKeptHash(c, values)
			}
		case operators[c.op].negated != "":
			if order, ok := orderOfKept(c); ok {
				if values, ok := it.keptValues(c.operand); ok {
					ranges.bounds = append(ranges.bounds, &keptBound{comparison: c, order: order, best: values})
				}
			}
		}
	}
	if ranges.bounds != nil {
		return ranges.build()
	}
	for _, part := range alternatives {
		if index := it.indexBy(part); index != nil {
			return index
		}
	}
	return nil
}

// keptValues evaluates an expression for each kept row. On an error it returns false, and leaves the error to the
// join, which may never reach that row.
func (it *joinRows) keptValues(e expr) (values []Value, ok bool) {
	it.candidates.indexed++
	const nodesPerRow = 4 // at most, in the tree of keptRanges
	budget := &it.candidates.memory
	if it.candidates.indexed > maxIndexed || !budget.Fits(nodesPerRow*int64(len(it.kept.rows))*datum.Null.Size()) {
		return nil, false
	}
	values, size := make([]Value, len(it.kept.rows)), int64(0)
	for i := range values {
		it.kept.unpack(it.out[it.kept.at:], it.kept.shelf.Row(it.kept.rows, i))
		it.f.row = it.out
		v, err := e.eval(&it.f)
		size += v.Size()
		if err != nil || it.f.run.Tick() != nil || size > it.kept.size || !budget.Fits(v.Size()) {
			return nil, false
		}
		values[i] = v.Clone()
	}
	return values, true
}

// keptUnion is an index whose candidates are the union of the candidates of its parts.
type keptUnion []keptIndex

func (u keptUnion) find(f *frame, rows []int32) (_ []int32, ok bool) {
	for _, part := range u {
		if rows, ok = part.find(f, rows); !ok {
			return rows, false
		}
	}
	return rows, true
}

// keptHash finds the rows that satisfy an equality.
type keptHash struct {
	comparison
	table rowIndex
	key   []byte
}

func newKeptHash(c comparison, values []Value) *keptHash {
	h := &keptHash{comparison: c}
	for _, v := range values {
		if v.IsNull() {
			h.table.addWithoutKey()
		} else {
			h.key = datum.AppendKey(h.key[:0], c.operand.typ(), v)
			h.table.add(h.key)
		}
	}
	return h
}

func (h *keptHash) find(f *frame, rows []int32) (_ []int32, ok bool) {
	v, err := h.value.eval(f)
	if err != nil {
		return rows, false
	}
	values := []Value{v}
	if h.isList && !v.IsNull() {
		values = v.Array().Elems
	}
	for _, v := range values {
		h.key = datum.AppendKey(h.key[:0], h.t, v) // no row has the key of a null
		for row := h.table.first(h.key); row >= 0; row = h.table.next[row] {
			if rows = append(rows, row); tooMany(rows, len(h.table.next)) {
				return rows, false
			}
		}
	}
	return rows, true
}

// keptRanges finds the kept rows that satisfy several inequalities. It is a binary tree whose leaves are the rows,
// sorted by the operand of the first inequality. Node n has the children 2n and 2n+1. For each inequality, a node
// stores the operand below it that is most likely to match: the least one for <, and the greatest one for >. A search
// skips the node if even that operand fails. With one bound for a start and one for an end, this is an interval tree.
type keptRanges struct {
	bounds []*keptBound
	leaves []int32 // the kept row at each leaf
	first  int     // the node of the first leaf, a power of two
	call   builtins.Call
}

// keptBound is an inequality. Its operand is computed from a kept row, and its value from the passing row.
type keptBound struct {
	comparison
	order   builtins.Ordering // compares an operand with a value
	best    []Value           // for each node, the operand below it that is most likely to match, or null
	passing Value
}

// orderOfKept returns the function with which an inequality compares. ok is false unless that function agrees with the
// operands' own order. For example, a timestamp in the hour that a change to summer time skips converts to a later
// moment than a timestamp just after that hour.
func orderOfKept(c comparison) (_ builtins.Ordering, ok bool) {
	t := c.operand.typ()
	if !slices.Contains(comparedByWorkers, t) && t != datum.TimeOID || t == datum.TimestampOID && c.t == datum.TimestamptzOID {
		return nil, false
	}
	if !c.comparesAlike() && !(datum.IsMoment(t) && datum.IsMoment(c.t)) {
		return nil, false
	}
	return builtins.OrderOf(t, c.t)
}

// build builds the tree. Before the call, the slice best of each bound must hold the operand of each kept row.
func (r *keptRanges) build() *keptRanges {
	lead := r.bounds[0]
	r.leaves = make([]int32, len(lead.best))
	for i := range r.leaves {
		r.leaves[i] = int32(i)
	}
	slices.SortFunc(r.leaves, func(a, b int32) int { return datum.CompareNullable(lead.operand.typ(), lead.best[a], lead.best[b]) })
	for r.first = 1; r.first < len(r.leaves); {
		r.first *= 2
	}
	for _, b := range r.bounds {
		best := make([]Value, 2*r.first)
		for i, row := range r.leaves {
			best[r.first+i] = b.best[row]
		}
		for node := r.first - 1; node > 0; node-- {
			left, right := best[2*node], best[2*node+1]
			best[node] = left
			if left.IsNull() || !right.IsNull() && b.holds(datum.Compare(b.operand.typ(), right, left)) {
				best[node] = right
			}
		}
		b.best = best
	}
	return r
}

// holds reports whether the inequality is true, given the three-way comparison of its two values.
func (b *keptBound) holds(order int) bool {
	if order == 0 {
		return len(b.op) == len("<=")
	}
	return (order < 0) == (b.op[0] == '<')
}

func (r *keptRanges) find(f *frame, rows []int32) (_ []int32, ok bool) {
	for _, b := range r.bounds {
		var err error
		if b.passing, err = b.value.eval(f); err != nil || b.passing.IsNull() {
			return rows, err == nil
		}
	}
	r.call.Statement = &f.run.Statement
	rows = r.search(1, rows)
	return rows, !tooMany(rows, len(r.leaves))
}

func (r *keptRanges) search(node int, rows []int32) []int32 {
	if tooMany(rows, len(r.leaves)) {
		return rows
	}
	for _, b := range r.bounds {
		if best := b.best[node]; best.IsNull() || !b.holds(b.order(&r.call, best, b.passing)) {
			return rows
		}
	}
	if node >= r.first {
		return append(rows, r.leaves[node-r.first])
	}
	return r.search(2*node+1, r.search(2*node, rows))
}
