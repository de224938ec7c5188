package builtins

import (
	"strconv"

	"github.com/walle-log/walle/query/datum"
)

func boolFunctions() map[string]any {
	return map[string]any{
		"booland_statefunc": Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Bool() && b.Bool()), nil }),
		"boolor_statefunc":  Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Bool(a.Bool() || b.Bool()), nil }),
		"int4_bool":         Fn1(func(_ *Call, a Value) (Value, error) { return datum.Bool(a.Int() != 0), nil }),
		"bool_int4":         int1(Value.Int), // a bool is held as 0 or 1
		"booltext":          Fn1(func(_ *Call, a Value) (Value, error) { return datum.String(strconv.FormatBool(a.Bool())), nil }),
	}
}
