package query

import (
	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
)

// isPortable reports whether a parallel worker can evaluate e: ownCopy must be able to copy e, and the copy must need
// neither the session nor other rows. Any kind of expression that is not listed here stays on the session's goroutine.
func isPortable(e expr, r *run) bool {
	stays := func(e expr) bool {
		switch e := e.(type) {
		case *constant, *paramRef:
			v, err := e.eval(&frame{run: r})
			return err != nil || large(v) || hasNames(e.typ())
		case *column, *call1, *call2, *callN, *castMember, *attempt, *junction, *negation, *nullTest, *boolTest, *distinctTest,
			*caseExpr, *coalesce, *extreme, *nullIf, *relabel, *textCast, *modifier, *arrayExpr, *subscript, *quantified:
			return hasNames(e.typ())
		}
		return true
	}
	needsSession := func(c *callExpr) bool { return c.volatile || c.usesSession && !c.isNow() }
	return !contains(e, stays) && !containsCall(e, needsSession)
}

// isNow reports whether the call returns the transaction's time. ownCopy replaces such a call with a constant.
func (c *callExpr) isNow() bool { return c.name == "now" || c.name == "transaction_timestamp" }

// ownCopy returns a copy of a portable expression for use in one run. The copy shares no scratch space with e, and
// computes the parts that do not depend on the row only once.
func ownCopy(e expr, r *run) expr { return copyExpr(e, r, false) }

// copyExpr implements ownCopy. inFixed says that an expression around e is already wrapped in remembered, so e needs no
// cache of its own.
func copyExpr(e expr, r *run, inFixed bool) expr {
	switch {
	case isConstantOrParam(e):
		v, _ := e.eval(&frame{run: r}) // isPortable has evaluated it
		return newConstant(v.Clone(), e.typ())
	case !inFixed && isFixed(e):
		return &remembered{expr: copyExpr(e, r, true)}
	}
	inputs := mapped(e.inputs(), func(in expr) expr { return copyExpr(in, r, inFixed) })
	out := e.with(inputs)
	if c := callOf(out); c != nil {
		if c.isNow() {
			return newConstant(datum.Time(r.Now), out.typ())
		}
		c.info.Memo = builtins.Memo{}
	}
	if q, ok := out.(*quantified); ok {
		q.compare = new(*q.compare)
		q.compare.info.Memo = builtins.Memo{}
	}
	return out
}

// remembered caches the value of an expression. It evaluates the expression only when a row first needs it, so an
// error occurs at the same point as without the cache.
type remembered struct {
	expr
	value Value
	known bool
}

func (m *remembered) eval(f *frame) (Value, error) {
	if m.known {
		return m.value, nil
	}
	v, err := m.expr.eval(f)
	if err == nil && !large(v) {
		m.value, m.known = v, true
	}
	return v, err
}
