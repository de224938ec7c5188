package query

import (
	"slices"
	"weak"

	"github.com/walle-log/walle/query/builtins"
)

// A cached plan outlives its executions, and the session is charged only for the plan itself. So a plan must not keep
// the values of an execution alive. But some expressions hold values during an evaluation, or from row to row, and the
// values can be large: a parameter of many megabytes, or a text that points into a page of entries. Such an expression
// must either clear its values before it returns, or register as a leftover, which the run clears when it closes.

// leftover is a part of a plan that refers to a run, or to the run's values. Closing the run calls forget, which drops
// those references.
type leftover interface{ forget() }

// leftoverOf is a leftover that points to a T.
type leftoverOf[T any] interface {
	*T
	leftover
}

// forgetLeftovers removes all references to r from the plan.
func (r *run) forgetLeftovers() {
	for _, part := range r.leftovers {
		part.forget()
	}
	r.leftovers = nil
}

// manyLeftovers is how many leftovers a run refers to directly. The run refers to further leftovers by weak pointers.
// They may be copies of an expression that were made for a single row or scan, and a tail makes such copies without
// end.
const manyLeftovers = 256

func addLeftover[T any, P leftoverOf[T]](r *run, part P) {
	if r.leftovers == nil {
		r.leftovers = r.fewLeftovers[:0]
	}
	if len(r.leftovers) < manyLeftovers {
		r.leftovers = append(r.leftovers, part)
		return
	}
	if len(r.leftovers) == cap(r.leftovers) {
		live := slices.DeleteFunc(r.leftovers, isCollected)
		r.leftovers = slices.Grow(live, len(live))
	}
	r.leftovers = append(r.leftovers, weakLeftover[T, P]{weak.Make((*T)(part))})
}

// weakLeftover is a leftover that may be collected as garbage.
type weakLeftover[T any, P leftoverOf[T]] struct{ part weak.Pointer[T] }

func (w weakLeftover[T, P]) isCollected() bool { return w.part.Value() == nil }

func (w weakLeftover[T, P]) forget() {
	if part := w.part.Value(); part != nil {
		P(part).forget()
	}
}

func isCollected(part leftover) bool {
	w, isWeak := part.(interface{ isCollected() bool })
	return isWeak && w.isCollected()
}

// The method in returns the builtins.Call for evaluating c in the run r.
func (c *callExpr) in(r *run) *builtins.Call {
	if c.info.Statement != &r.Statement {
		c.info.Statement = &r.Statement
		addLeftover(r, c)
	}
	return &c.info
}

func (c *callExpr) forget() {
	c.info.Statement = nil
	clear(c.scratch)
}

func (q *quantified) forget() { q.run, q.list, q.last, q.index = nil, Value{}, nil, nil }

func clearSlots(slots ...*slot) {
	for _, s := range slots {
		s.value = Value{}
	}
}
