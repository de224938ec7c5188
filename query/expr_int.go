package query

import "github.com/walle-log/walle/query/datum"

// intOp is an operator on two integers, or on two dates or timestamps of one type, that call2 computes inline. Such
// operators are common in filters, and calling their function would take longer than the operation. Cases that raise
// an error still go to the function.
type intOp uint8

const (
	noIntOp intOp = iota
	intEqual
	intUnequal
	intLess
	intLessEqual
	intGreater
	intGreaterEqual
	intRemainder
	intQuotient
	intSum // intSum and intDifference need a bigint operand
	intDifference
	int4Sum // this and the next two have an int4 result
	int4Difference
	int4Product
)

var intOps = map[string]intOp{
	"=": intEqual, "<>": intUnequal, "<": intLess, "<=": intLessEqual, ">": intGreater, ">=": intGreaterEqual,
	"%": intRemainder, "/": intQuotient, "+": intSum, "-": intDifference,
}

var int4Ops = map[string]intOp{"+": int4Sum, "-": int4Difference, "*": int4Product}

// intOpOf returns the intOp that implements an operator for operands of the given types.
func intOpOf(name string, left, right OID) intOp {
	op := intOps[name]
	narrow := func(t OID) bool { return t == datum.Int2OID || t == datum.Int4OID }
	switch {
	case int4Ops[name] != noIntOp && narrow(left) && narrow(right) && (left == datum.Int4OID || right == datum.Int4OID):
		return int4Ops[name]
	case op >= intSum && left != datum.Int8OID && right != datum.Int8OID:
		// The function must check that the result fits into a smaller type.
		return noIntOp
	case datum.IsInteger(left) && datum.IsInteger(right), op < intRemainder && left == right && datum.IsMoment(left):
		return op
	}
	return noIntOp
}

// numericComparison returns the intOp for a comparison of two numerics, or noIntOp. The caller applies it to the
// result of their three-way comparison and 0.
func numericComparison(name string, left, right OID) intOp {
	if op := intOps[name]; op < intRemainder && left == datum.NumericOID && right == left {
		return op
	}
	return noIntOp
}

func (op intOp) apply(a, b int64) (v Value, ok bool) {
	switch op {
	case intEqual:
		return datum.Bool(a == b), true
	case intUnequal:
		return datum.Bool(a != b), true
	case intLess:
		return datum.Bool(a < b), true
	case intLessEqual:
		return datum.Bool(a <= b), true
	case intGreater:
		return datum.Bool(a > b), true
	case intGreaterEqual:
		return datum.Bool(a >= b), true
	case intRemainder:
		if b > 0 {
			return datum.Int(a % b), true
		}
	case intQuotient:
		if b > 0 {
			return datum.Int(a / b), true
		}
	case int4Sum:
		return maybeInt4(a + b)
	case int4Difference:
		return maybeInt4(a - b)
	case int4Product:
		return maybeInt4(a * b)
	case intSum:
		if sum := a + b; (sum > a) == (b > 0) {
			return datum.Int(sum), true
		}
	case intDifference:
		if difference := a - b; (difference < a) == (b > 0) {
			return datum.Int(difference), true
		}
	}
	return Value{}, false
}

func maybeInt4(n int64) (v Value, ok bool) { return datum.Int(n), n == int64(int32(n)) }
