package builtins

import (
	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func numeric1(f func(*apd.Decimal) *apd.Decimal) Fn1 {
	return func(_ *Call, a Value) (Value, error) { return datum.Numeric(f(a.Numeric())), nil }
}

func numeric2(f func(a, b *apd.Decimal) *apd.Decimal) Fn2 {
	return func(_ *Call, a, b Value) (Value, error) { return numericValue(f(a.Numeric(), b.Numeric()), nil) }
}

func numeric2e(f func(a, b *apd.Decimal) (*apd.Decimal, error)) Fn2 {
	return func(_ *Call, a, b Value) (Value, error) { return numericValue(f(a.Numeric(), b.Numeric())) }
}

func numeric1e(f func(a *apd.Decimal) (*apd.Decimal, error)) Fn1 {
	return func(_ *Call, a Value) (Value, error) { return numericValue(f(a.Numeric())) }
}

// numericValue checks PostgreSQL's limit on the size of a numeric.
func numericValue(d *apd.Decimal, err error) (Value, error) {
	if err != nil {
		return Value{}, err
	}
	small := d.Exponent <= 0 && d.Coeff.IsUint64()
	if !small && d.Form == apd.Finite && d.NumDigits()+int64(d.Exponent) > 131072 {
		return Value{}, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "value overflows numeric format")
	}
	return datum.Numeric(d), nil
}

// numericToInt rounds and checks the range.
func numericToInt(w intWidth) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		d := a.Numeric()
		if d.Form != apd.Finite {
			what := "infinity"
			if d.Form == apd.NaN {
				what = "NaN"
			}
			return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot convert %s to %s", what, w.name)
		}
		n, ok := datum.IntFromNumeric(d)
		return w.value(n, ok)
	}
}

func numericToFloat(single bool) Fn1 {
	return func(c *Call, a Value) (Value, error) {
		f, ok := datum.FloatFromNumeric(a.Numeric())
		if !ok {
			return Value{}, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "\"%s\" is out of range for type double precision", datum.FormatNumeric(a.Numeric()))
		}
		if single {
			return doubleToSingle(c, datum.Float(f))
		}
		return datum.Float(f), nil
	}
}

func intToNumeric(_ *Call, a Value) (Value, error) {
	return datum.Numeric(datum.NumericFromInt(a.Int())), nil
}

func floatToNumeric(digits int) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		return datum.Numeric(datum.NumericFromFloat(a.Float(), digits)), nil
	}
}

func numericSign(d *apd.Decimal) *apd.Decimal {
	if d.Form == apd.NaN {
		return d
	}
	return datum.NumericFromInt(int64(d.Sign()))
}

func numericAbs(d *apd.Decimal) *apd.Decimal {
	if d.Negative {
		return datum.NegNumeric(d)
	}
	return d
}

// numericFloor rounds towards -Infinity.
func numericFloor(d *apd.Decimal) *apd.Decimal {
	t := datum.TruncNumeric(d, 0)
	if d.Negative && datum.CompareNumeric(t, d) != 0 {
		return datum.SubNumeric(t, datum.NumericFromInt(1))
	}
	return t
}

func numericCeil(d *apd.Decimal) *apd.Decimal {
	return datum.NegNumeric(numericFloor(datum.NegNumeric(d)))
}

func clampScale(n int64) int { return int(min(max(n, -131072), 16383)) }

func numericRound(_ *Call, a, n Value) (Value, error) {
	return numericValue(datum.RoundNumeric(a.Numeric(), clampScale(n.Int())), nil)
}

func numericTrunc(_ *Call, a, n Value) (Value, error) {
	return datum.Numeric(datum.TruncNumeric(a.Numeric(), clampScale(n.Int()))), nil
}

// scaleOf makes scale and min_scale, which are null for NaN and the infinities.
func scaleOf(scale func(*apd.Decimal) int) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		if a.Numeric().Form != apd.Finite {
			return Value{}, nil
		}
		return datum.Int(int64(scale(a.Numeric()))), nil
	}
}

