package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// lookupNode has the rows of a FROM clause that belong to a row of an enclosing query, by equalities
// between the two. A few are looked for one by one. Where it is asked for more, it reads all rows
// that may belong to any, and hashes them.
type lookupNode struct {
	each planNode  // reads what belongs to one row
	all  planNode  // reads what may belong to any
	keys []joinKey // left is over the enclosing rows, right over a row of all
	rest []expr    // what a row of all has to satisfy beside the keys
}

func (n *lookupNode) children() []planNode { return []planNode{n.each, n.all} }

func (n *lookupNode) estimate(x *explainer) Estimate { return n.each.estimate(x) }

// explain describes both ways to the rows.
func (n *lookupNode) explain(x *explainer) *ExplainNode {
	out := &ExplainNode{Type: "Hash Lookup"}
	out.detail("Hash Cond", x.equalities(n.keys))
	out.detail("Join Filter", x.all(n.rest))
	x.input(out, &n.each)
	x.input(out, &n.all)
	out.Children[0].Of, out.Children[1].Of = "For a Few Rows", "Hash"
	x.subqueries(out, n.rest...)
	return out
}

// newLookup plans WHERE over from, which reads no enclosing query itself.
func newLookup(from planNode, conds []expr) planNode {
	n := &lookupNode{each: push(from, conds)}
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
	if n.keys == nil || follows(from) || isPoint(n.each) {
		return n.each
	}
	n.all = push(from, own)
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

// isPoint says whether p finds by entry_id or by key what belongs to an enclosing row: nothing is quicker. A hint
// does not count, since it may have reached only one branch of a UNION.
func isPoint(p planNode) bool {
	if s, ok := p.(*scanNode); ok {
		if key := s.keyCondition(); key != nil && contains(key, isOuterColumn) && !s.isInferred(key) {
			return true
		}
		return slices.ContainsFunc(s.bounds, func(b bound) bool {
			return !b.onTime && (b.op == "=" || b.op == "any") && readsOuter(b.value) && !s.isInferred(b.cond)
		})
	}
	return slices.ContainsFunc(p.children(), isPoint)
}

const (
	// manyLooked is how many rows may be looked at for single rows before all are hashed.
	manyLooked = 1000
	// lookCost is what it costs to open a plan, in rows.
	lookCost = 10
)

// lookup is the state of a lookupNode in a run.
type lookup struct {
	looked int                  // at so many rows for single ones
	rows   map[string][][]Value // by key, once they are hashed
	single bool                 // they cannot be
}

// state returns the lookup of a run. It first hashes the rows, if at least hashAfter have been looked at.
func (n *lookupNode) state(r *run, outer *frame, hashAfter int) (*lookup, error) {
	v, err := r.share(n, func() (any, error) { return &lookup{}, nil })
	if err != nil {
		return nil, err
	}
	l := v.(*lookup)
	if l.rows == nil && !l.single && l.looked >= hashAfter {
		err = n.hash(l, r, outer)
	}
	return l, err
}

func (n *lookupNode) open(r *run, outer *frame) (Rows, error) {
	l, err := n.state(r, outer, manyLooked)
	if err != nil {
		return nil, err
	}
	f := frame{outer: outer, run: r}
	if l.rows != nil {
		if key, ok, err := keyOver(n.keys, false, &f, nil); err == nil {
			it := relation.RowsOf()
			if ok {
				it = relation.RowsOf(l.rows[string(key)]...)
			}
			if n.rest == nil {
				return it, nil
			}
			return &filterRows{Rows: it, cond: conjunction(n.rest), f: f}, nil
		}
		// It is an error only if there is a row to compare with.
	}
	in, err := n.each.open(r, outer)
	if err != nil {
		return nil, err
	}
	return &lookedRows{Rows: in, lookup: l, run: r, began: r.Ticks}, nil
}

// hash reads all rows. If that fails, because of a row that belongs to none or for want of memory,
// the rows are looked for one by one as before.
func (n *lookupNode) hash(l *lookup, r *run, outer *frame) error {
	rows, err := n.read(r, outer)
	if err != nil {
		l.single = true
		return r.Ctx.Err()
	}
	l.rows = rows
	return nil
}

func (n *lookupNode) read(r *run, outer *frame) (rows map[string][][]Value, err error) {
	in, err := n.all.open(r, outer)
	if err != nil {
		return nil, err
	}
	defer func() {
		if cerr := in.Close(); err == nil {
			err = cerr
		}
	}()
	rows = map[string][][]Value{}
	b, f, key, ok := r.NewBudget("subquery").At(n), frame{outer: outer, run: r}, []byte(nil), false
	for in.Next(r.Ctx) {
		f.row = in.Row()
		if key, ok, err = keyOver(n.keys, true, &f, key[:0]); err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		if err := b.AddRow(f.row); err != nil {
			return nil, err
		}
		if err := b.AddBytes(int64(len(key)) + 64); err != nil {
			return nil, err
		}
		rows[string(key)] = append(rows[string(key)], datum.CloneRow(f.row))
	}
	return rows, in.Err()
}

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
