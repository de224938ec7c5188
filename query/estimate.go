package query

import "github.com/walle-log/walle/query/datum"

// Estimate is the expected cost and size of a node's result, in PostgreSQL's units. This planner does not use
// estimates for its choices. They are for a PostgreSQL server that queries WALLE through postgres_fdw.
type Estimate struct {
	Startup, Total float64 // the cost until the first row, and until the last
	Rows           float64
	Width          int // the average size of a row, in bytes
}

// PostgreSQL's default costs, and its assumptions when it has no statistics.
const (
	rowCost      = 0.01 // the cost of examining a row: cpu_tuple_cost
	operatorCost = 0.0025
	equalShare   = 0.005 // the share of rows that satisfy an equality
	otherShare   = 1.0 / 3
	callRows     = 1000 // the rows of a set-returning function
	groupRows    = 200
	valueWidth   = 32 // the size of a value of variable length
)

// EstimateValues returns the estimate for a constant list of rows.
func EstimateValues(rows int) Estimate {
	return Estimate{Total: float64(rows) * rowCost, Rows: float64(rows)}
}

// estimateInputs estimates a node that returns the rows of its inputs, one input after the other. It caches its
// results, since many paths may lead to the plan of a WITH query.
func (x *explainer) estimateInputs(n planNode) Estimate {
	e, known := x.estimates[n]
	if known {
		return e
	}
	for i, c := range n.children() {
		in := c.estimate(x)
		if i == 0 {
			e.Startup, e.Width = in.Startup, in.Width
		}
		e.Rows, e.Total = e.Rows+in.Rows, e.Total+in.Total
	}
	if e.Rows == 0 {
		e = Estimate{Total: rowCost, Rows: 1, Width: e.Width}
	}
	if x.estimates == nil {
		x.estimates = map[planNode]Estimate{}
	}
	x.estimates[n] = e
	return e
}

// filtered returns the estimate for the rows that satisfy cond.
func (e Estimate) filtered(cond expr) Estimate {
	conds := conjuncts(cond)
	e.Total += e.Rows * operatorCost * float64(len(conds))
	for _, c := range conds {
		share := otherShare
		if op, ok := c.(*call2); ok && op.op != nil && op.name == "=" {
			share = equalShare
		}
		e.Rows *= share
	}
	return e
}

func widthOfTypes(types []OID) int {
	width := 0
	for _, t := range types {
		if n := datum.TypeSize(t); n > 0 {
			width += int(n)
		} else {
			width += valueWidth
		}
	}
	return width
}
