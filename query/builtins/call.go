package builtins

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// Aliases for the types of package datum that are used throughout this package.
type (
	Value = datum.Value
	OID   = datum.OID
)

// Call is the context of a function call: everything that the function knows besides its arguments.
type Call struct {
	*Statement
	Types  []OID // of the arguments
	Result OID
	Memo   Memo           // a cache that lasts until the next call from the same expression
	Budget *memory.Budget // for an aggregate: counts the memory of all groups
}

// The Go signatures of SQL functions, by their number of arguments. A strict function never receives null.
type (
	Fn0 = func(*Call) (Value, error)
	Fn1 = func(*Call, Value) (Value, error)
	Fn2 = func(*Call, Value, Value) (Value, error)
	Fn3 = func(*Call, Value, Value, Value) (Value, error)
	FnN = func(*Call, []Value) (Value, error)
)

// The following functions turn plain Go functions into SQL functions.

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
