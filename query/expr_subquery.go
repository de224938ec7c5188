package query

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// subplan is a subquery within an expression. If it refers to the current row, its plan is opened for each row.
// Otherwise it is opened once in a run.
type subplan struct{ q *query }

func (s subplan) String() string { return fmt.Sprintf("(SubPlan %p)", cmp.Or(s.q.twin, s.q)) }
func (s subplan) inputs() []expr { return nil }

func (s subplan) subquery() *query { return s.q }

// hasSubquery reports whether e contains a subquery. The planner must not move such an expression from the level and
// place where it was analyzed.
func hasSubquery(e expr) bool {
	return contains(e, func(e expr) bool { return queryOf(e) != nil })
}

// queryOf returns the query of a subquery expression, or nil if e is another kind of expression.
func queryOf(e expr) *query {
	if s, ok := e.(interface{ subquery() *query }); ok {
		return s.subquery()
	}
	return nil
}

// The function reads is like the function contains, but also tests those columns of the current row that are read by
// subqueries within e.
func reads(e expr, match func(expr) bool) bool {
	return contains(e, func(e expr) bool {
		q := queryOf(e)
		return match(e) || (q != nil && slices.ContainsFunc(q.outerReads, match))
	})
}

// correlates reports whether e contains a correlated subquery.
func correlates(e expr) bool {
	return contains(e, func(e expr) bool {
		q := queryOf(e)
		return q != nil && q.correlated
	})
}

// each calls visit for the rows of the query until visit returns false.
func (s subplan) each(f *frame, visit func(row []Value) (bool, error)) error {
	return eachRow(s.q.plan, f.run, f, visit)
}

// single applies valueOf to the only row of the query. It returns null if the query has no row, and an error if it has
// several.
func (s subplan) single(f *frame, valueOf func(row []Value) Value) (Value, error) {
	return s.once(f, func() (out Value, err error) {
		found := false
		err = s.each(f, func(row []Value) (bool, error) {
			if found {
				return false, pgerror.Newf(pgerrcode.CardinalityViolation, "more than one row returned by a subquery used as an expression")
			}
			out, found = valueOf(row), true
			return true, nil
		})
		return out, err
	})
}

// once calls compute, unless the subquery's result is cached for the run or for an equal row.
func (s subplan) once(f *frame, compute func() (Value, error)) (Value, error) {
	switch {
	case !s.runsForRow(f):
		return share(f.run, s.q, compute)
	case s.q.remembers:
		return s.q.remembered(f, compute)
	}
	return compute()
}

// runsForRow reports whether the subquery has to run for the frame's row. If not, one result is shared within the run.
//
// Suppose that a volatile subquery refers to queries further out, but not to the row of its direct parent. As in
// PostgreSQL, it then has one result for all rows of the parent. That result is discarded when the parent is opened
// again, which creates a new frame.
func (s subplan) runsForRow(f *frame) bool {
	if !s.q.correlated || !s.q.volatile || len(s.q.outerReads) > 0 {
		return s.q.correlated
	}
	if key := drawnFor(s); f.run.shared[key] != f {
		delete(f.run.shared, s.q)
		f.run.keep(key, f)
	}
	return false
}

// drawnFor is the key in run.shared for the frame to which a subquery's shared result belongs.
type drawnFor struct{ q *query }

type existsQuery struct {
	boolean
	subplan
}

func (x *existsQuery) with([]expr) expr { return x }

func (x *existsQuery) eval(f *frame) (Value, error) {
	return x.once(f, func() (Value, error) {
		found, err := hasRow(x.q.plan, f.run, f)
		return datum.Bool(found), err
	})
}

// scalarQuery is a subquery that is used as a value. The value is null if the subquery has no row. Several rows are an
// error.
type scalarQuery struct {
	subplan
	t      OID
	typmod int32
}

func (x *scalarQuery) typ() OID         { return x.t }
func (x *scalarQuery) with([]expr) expr { return x }

func (x *scalarQuery) eval(f *frame) (Value, error) {
	return x.single(f, func(row []Value) Value { return row[0].Clone() })
}

// arrayQuery is ARRAY(SELECT …).
type arrayQuery struct {
	subplan
	elem OID
	t    OID
}

func (x *arrayQuery) typ() OID         { return x.t }
func (x *arrayQuery) with([]expr) expr { return x }

