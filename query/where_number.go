package query

import (
	"cmp"
	"math"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// A comparison with a number of any type counts as a bound of entry_id, because some drivers send all numbers as
// numeric or float8. A bound raises an error if it asks for trimmed entries. If entry_id >= 3.0 were only a filter, the
// scan would skip those entries silently.

func isNumber(t OID) bool {
	return datum.IsInteger(t) || t == datum.NumericOID || t == datum.Float4OID || t == datum.Float8OID
}

// withoutWidening removes the cast by which an integer is compared with a numeric or a float.
func withoutWidening(e expr) expr {
	c, ok := e.(*call1)
	if ok && (c.typ() == datum.NumericOID || c.typ() == datum.Float8OID) && c.name == datum.TypeName(c.typ()) {
		return c.arg
	}
	return e
}

// entriesOf returns the span of the ids that satisfy "entry_id op number".
func entriesOf(op string, number Value) relation.Span {
	n, order := nearestInteger(number)
	switch {
	case order == 0:
		return spanOf(op, n)
	case op == "=":
		return relation.Span{From: 1, To: 0}
	case order > 0 && op[0] == '>':
		return spanOf(">", n)
	case order > 0:
		return spanOf("<=", n)
	case op[0] == '>':
		return spanOf(">=", n)
	}
	return spanOf("<", n)
}

// nearestInteger returns the int64 nearest to number, and the three-way comparison of number with it. NaN is greater
// than all other numbers.
func nearestInteger(number Value) (n int64, order int) {
	switch number.Kind() {
	case datum.KindNumeric:
		d := number.Numeric()
		if n, ok := datum.IntFromNumeric(d); ok {
			return n, datum.CompareNumeric(d, datum.NumericFromInt(n))
		}
		if datum.CompareNumeric(d, datum.NumericFromInt(0)) < 0 {
			return math.MinInt64, -1
		}
		return math.MaxInt64, 1
	case datum.KindFloat:
		f := number.Float()
		switch whole := math.Round(f); {
		case whole < math.MinInt64:
			return math.MinInt64, -1
		case whole < math.MaxInt64:
			return int64(whole), cmp.Compare(f, whole)
		}
		return math.MaxInt64, 1
	}
	return number.Int(), 0
}

func spanOf(op string, n int64) relation.Span {
	s := relation.FullSpan()
	switch op {
	case "=":
		return relation.Span{From: n, To: n}
	case ">=":
		s.From = n
	case "<=":
		s.To = n
	case ">":
		if n == math.MaxInt64 {
			return relation.Span{From: 1, To: 0}
		}
		s.From = n + 1
	case "<":
		if n == math.MinInt64 {
			return relation.Span{From: 1, To: 0}
		}
		s.To = n - 1
	}
	return s
}
