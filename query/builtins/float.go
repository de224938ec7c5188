package builtins

import (
	"maps"
	"math"
	"math/big"
	"math/rand/v2"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func floatOverflow() error {
	return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "value out of range: overflow")
}
func floatUnderflow() error {
	return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "value out of range: underflow")
}

// floatOp makes an operator on two floats. The parameter single says that the result is a float4.
func floatOp(op func(a, b float64) float64, single bool) Fn2 {
	return func(_ *Call, a, b Value) (Value, error) {
		x, y := a.Float(), b.Float()
		r := op(x, y)
		if single {
			r = float64(float32(r))
		}
		if math.IsInf(r, 0) && !math.IsInf(x, 0) && !math.IsInf(y, 0) {
			return Value{}, floatOverflow()
		}
		return datum.Float(r), nil
	}
}

func floatMul(single bool) Fn2 {
	mul := floatOp(func(a, b float64) float64 { return a * b }, single)
	return func(c *Call, a, b Value) (Value, error) {
		v, err := mul(c, a, b)
		if err == nil && v.Float() == 0 && a.Float() != 0 && b.Float() != 0 {
			return Value{}, floatUnderflow()
		}
		return v, err
	}
}

func floatDiv(single bool) Fn2 {
	div := floatOp(func(a, b float64) float64 { return a / b }, single)
	return func(c *Call, a, b Value) (Value, error) {
		if b.Float() == 0 && !math.IsNaN(a.Float()) {
			return Value{}, divisionByZero()
		}
		v, err := div(c, a, b)
		if err == nil && v.Float() == 0 && a.Float() != 0 && !math.IsInf(b.Float(), 0) {
			return Value{}, floatUnderflow()
		}
		return v, err
	}
}

// float1 wraps a function of one float whose only possible error is an overflow.
func float1(f func(float64) float64) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		r := f(a.Float())
		if math.IsInf(r, 0) && !math.IsInf(a.Float(), 0) {
			return Value{}, floatOverflow()
		}
		return datum.Float(r), nil
	}
}

// The function within wraps a function that is defined only between low and high.
func within(f func(float64) float64, low, high float64) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		if a.Float() < low || a.Float() > high {
			return Value{}, outOfInput()
		}
		return datum.Float(f(a.Float())), nil
	}
}

func floatLog(f func(float64) float64) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		switch {
		case a.Float() == 0:
			return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForLogarithm, "cannot take logarithm of zero")
		case a.Float() < 0:
			return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForLogarithm, "cannot take logarithm of a negative number")
		}
		return datum.Float(f(a.Float())), nil
	}
}

// power is like math.Pow, but is correct to the last digit for integer exponents, and correct for denormals.
func power(x, y float64) float64 {
	if 0 < x && x < 1e-300 && y != math.Trunc(y) {
		return math.Pow(x*0x1p600, y) * math.Exp2(-600*y)
	}
	if y != math.Trunc(y) || math.Abs(y) > 1024 || x == 0 || math.IsInf(x, 0) || math.IsNaN(x) {
		return math.Pow(x, y)
	}
	const precision = 256
	product, square := big.NewFloat(1).SetPrec(precision), new(big.Float).SetPrec(precision).SetFloat64(x)
	for n := uint(math.Abs(y)); n > 0; n >>= 1 {
		if n&1 == 1 {
			product.Mul(product, square)
		}
		square.Mul(square, square)
	}
	if y < 0 {
		product.Quo(big.NewFloat(1).SetPrec(precision), product)
	}
	r, _ := product.Float64()
	return r
}

// log and log10 are like the functions of package math, but are correct for denormals. log10 is also exact for powers
// of ten.
func log(x float64) float64 {
	if x < 1e-300 {
		return math.Log(x*0x1p600) - 600*math.Ln2
	}
	return math.Log(x)
}

func log10(x float64) float64 {
	if x < 1e-300 {
		return math.Log10(x*0x1p600) - 600*math.Log10(2)
	}
	n := math.Round(math.Log10(x))
	if math.Pow10(int(n)) == x {
		return n
	}
	return math.Log10(x)
}

func floatSqrt(_ *Call, a Value) (Value, error) {
	if a.Float() < 0 {
		return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForPowerFunction, "cannot take square root of a negative number")
	}
	return datum.Float(math.Sqrt(a.Float())), nil
}

