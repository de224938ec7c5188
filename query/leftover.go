package query

import "github.com/walle-log/walle/query/builtins"

// A plan outlives its executions, and its price does not include their values. But some of its expressions hold values
// while they are evaluated, or from row to row: a parameter of many megabytes, or a text that points into a page of
// entries. Such an expression either clears them before it returns, or is a leftover of the run.

// leftover is a part of a plan that refers to a run, or to its values, until the run is closed.
type leftover interface{ forget() }

// forgetLeftovers leaves nothing in the plan that refers to r.
func (r *run) forgetLeftovers() {
	for _, part := range r.leftovers {
		part.forget()
	}
	r.leftovers = nil
}

func (r *run) addLeftover(part leftover) {
	if r.leftovers == nil {
		r.leftovers = r.fewLeftovers[:0]
	}
	r.leftovers = append(r.leftovers, part)
}

// in returns the call's description for an evaluation in r.
func (c *callExpr) in(r *run) *builtins.Call {
	if c.info.Statement != &r.Statement {
		c.info.Statement = &r.Statement
		r.addLeftover(c)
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
