package query

import (
	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// binary makes the call of a binary operator over analyzed operands.
func (a *analyzer) binary(name string, left, right expr, at int32) (expr, error) {
	if areConstructors(left, right) {
		return a.rowOperator(name, left.(*rowExpr), right.(*rowExpr), at)
	}
	return a.binaryOfValues(name, left, right, at)
}

// binaryOfValues is like binary, but treats ROW(…) as a single value, in which nulls are equal and sort last. SQL
// compares a row in this way when it is a field of another row, or the operand of CASE.
func (a *analyzer) binaryOfValues(name string, left, right expr, at int32) (expr, error) {
	if areUnlikeRows(left, right) {
		return a.rowOperator(name, left.(*rowExpr), right.(*rowExpr), at)
	}
	op, err := overload.FindOperator(name, left.typ(), right.typ(), at)
	if err != nil {
		return nil, hintOperator(err, name, left.typ())
	}
	e, err := a.applyOperator(op, left, right, at)
	if err != nil {
		return nil, err
	}
	return foldNull(e), nil
}

func (a *analyzer) applyOperator(op *overload.Operator, left, right expr, at int32) (expr, error) {
	var err error
	if left, err = a.operand(left, op.LeftType, at); err != nil {
		return nil, err
	}
	if right, err = a.operand(right, op.RightType, at); err != nil {
		return nil, err
	}
	fn, ok := builtins.Load().ByOperator(op.Operator, left.typ(), right.typ())
	if !ok {
		return nil, pgerror.Unsupported("operator %s", overload.OperatorText(op.Name, op.LeftType, op.RightType)).At(at)
	}
	e, err := newCall(op.Name, fn, op.Strict, false, []expr{left, right}, op.ResultType)
	if c, ok := e.(*call2); ok {
		c.op, c.ints = op, intOpOf(op.Name, left.typ(), right.typ())
		c.numerics = numericComparison(op.Name, left.typ(), right.typ())
	}
	noteProc(e, pgdata.Load().ProcByOID(op.Proc))
	return overCast(e), err
}

// operand converts an operand or an argument to the type that the operator or function takes.
func (a *analyzer) operand(e expr, t OID, at int32) (expr, error) {
	if datum.IsPolymorphic(t) || t == datum.AnyOID {
		return a.anyType(e)
	}
	return a.coerce(e, t, -1, overload.ImplicitCast, at)
}

// prefix makes the call of a prefix operator. A minus before a number is folded.
func (a *analyzer) prefix(name string, arg expr, at int32) (expr, error) {
	op, err := overload.FindOperator(name, 0, arg.typ(), at)
	if err != nil {
		return nil, err
	}
	if arg, err = a.operand(arg, op.RightType, at); err != nil {
		return nil, err
	}
	fn, ok := builtins.Load().BySource(op.Src)
	if !ok {
		return nil, pgerror.Unsupported("operator %s", overload.OperatorText(op.Name, 0, op.RightType)).At(at)
	}
	e, err := newCall(op.Name, fn, op.Strict, false, []expr{arg}, op.ResultType)
	if err != nil {
		return nil, err
	}
	noteProc(e, pgdata.Load().ProcByOID(op.Proc))
	if _, isLiteral := arg.(*constant); isLiteral && name == "-" {
		return a.fold(e, true)
	}
	return e, nil
}
