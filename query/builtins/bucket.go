package builtins

import (
	"math"
	"slices"
	"sort"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func badBucket(format string, args ...any) error {
	return pgerror.Newf(pgerrcode.InvalidArgumentForWidthBucketFunction, format, args...)
}

func floatBucket(_ *Call, v []Value) (Value, error) {
	x, low, high, n := v[0].Float(), v[1].Float(), v[2].Float(), v[3].Int()
	switch {
	case n <= 0:
		return Value{}, badBucket("count must be greater than zero")
	case math.IsNaN(x) || math.IsNaN(low) || math.IsNaN(high):
		return Value{}, badBucket("operand, lower bound, and upper bound cannot be NaN")
	case math.IsInf(low, 0) || math.IsInf(high, 0):
		return Value{}, badBucket("lower and upper bounds must be finite")
	case low == high:
		return Value{}, badBucket("lower bound cannot equal upper bound")
	case low > high:
		x, low, high = -x, -low, -high
	}
	switch {
	case x < low:
		return datum.Int(0), nil
	case x >= high:
		return width4.value(n+1, true)
	}
	// If the difference of the bounds overflows, compute with half of each value.
	if math.IsInf(high-low, 0) {
		x, low, high = x/2, low/2, high/2
	}
	return datum.Int(min(int64(float64(n)*((x-low)/(high-low))), n-1) + 1), nil
}

func numericBucket(_ *Call, v []Value) (Value, error) {
	x, low, high, n := v[0].Numeric(), v[1].Numeric(), v[2].Numeric(), v[3].Int()
	switch order := datum.CompareNumeric(low, high); {
	case n <= 0:
		return Value{}, badBucket("count must be greater than zero")
	case x.Form == apd.NaN || low.Form == apd.NaN || high.Form == apd.NaN:
		return Value{}, badBucket("operand, lower bound, and upper bound cannot be NaN")
	case low.Form != apd.Finite || high.Form != apd.Finite:
		return Value{}, badBucket("lower and upper bounds must be finite")
	case order == 0:
		return Value{}, badBucket("lower bound cannot equal upper bound")
	case order > 0:
		x, low, high = datum.NegNumeric(x), datum.NegNumeric(low), datum.NegNumeric(high)
	}
	switch {
	case datum.CompareNumeric(x, low) < 0:
		return datum.Int(0), nil
	case datum.CompareNumeric(x, high) >= 0:
		return width4.value(n+1, true)
	}
	part := datum.MulNumeric(datum.SubNumeric(x, low), datum.NumericFromInt(n))
	q, err := datum.DivTruncNumeric(part, datum.SubNumeric(high, low))
	if err != nil {
		return Value{}, err
	}
	i, _ := datum.IntFromNumeric(q)
	return datum.Int(i + 1), nil
}

// arrayBucket is width_bucket over sorted thresholds.
func arrayBucket(_ *Call, v []Value) (Value, error) {
	a := v[1].Array()
	if len(a.Dims) > 1 {
		return Value{}, pgerror.Newf(pgerrcode.ArraySubscriptError, "thresholds must be one-dimensional array")
	}
	if slices.ContainsFunc(a.Elems, Value.IsNull) {
		return Value{}, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "thresholds array must not contain NULLs")
	}
	bucket := sort.Search(len(a.Elems), func(i int) bool { return datum.Compare(a.Elem, v[0], a.Elems[i]) < 0 })
	return datum.Int(int64(bucket)), nil
}

func bucketFunctions() map[string]any {
	return map[string]any{
		"width_bucket_float8": FnN(floatBucket), "width_bucket_numeric": FnN(numericBucket), "width_bucket_array": FnN(arrayBucket),
	}
}
