package query

import "github.com/walle-log/walle/query/datum"

// quantified is "left op ANY (array)" or "left op ALL (array)". The field compare is the operator, with slot as a
// placeholder for its right operand. eval applies the operator to one element after the other. For = ANY and <> ALL, it
// may instead look up the left operand in an index of the elements.
type quantified struct {
	boolean
	left    expr
	array   expr
	compare *call2
	slot    *slot
	all     bool

	fixed bool // the array is the same for all rows of a run

	// The state that is cached from one row to the next.
	run   *run  // the run that the cached state belongs to
	list  Value // the array, if it is fixed and has been evaluated
	known bool
	last  *datum.Array      // the array of the previous comparison
	index *datum.ValueIndex // an index of the elements of that array
}

func newQuantified(left, array expr, compare *call2, slot *slot, all bool) *quantified {
	return &quantified{left: left, array: array, compare: compare, slot: slot, all: all, fixed: isFixedInRun(array)}
}

func (q *quantified) eval(f *frame) (Value, error) {
	left, err := q.left.eval(f)
	if err != nil {
		return Value{}, err
	}
	list, err := q.elements(f)
	if err != nil || list.IsNull() {
		return Value{}, err
	}
	if q.repeats(list.Array()) && q.isMembership() {
		return q.find(left), nil
	}
	return q.search(f, left, list.Array())
}

// elements evaluates the array. A fixed array is evaluated only once in a run.
func (q *quantified) elements(f *frame) (Value, error) {
	if q.run != f.run {
		q.run, q.known = f.run, false
		addLeftover(f.run, q)
	}
	if q.known {
		return q.list, nil
	}
	v, err := q.array.eval(f)
	if err == nil && q.fixed {
		q.list, q.known = v, true
	}
	return v, err
}

// repeats reports whether the previous row had the same array. Only then does an index of the elements pay off.
func (q *quantified) repeats(a *datum.Array) bool {
	if q.last == a {
		return true
	}
	q.last, q.index = a, nil
	return false
}

// isMembership reports whether the comparison is = ANY or <> ALL over hashable values. If so, it builds the index.
func (q *quantified) isMembership() bool {
	if q.index != nil {
		return true
	}
	name := "="
	if q.all {
		name = "<>"
	}
	if q.compare.name != name || !datum.HashCompatible(q.left.typ(), q.slot.t) {
		return false
	}
	q.index = datum.NewValueIndex(q.slot.t, q.last.Elems)
	return true
}

func (q *quantified) find(left Value) Value {
	switch _, found := q.index.Find(left); {
	case found:
		return datum.Bool(!q.all)
	case q.index.Null || left.IsNull() && len(q.last.Elems) > 0:
		return Value{}
	}
	return datum.Bool(q.all)
}

// search compares left with one element after the other.
func (q *quantified) search(f *frame, left Value, a *datum.Array) (Value, error) {
	info, unknown := q.compare.in(f.run), false
	for _, e := range a.Elems {
		if q.compare.strict && (left.IsNull() || e.IsNull()) {
			unknown = true
			continue
		}
		v, err := q.compare.fn(info, left, e)
		switch {
		case err != nil:
			return Value{}, err
		case v.IsNull():
			unknown = true
		case v.Bool() != q.all:
			return v, nil
		}
	}
	if unknown {
		return Value{}, nil
	}
	return datum.Bool(q.all), nil
}

func (q *quantified) String() string {
	word := " ANY "
	if q.all {
		word = " ALL "
	}
	return "(" + q.left.String() + " " + q.compare.name + word + "(" + q.array.String() + "))"
}

func (q *quantified) inputs() []expr { return []expr{q.left, q.array} }
func (q *quantified) with(in []expr) expr {
	return newQuantified(in[0], in[1], q.compare, q.slot, q.all)
}