func floatExp(_ *Call, a Value) (Value, error) {
	if math.IsInf(a.Float(), 0) {
		return datum.Float(math.Exp(a.Float())), nil
	}
	return inFloatRange(math.Exp(a.Float()))
}

// inFloatRange returns an error if a result that is mathematically finite and nonzero has overflowed or underflowed.
func inFloatRange(r float64) (Value, error) {
	switch {
	case math.IsInf(r, 0):
		return Value{}, floatOverflow()
	case r == 0:
		return Value{}, floatUnderflow()
	}
	return datum.Float(r), nil
}

func floatPower(_ *Call, a, b Value) (Value, error) {
	x, y := a.Float(), b.Float()
	switch {
	case x == 0 && y < 0:
		return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForPowerFunction, "zero raised to a negative power is undefined")
	case x < 0 && !math.IsNaN(y) && !math.IsInf(y, 0) && y != math.Floor(y):
		return Value{}, pgerror.Newf(pgerrcode.InvalidArgumentForPowerFunction, "a negative number raised to a non-integer power yields a complex result")
	case x == 0 || math.IsInf(x, 0) || math.IsInf(y, 0):
		return datum.Float(power(x, y)), nil
	}
	return inFloatRange(power(x, y))
}

// floatToInt rounds half to even and checks the range.
func floatToInt(w intWidth) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		r := math.RoundToEven(a.Float())
		if !(r >= float64(w.min) && r < -float64(w.min)) {
			return Value{}, w.overflow()
		}
		return datum.Int(int64(r)), nil
	}
}

func intToFloat(single bool) Fn1 {
	return func(_ *Call, a Value) (Value, error) {
		if single {
			return datum.Float(float64(float32(a.Int()))), nil
		}
		return datum.Float(float64(a.Int())), nil
	}
}

func doubleToSingle(_ *Call, a Value) (Value, error) {
	if a.Float() == 0 || math.IsInf(a.Float(), 0) {
		return a, nil
	}
	return inFloatRange(float64(float32(a.Float())))
}

func floatFunctions() map[string]any {
	add := func(a, b float64) float64 { return a + b }
	sub := func(a, b float64) float64 { return a - b }
	m := map[string]any{}
	for _, p := range []struct {
		prefix string
		single bool
	}{{"float4", true}, {"float8", false}, {"float48", false}, {"float84", false}} {
		m[p.prefix+"pl"], m[p.prefix+"mi"] = floatOp(add, p.single), floatOp(sub, p.single)
		m[p.prefix+"mul"], m[p.prefix+"div"] = floatMul(p.single), floatDiv(p.single)
	}
	for _, prefix := range []string{"float4", "float8"} {
		m[prefix+"um"] = float1(func(x float64) float64 { return -x })
		m[prefix+"abs"], m[prefix+"up"] = float1(math.Abs), Fn1(same)
	}
	pi := Fn0(func(*Call) (Value, error) { return datum.Float(math.Pi), nil })
	maps.Copy(m, map[string]any{
		"ftod": Fn1(same), "dtof": Fn1(doubleToSingle),
		"dtoi2": floatToInt(width2), "dtoi4": floatToInt(width4), "dtoi8": floatToInt(width8),
		"ftoi2": floatToInt(width2), "ftoi4": floatToInt(width4), "ftoi8": floatToInt(width8),
		"i2tod": intToFloat(false), "i4tod": intToFloat(false), "i8tod": intToFloat(false),
		"i2tof": intToFloat(true), "i4tof": intToFloat(true), "i8tof": intToFloat(true),
		"dround": float1(math.RoundToEven), "dceil": float1(math.Ceil), "dfloor": float1(math.Floor), "dtrunc": float1(math.Trunc),
		"dsign": float1(func(x float64) float64 {
			switch {
			case x > 0:
				return 1
			case x < 0:
				return -1
			}
			return 0
		}),
		"dsqrt": Fn1(floatSqrt), "dcbrt": float1(math.Cbrt), "dpow": Fn2(floatPower), "dexp": Fn1(floatExp),
		"dlog1": floatLog(log), "dlog10": floatLog(log10),
		"dpi":     pi,
		"drandom": Fn0(func(*Call) (Value, error) { return datum.Float(rand.Float64()), nil }),
	})
	return m
}