// multiply returns the product, and checks its size, because each multiplication can double the number of digits.
func multiply(a, b *apd.Decimal) (*apd.Decimal, error) {
	product := datum.MulNumeric(a, b)
	return product, datum.CheckNumeric(product)
}

func numericFunctions() map[string]any {
	return map[string]any{
		"numeric_add": numeric2(datum.AddNumeric), "numeric_sub": numeric2(datum.SubNumeric),
		"numeric_mul": numeric2e(multiply), "numeric_div": numeric2e(datum.DivNumeric),
		"numeric_mod": numeric2e(datum.ModNumeric), "numeric_div_trunc": numeric2e(datum.DivTruncNumeric),
		"numeric_uminus": numeric1(datum.NegNumeric), "numeric_uplus": Fn1(same), "numeric_abs": numeric1(numericAbs),
		"numeric_sign": numeric1(numericSign), "numeric_floor": numeric1(numericFloor), "numeric_ceil": numeric1(numericCeil),
		"numeric_round": Fn2(numericRound), "numeric_trunc": Fn2(numericTrunc), "numeric_scale": scaleOf(datum.Scale),
		"numeric_sqrt":   numeric1e(datum.SqrtNumeric),
		"round(numeric)": numeric1(func(d *apd.Decimal) *apd.Decimal { return datum.RoundNumeric(d, 0) }),
		"trunc(numeric)": numeric1(func(d *apd.Decimal) *apd.Decimal { return datum.TruncNumeric(d, 0) }),
		"numeric_int2":   numericToInt(width2), "numeric_int4": numericToInt(width4), "numeric_int8": numericToInt(width8),
		"numeric_float4": numericToFloat(true), "numeric_float8": numericToFloat(false),
		"int2_numeric": Fn1(intToNumeric), "int4_numeric": Fn1(intToNumeric), "int8_numeric": Fn1(intToNumeric),
		"float4_numeric": floatToNumeric(6), "float8_numeric": floatToNumeric(15),
		"numeric_larger":  Fn2(func(_ *Call, a, b Value) (Value, error) { return larger(a, b, 1), nil }),
		"numeric_smaller": Fn2(func(_ *Call, a, b Value) (Value, error) { return larger(a, b, -1), nil }),
	}
}

func larger(a, b Value, sign int) Value {
	if datum.CompareNumeric(a.Numeric(), b.Numeric())*sign >= 0 {
		return a
	}
	return b
}

func numericFactorial(c *Call, a Value) (Value, error) {
	n := a.Int()
	switch {
	case n < 0:
		return Value{}, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "factorial of a negative number is undefined")
	case n > 32177:
		return Value{}, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "value overflows numeric format")
	}
	d := datum.NumericFromInt(1)
	for i := int64(2); i <= n; i++ {
		if err := c.Tick(); err != nil {
			return Value{}, err
		}
		d.Coeff.Mul(&d.Coeff, apd.NewBigInt(i))
	}
	return datum.Numeric(d), nil
}

func log10Numeric(d *apd.Decimal) (*apd.Decimal, error) {
	return datum.LogNumeric(datum.NumericFromInt(10), d)
}

func trimScale(d *apd.Decimal) *apd.Decimal {
	if d.Form != apd.Finite {
		return d
	}
	return datum.RoundNumeric(d, datum.MinScale(d))
}

// realFunctions defines the exponentials, the logarithms and related functions of numeric.
func realFunctions() map[string]any {
	return map[string]any{
		"numeric_exp": numeric1e(datum.ExpNumeric), "numeric_ln": numeric1e(datum.LnNumeric),
		"numeric_log": numeric2e(datum.LogNumeric), "numeric_power": numeric2e(datum.PowerNumeric),
		"log(numeric)": numeric1e(log10Numeric), "log10(numeric)": numeric1e(log10Numeric),
		"numeric_gcd": numeric2(datum.GcdNumeric), "numeric_lcm": numeric2(datum.LcmNumeric),
		"numeric_fac": Fn1(numericFactorial), "numeric_min_scale": scaleOf(datum.MinScale), "numeric_trim_scale": numeric1(trimScale),
	}
}
