package query

import "github.com/walle-log/walle/query/datum"

// Estimate is what a node is expected to cost and to return, in PostgreSQL's terms. This planner does not
// choose by it. But PostgreSQL does if it leaves a part of a query to this server, through postgres_fdw.
type Estimate struct {
	Startup, Total float64 // cost: up to the first row, and to the last
	Rows           float64
	Width          int // of a row, in bytes
}

// What PostgreSQL assumes where it knows nothing.
const (
	rowCost      = 0.01 // of a row that is looked at: cpu_tuple_cost
	operatorCost = 0.0025
	equalShare   = 0.005 // of rows that satisfy an equality
	otherShare   = 1.0 / 3
	callRows     = 1000 // of a function that returns a set
	groupRows    = 200
	valueWidth   = 32 // of a text or the like
)

// EstimateValues is of a list of rows.
func EstimateValues(rows int) Estimate {
	return Estimate{Total: float64(rows) * rowCost, Rows: float64(rows)}
}

// estimateInputs is of a node that returns what its inputs do, one after the other. It remembers its results,
// since many paths may lead to the plan of a WITH query.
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

// filtered is the estimate with a condition on the rows.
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
