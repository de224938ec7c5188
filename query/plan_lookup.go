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

// lookupNode has the rows of a FROM clause that belong to a row of an enclosing query, by equalities
// between the two. A few are looked for one by one. Where it is asked for more, it reads all rows
// that may belong to any, and hashes them.
type lookupNode struct {
	each planNode  // reads what belongs to one row
	all  planNode  // reads what may belong to any
	keys []joinKey // left is over the enclosing rows, right over a row of all
	rest []expr    // what a row of all has to satisfy beside the keys

	layout  rowLayout
	key     []byte            // scratch space
	spilled *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

func (n *lookupNode) children() []planNode { return []planNode{n.each, n.all} }

func (n *lookupNode) estimate(x *explainer) Estimate { return n.each.estimate(x) }

// explain describes both ways to the rows.
func (n *lookupNode) explain(x *explainer) *ExplainNode {
	out := x.over("Hash Lookup", &n.each, &n.all)
	x.files(out, &n.spilled)
	out.detail("Hash Cond", x.equalities(n.keys))
	out.detail("Join Filter", x.all(n.rest))
	out.Children[0].Of, out.Children[1].Of = "For a Few Rows", "Hash"
	x.subqueries(out, n.rest...)
	return out
}

// newLookup plans WHERE over from, which reads no enclosing query itself.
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

// outerKey reads a condition as an equality between the enclosing rows and the own one.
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

// isPoint says whether p finds by entry_id or by key what belongs to an enclosing row: nothing is quicker.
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
	// manyLooked is how many rows may be looked at for single rows before all are hashed.
	manyLooked = 1000
	// lookCost is what it costs to open a plan, in rows.
	lookCost = 10
)

// lookup is the state of a lookupNode in a run.
type lookup struct {
	looked  int  // at so many rows for single ones
	buildAt int  // the table is built when looked reaches this
	large   bool // the rows exceed work_mem
	table   lookupTable
	watch   *streamWatch // tells when the table is stale, beside a tail
}

// state returns the state of the node in a run. Beside a tail, it first drops a table that has become stale.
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

// maybeFind returns the rows of a table, which may be nil, for an enclosing row. ok is false if its key fails, which is
// an error only if there is a row to compare with.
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
	if cap(key) <= minArena { // the plan outlives the run
		n.key = key
	}
	return it, true
}

// build reads all rows into a table. If they exceed work_mem, they go to a file, but only once single look-ups have cost
// as much as reading them all. After any other error, which may be about a row that belongs to no enclosing one, the rows
// are looked for one by one as before.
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
	unpacked bool // row is the present one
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

// lookedRows are the rows that belong to one enclosing row; it counts what is looked at for them.
type lookedRows struct {
	Rows
	lookup *lookup
	run    *run
	began  int // ticks
}

func (it *lookedRows) Close() error {
	it.lookup.looked += lookCost + it.run.Ticks - it.began
	return it.Rows.Close()
}

// keyOver appends the keys of one side to buf; ok is false if one is null, which equals nothing.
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
