package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
)

// attempt is a copy of a condition that is evaluated earlier than the statement says, and so for more rows. A row for
// which it fails passes. The condition itself reports the error if the row gets that far.
type attempt struct{ expr }

// attempted returns cond in a form that does not fail.
func attempted(cond expr) expr {
	if mayFail(cond) {
		return &attempt{cond}
	}
	return cond
}

func (a *attempt) inputs() []expr      { return []expr{a.expr} }
func (a *attempt) with(in []expr) expr { return &attempt{in[0]} }

func (a *attempt) eval(f *frame) (Value, error) {
	v, err := a.expr.eval(f)
	if err != nil {
		return datum.Bool(true), f.run.Ctx.Err()
	}
	return v, nil
}

// mayFail reports whether e could have an error for some row. It knows only the commonest expressions that cannot.
func mayFail(e expr) bool {
	switch e := e.(type) {
	case *attempt, *existsHint:
		return false
	case *column, *outerColumn, *constant, *paramRef, *junction, *negation, *nullTest, *boolTest, *relabel, *coalesce:
	case *call2:
		if !e.comparesScalars() && documentOf(e) == nil {
			return true
		}
	default:
		return true
	}
	return slices.ContainsFunc(e.inputs(), mayFail)
}

func (c *call2) comparesScalars() bool {
	_, orders := operators[c.name]
	t := c.left.typ()
	return c.op != nil && (orders || c.name == "<>") && datum.HashCompatible(t, c.right.typ()) &&
		t != datum.RecordOID && datum.ElemType(t) == 0
}
