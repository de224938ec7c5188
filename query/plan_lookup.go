package query

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
)

// lookupNode runs the FROM and WHERE of a correlated subquery, where equalities connect the subquery with the
// enclosing row.
//
// An example is EXISTS (SELECT FROM b WHERE b.x = a.x). For the first rows of a, the node searches b once per row,
// with the plan in the field each. When those searches have cost enough, the node reads all of b with the plan in the
// field all, and builds a hash table. The choice is made at run time, since the number of enclosing rows is not known
// before.
type lookupNode struct {
	each planNode  // finds the rows for one enclosing row
	all  planNode  // reads the rows for all enclosing rows
	keys []joinKey // the left operands read the enclosing rows, the right ones the hashed rows
	rest []expr    // the other conditions that a hashed row must satisfy

	layout  rowLayout
	key     []byte            // scratch space
	spilled *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

func (n *lookupNode) children() []planNode { return []planNode{n.each, n.all} }

func (n *lookupNode) estimate(x *explainer) Estimate { return n.each.estimate(x) }

// explain describes both inputs, the one for single lookups and the one for the hash table.
func (n *lookupNode) explain(x *explainer) *ExplainNode {
	out := x.over("Hash Lookup", &n.each, &n.all)
	x.files(out, &n.spilled)
	out.detail("Hash Cond", x.equalities(n.keys))
	out.detail("Join Filter", x.all(n.rest))
	out.Children[0].Of, out.Children[1].Of = "For a Few Rows", "Hash"
	x.subqueries(out, n.rest...)
	return out
}

// newLookup plans the WHERE of a correlated subquery. The plan of the subquery's FROM must not itself read an
// enclosing query.
func (a *analyzer) newLookup(from planNode, width int, conds []expr) planNode {
	n := &lookupNode{each: a.push(from, conds), layout: wholeRows(width)}
	var own []expr
	for _, c := range conds {
		k, ok := outerKey(c)
		switch {
		case ok:
			n.keys = append(n.keys, k)
		case isVolatile(c) || contains(c, isOuterColumn) || correlates(c):
			n.rest = append(n.rest, c)
		default:
			own = append(own, c)
		}
	}
	for _, c := range commonEqualities(n.rest) {
		if k, ok := outerKey(c); ok {
			n.keys = append(n.keys, k)
		}
	}
	if n.keys == nil || follows(from) || isPoint(n.each) {
		return n.each
	}
	n.all = a.push(from, own)
	return n
}

// outerKey recognizes an equality between an expression over the enclosing rows and one over the subquery's own row.
func outerKey(e expr) (joinKey, bool) {
	c, ok := e.(*call2)
	if !ok || !c.hashes() || hasSubquery(e) || isVolatile(e) {
		return joinKey{}, false
	}
	for _, k := range []joinKey{{c.left, c.right}, {c.right, c.left}} {
		if isFixed(k.left) && contains(k.left, isOuterColumn) && !isFixed(k.right) && !contains(k.right, isOuterColumn) {
			return k, true
		}
	}
	return joinKey{}, false
}

func isOuterColumn(e expr) bool { _, is := e.(*outerColumn); return is }

// isPoint reports whether p finds the rows for an enclosing row by entry_id or by key, which is the fastest kind of
// lookup.
func isPoint(p planNode) bool {
	return hasScan(p, func(s *scanNode) bool {
		if key := s.keyTerm(); key != nil && contains(key.written, isOuterColumn) {
			return true
		}
		return slices.ContainsFunc(s.bounds, func(b bound) bool {
			return !b.onTime && b.op == "=" && readsOuter(b.value)
		})
	})
}

const (
	// manyLooked is how many rows the single lookups may examine before all rows are hashed.
	manyLooked = 1000
	// lookCost is what it costs to open a plan, in rows.
	lookCost = 10
)

// lookup is the state of a lookupNode in a run.
type lookup struct {
	looked  int  // how many rows the single lookups have examined
	buildAt int  // the table is built when the count in looked reaches this number
	large   bool // the rows exceed work_mem
	table   lookupTable
	watch   *streamWatch // detects that the table is stale, in a statement with a tail
}

// state returns the state of the node in a run. In a statement with a tail, it first drops a table that has become
// stale.
func (n *lookupNode) state(r *run) (*lookup, error) {
	l, ok := r.shared[n].(*lookup)
	if !ok {
		l = &lookup{buildAt: lookupsBeforeHashing(n.each, &frame{run: r}), watch: r.watch(n.all)}
		r.keep(n, l)
	}
	stale, err := l.watch.hasChanged()
	if stale && l.table != nil {
		l.table.drop()
		*l = lookup{buildAt: lookupsBeforeHashing(n.each, &frame{run: r}), watch: l.watch}
	}
	return l, err
}

func (n *lookupNode) open(r *run, outer *frame) (Rows, error) {
	l, err := n.state(r)
	if err != nil {
		return nil, err
	}
	if l.looked >= l.buildAt {
		if err := n.build(l, r, outer); err != nil {
			return nil, err
		}
	}
	if rows, ok := n.maybeFind(l.table, r, outer); ok {
		return rows, nil
	}
	began := r.Ticks
	in, err := n.each.open(r, outer)
	if err != nil {
		return nil, err
	}
	return &lookedRows{Rows: in, lookup: l, run: r, began: began}, nil
}

// maybeFind returns the rows of a table that match an enclosing row. ok is false if the table is nil, or if evaluating
// the key fails. That failure is not reported here, because the statement must fail only if the subquery has a row to
// compare with the key. The caller falls back to a single lookup, which then raises the error.
func (n *lookupNode) maybeFind(table lookupTable, r *run, outer *frame) (_ Rows, ok bool) {
	if table == nil {
		return nil, false
	}
	it := &foundRows{layout: n.layout, cond: conjunction(n.rest), f: frame{outer: outer, run: r}}
	key, ok, err := keyOver(n.keys, false, &it.f, n.key[:0])
	if !ok {
		return relation.RowsOf(), err == nil
	}
	it.packed = table.rows(key)
	if cap(key) <= minArena { // keep only a small buffer, since the plan outlives the run
		n.key = key
	}
	return it, true
}

// build reads all rows into a hash table. If they exceed work_mem, it builds a table in a file instead, but only after
// single lookups have cost as much as a full read. After any other error, single lookups continue, because the failing
// row may match no enclosing row.
func (n *lookupNode) build(l *lookup, r *run, outer *frame) (err error) {
	var table lookupTable
	l.buildAt = math.MaxInt
	if l.large {
		table, err = n.readIntoFile(r, outer)
	} else {
		table, err = n.readIntoMemory(r, outer, n, 0)
	}
	switch {
	case err == nil:
		l.table = table
	case errors.Is(err, errTableFull) && r.env.Temp != nil:
		l.large, l.buildAt = true, l.looked+int(min(n.all.estimate(&explainer{run: r}).Total/rowCost, math.MaxInt32))
	}
	return r.Ctx.Err()
}

// readAll passes each row whose key is not null to add.
func (n *lookupNode) readAll(r *run, outer *frame, add func(key []byte, packed []Value) error) error {
	in, err := n.all.open(r, outer)
	if err != nil {
		return err
	}
	f := frame{outer: outer, run: r}
	var key []byte
	var packed []Value
	err = feed(r, in, true, func(rows [][]Value) (err error) {
		for _, f.row = range rows {
			var ok bool
			if key, ok, err = keyOver(n.keys, true, &f, key[:0]); ok {
				packed = n.layout.pack(packed[:0], f.row)
				err = add(key, packed)
			}
			if err := cmp.Or(err, r.Tick()); err != nil {
				return err
			}
		}
		return nil
	})
	return cmp.Or(err, in.Err(), in.Close())
}

// foundRows are the rows of a table that belong to one enclosing row.
type foundRows struct {
	base
	packed   Rows
	layout   rowLayout
	cond     expr // may be nil
	f        frame
	unpacked bool // row holds the current row
}

// Row unpacks the row only on demand, since EXISTS needs none.
func (it *foundRows) Row() []Value {
	if it.row == nil {
		it.row = make([]Value, it.layout.width)
	}
	if !it.unpacked {
		it.layout.unpack(it.row, it.packed.Row())
	}
	it.unpacked = true
	return it.row
}

func (it *foundRows) Next(ctx context.Context) bool {
	for it.packed.Next(ctx) {
		it.unpacked = false
		passes, err := datum.Bool(true), it.f.run.Tick()
		if err == nil && it.cond != nil {
			it.f.row = it.Row()
			passes, err = it.cond.eval(&it.f)
		}
		if err != nil {
			return it.fail(err)
		}
		if passes.IsTrue() {
			return true
		}
	}
	return it.fail(it.packed.Err())
}

func (it *foundRows) Close() error { return it.packed.Close() }

// lookedRows returns the rows for one enclosing row, and adds the rows that it examines to lookup.looked.
type lookedRows struct {
	Rows
	lookup *lookup
	run    *run
	began  int // run.Ticks when it was opened
}

func (it *lookedRows) Close() error {
	it.lookup.looked += lookCost + it.run.Ticks - it.began
	return it.Rows.Close()
}

// keyOver appends the keys of one side to buf. ok is false if one of the keys is null, because a null equals nothing.
func keyOver(keys []joinKey, right bool, f *frame, buf []byte) (key []byte, ok bool, err error) {
	for _, k := range keys {
		e := k.left
		if right {
			e = k.right
		}
		v, err := e.eval(f)
		if err != nil || v.IsNull() {
			return buf, false, err
		}
		buf = datum.AppendKey(buf, e.typ(), v)
	}
	return buf, true, nil
}
