package builtins

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// The words of package datum that stand everywhere here.
type (
	Value = datum.Value
	OID   = datum.OID
)

// Call is what a function learns about its call beside the arguments.
type Call struct {
	*Statement
	Types  []OID // of the arguments
	Result OID
	Memo   Memo           // for the next call at this place
	Budget *memory.Budget // of an aggregate: what all groups keep
}

// The shapes of functions. Arguments of a strict one are never null.
type (
	Fn0 = func(*Call) (Value, error)
	Fn1 = func(*Call, Value) (Value, error)
	Fn2 = func(*Call, Value, Value) (Value, error)
	Fn3 = func(*Call, Value, Value, Value) (Value, error)
	FnN = func(*Call, []Value) (Value, error)
)

// The following turn plain Go functions into functions of SQL.

func text1(f func(string) string) Fn1 {
	return func(_ *Call, a Value) (Value, error) { return datum.String(f(a.Str())), nil }
}

func int1(f func(Value) int64) Fn1 {
	return func(_ *Call, a Value) (Value, error) { return datum.Int(f(a)), nil }
}

func bool2(f func(a, b Value) bool) Fn2 {
	return func(_ *Call, a, b Value) (Value, error) { return datum.Bool(f(a, b)), nil }
}

func same(_ *Call, a Value) (Value, error) { return a, nil }
