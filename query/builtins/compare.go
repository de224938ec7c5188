package builtins

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

// comparison implements =, <>, <, <=, > and >= for two types that have a common order.
func comparison(name string, left, right OID) (Fn2, bool) {
	if datum.IsNumber(left) && datum.IsNumber(right) {
		fn, ok := intComparisons[name]
		return fn, ok
	}
	cmp, ok := OrderOf(left, right)
	if !ok {
		return nil, false
	}
	switch name {
	case "=":
		return func(c *Call, a, b Value) (Value, error) { return datum.Bool(cmp(c, a, b) == 0), nil }, true
	case "<>":
		return func(c *Call, a, b Value) (Value, error) { return datum.Bool(cmp(c, a, b) != 0), nil }, true
	case "<":
		return func(c *Call, a, b Value) (Value, error) { return datum.Bool(cmp(c, a, b) < 0), nil }, true
	case "<=":
		return func(c *Call, a, b Value) (Value, error) { return datum.Bool(cmp(c, a, b) <= 0), nil }, true
	case ">":
		return func(c *Call, a, b Value) (Value, error) { return datum.Bool(cmp(c, a, b) > 0), nil }, true
	case ">=":
		return func(c *Call, a, b Value) (Value, error) { return datum.Bool(cmp(c, a, b) >= 0), nil }, true
	}
	return nil, false
}

// intComparisons are fast versions of the comparisons for integers, which are common in filters over streams.
var intComparisons = map[string]Fn2{
	"=":  func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Int() == b.Int()), nil },
	"<>": func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Int() != b.Int()), nil },
	"<":  func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Int() < b.Int()), nil },
	"<=": func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Int() <= b.Int()), nil },
	">":  func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Int() > b.Int()), nil },
	">=": func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Int() >= b.Int()), nil },
}

// comparisonOf finds the operator that a function such as int8eq implements.
func comparisonOf(p *pgdata.Proc) (any, bool) {
	if len(p.Args) != 2 || OID(p.Result) != datum.BoolOID {
		return nil, false
	}
	for i := range pgdata.Load().Operators {
		if op := &pgdata.Load().Operators[i]; op.Proc == p.OID {
			return comparison(op.Name, OID(op.Left), OID(op.Right))
		}
	}
	return nil, false
}

// Ordering compares two values that are not null.
type Ordering func(c *Call, a, b Value) int

func OrderOf(left, right OID) (Ordering, bool) {
	text := func(t OID) bool {
		return t == datum.TextOID || t == datum.VarcharOID || t == datum.NameOID || t == datum.UnknownOID
	}
	float := func(t OID) bool { return t == datum.Float4OID || t == datum.Float8OID }
	switch {
	case datum.IsNumber(left) && datum.IsNumber(right):
		return func(_ *Call, a, b Value) int { return datum.Compare(datum.Int8OID, a, b) }, true
	case text(left) && text(right):
		return func(_ *Call, a, b Value) int { return datum.Compare(datum.TextOID, a, b) }, true
	case float(left) && float(right):
		return func(_ *Call, a, b Value) int { return datum.CompareFloat(a.Float(), b.Float()) }, true
	case left == right && datum.Comparable(left):
		t := left
		return func(_ *Call, a, b Value) int { return datum.Compare(t, a, b) }, true
	}
	return timeOrder(left, right)
}

// timeOrder compares dates, timestamps and timestamptz with each other.
func timeOrder(left, right OID) (Ordering, bool) {
	if !datum.IsMoment(left) || !datum.IsMoment(right) {
		return nil, false
	}
	zoned := left == datum.TimestamptzOID || right == datum.TimestamptzOID
	return func(c *Call, a, b Value) int {
		return datum.Compare(datum.TimestampOID, moment(c, left, a, zoned), moment(c, right, b, zoned))
	}, true
}

// Zoned returns the timestamptz to which a date, timestamp or timestamptz is equal.
func (s *Statement) Zoned(t OID, v Value) Value { return moment(&Call{Statement: s}, t, v, true) }

// moment converts a date or timestamp to a timestamp, or to a timestamptz if zoned is true.
func moment(c *Call, t OID, v Value, zoned bool) Value {
	us := v.Micros()
	if t == datum.DateOID {
		us = datum.DateToTimestamp(us)
		if us == datum.Infinity && v.Int() != datum.DateInf {
			return datum.Micros(datum.Infinity - 1) // after all timestamps, and before infinity
		}
	}
	if zoned && t != datum.TimestamptzOID {
		us = c.clock.FromLocal(us, c.Codec.Style().Location)
	}
	return datum.Micros(us)
}