func (x *arrayQuery) eval(f *frame) (Value, error) {
	return x.once(f, func() (Value, error) {
		var elems []Value
		b := f.run.NewGrowingBudget("array").At(x)
		err := x.each(f, func(row []Value) (bool, error) {
			// Nested arrays can become huge within a few rows, and Tick checks for a cancellation only after many
			// rows. So check here.
			if large(row[0]) {
				if err := f.run.Interrupted(); err != nil {
					return false, err
				}
			}
			elems = append(elems, row[0].Clone())
			return true, b.AddRow(row[:1])
		})
		if err != nil {
			return Value{}, err
		}
		if len(elems) > 0 && x.q.columns[0].t == x.t {
			return datum.StackArrays(x.elem, elems)
		}
		return datum.ArrayValue(datum.NewArray(x.elem, elems)), nil
	})
}

// quantifiedQuery is x op ANY/ALL (SELECT …). The expression in the field compare reads the subquery's row from slots.
type quantifiedQuery struct {
	boolean
	subplan
	compare expr
	slots   []*slot
	all     bool
	// keys is set if compare consists only of hashable equalities. The right operand of each key reads the slots.
	keys []joinKey
}

// comparing returns a copy of x that uses another comparison.
func (x quantifiedQuery) comparing(compare expr) *quantifiedQuery {
	x.compare, x.keys = compare, nil
	if x.all || x.q.correlated {
		return &x
	}
	for _, e := range conjuncts(compare) {
		c, ok := e.(*call2)
		if !ok || !c.hashes() || contains(c.left, isSlot) || !contains(c.right, isSlot) {
			x.keys = nil
			break
		}
		x.keys = append(x.keys, joinKey{c.left, c.right})
	}
	return &x
}

func isSlot(e expr) bool { _, is := e.(*slot); return is }

func (x *quantifiedQuery) inputs() []expr      { return []expr{x.compare} }
func (x *quantifiedQuery) with(in []expr) expr { return x.comparing(in[0]) }

func (x *quantifiedQuery) String() string {
	return fmt.Sprintf("(%s ANY %s)", x.compare.String(), x.subplan.String())
}

func (x *quantifiedQuery) eval(f *frame) (Value, error) {
	if x.runsForRow(f) {
		return x.search(f, func(visit func([]Value) (bool, error)) error { return x.each(f, visit) })
	}
	if x.keys != nil {
		return x.probe(f)
	}
	rows, err := x.materialize(f)
	if err != nil {
		return Value{}, err
	}
	return x.searchRows(f, rows)
}

// rowQuery is (x, y) op (SELECT …). The result is null if the subquery has no row, and several rows are an error. The
// expression in the field compare reads the subquery's row from slots.
type rowQuery struct {
	boolean
	subplan
	compare expr
	slots   []*slot
}

func (x *rowQuery) inputs() []expr { return []expr{x.compare} }
func (x *rowQuery) with(in []expr) expr {
	out := *x
	out.compare = in[0]
	return &out
}

func (x *rowQuery) String() string { return "(" + x.compare.String() + " " + x.subplan.String() + ")" }

func (x *rowQuery) row(f *frame) (Value, error) {
	return x.single(f, func(row []Value) Value { return datum.RecordValue(&datum.Record{Fields: datum.CloneRow(row)}) })
}

func (x *rowQuery) eval(f *frame) (Value, error) {
	row, err := x.row(f)
	if err != nil || row.IsNull() {
		return Value{}, err
	}
	defer clearSlots(x.slots...)
	for i, s := range x.slots {
		s.value = row.Record().Fields[i]
	}
	return x.compare.eval(f)
}

// search compares the left operand with one row of the subquery after the other.
func (x *quantifiedQuery) search(f *frame, each func(func([]Value) (bool, error)) error) (Value, error) {
	defer clearSlots(x.slots...)
	result, unknown := datum.Bool(x.all), false
	err := each(func(row []Value) (bool, error) {
		for i, s := range x.slots {
			s.value = row[i]
		}
		v, err := x.compare.eval(f)
		switch {
		case err != nil:
			return false, err
		case v.IsNull():
			unknown = true
		case v.Bool() != x.all:
			result, unknown = v, false
			return false, nil
		}
		return true, nil
	})
	if err != nil || unknown {
		return Value{}, err
	}
	return result, nil
}

func (x *quantifiedQuery) searchRows(f *frame, rows [][]Value) (Value, error) {
	return x.search(f, func(visit func([]Value) (bool, error)) error {
		for _, row := range rows {
			if more, err := visit(row); err != nil || !more {
				return err
			}
		}
		return f.run.Tick()
	})
}

func (x *quantifiedQuery) materialize(f *frame) ([][]Value, error) {
	return share(f.run, x.q, func() ([][]Value, error) {
		var rows [][]Value
		b := f.run.NewGrowingBudget("subquery").At(x)
		err := x.each(f, func(row []Value) (bool, error) {
			rows = append(rows, datum.CloneRow(row))
			return true, b.AddRow(row)
		})
		return rows, err
	})
}
