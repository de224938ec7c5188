package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// attempt is a copy of a condition that is evaluated earlier than the statement says, and so sees more rows. If it
// raises an error for a row, the error is ignored and the row passes. The original condition reports the error if the
// row gets that far.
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

// mayFail reports whether e could raise an error for some row. It is conservative, and returns false only for the most
// common safe expressions.
func mayFail(e expr) bool {
	if _, ok := e.(*attempt); ok {
		return false
	}
	return !isTotal(e) || slices.ContainsFunc(e.inputs(), mayFail)
}

// mayRejectRow reports whether e may raise an error for some rows but not for others, as a cast can. Unlike mayFail,
// it ignores arithmetic overflow, and errors that every row would raise.
func mayRejectRow(e expr) bool {
	c, isCall := e.(*call2)
	overflows := isCall && (isNumber(c.typ()) || datum.IsMoment(c.typ())) && slices.Contains([]string{"+", "-", "*"}, c.name)
	if overflows || isTotal(e) {
		return slices.ContainsFunc(e.inputs(), mayRejectRow)
	}
	return !isFixed(e)
}

// isTotal reports whether e itself cannot fail, provided that its operands do not.
func isTotal(e expr) bool {
	switch e := e.(type) {
	case *column, *outerColumn, *computed, *constant, *paramRef, *junction, *negation, *nullTest, *boolTest, *relabel,
		*coalesce, *caseExpr, *existsHint, *implication:
		return true
	case *quantified:
		return e.compare.comparesScalars()
	case *call1:
		widens := withoutWidening(e) != expr(e) || withoutUnionCast(e) != expr(e)
		return (widens && datum.IsInteger(e.arg.typ())) || slices.Contains([]string{"lower", "upper", "length"}, e.name)
	case *call2:
		fixed, isConstant := e.right.(*constant)
		matches := isConstant && strings.Contains(e.name, "~~") && !strings.Contains(fixed.value.Str(), `\`)
		divides := isConstant && (e.ints == intRemainder || e.ints == intQuotient) && fixed.value.Int() > 0
		return matches || divides || e.comparesScalars() || documentOf(e) != nil
	}
	return false
}

func (c *call2) comparesScalars() bool {
	_, orders := operators[c.name]
	t := c.left.typ()
	return c.op != nil && (orders || c.name == "<>") && datum.Comparable(t) && t != datum.RecordOID && datum.ElemType(t) == 0
}
