package builtins

import (
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func outOfInput() error {
	return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "input is out of range")
}

// finite makes a function that is not defined at infinity.
func finite(f func(float64) float64) Fn1 { return within(f, -math.MaxFloat64, math.MaxFloat64) }

// Constants for the trigonometric functions in degrees. As in PostgreSQL, the results are scaled so that they are
// exact at multiples of 30 degrees.

var (
	// perDegree is a variable, because Go multiplies constants with more precision than values at run time, and both
	// must be rounded alike.
	perDegree = math.Pi / 180

	sine30  = math.Sin(30 * perDegree)
	versine = 1 - math.Cos(60*perDegree)
	arcsine = math.Asin(0.5)
	arccos  = math.Acos(0.5)
	arctan1 = math.Atan(1)
	tan45   = sineQ1(45) / cosineQ1(45)
	cotan45 = cosineQ1(45) / sineQ1(45)
)

func sineSmall(x float64) float64   { return math.Sin(x*perDegree) / sine30 / 2 }
func cosineSmall(x float64) float64 { return 1 - (1-math.Cos(x*perDegree))/versine/2 }

// sineQ1 and cosineQ1 are for 0 to 90 degrees.
func sineQ1(x float64) float64 {
	if x <= 30 {
		return sineSmall(x)
	}
	return cosineSmall(90 - x)
}

func cosineQ1(x float64) float64 {
	if x <= 60 {
		return cosineSmall(x)
	}
	return sineSmall(90 - x)
}

// quadrant maps an angle to the range from 0 to 90 degrees. It also returns the signs of the original angle's sine and
// cosine.
func quadrant(x float64) (angle, sine, cosine float64) {
	x, sine, cosine = math.Mod(x, 360), 1, 1
	if x < 0 {
		x, sine = -x, -sine
	}
	if x > 180 {
		x, sine = 360-x, -sine
	}
	if x > 90 {
		x, cosine = 180-x, -1
	}
	return x, sine, cosine
}

func sineDegrees(x float64) float64 {
	x, sign, _ := quadrant(x)
	return sign * sineQ1(x)
}

func cosineDegrees(x float64) float64 {
	x, _, sign := quadrant(x)
	return sign * cosineQ1(x)
}

func tangentDegrees(x float64) float64 {
	x, sine, cosine := quadrant(x)
	return sine * cosine * (sineQ1(x) / cosineQ1(x) / tan45)
}

// tangent is like math.Tan, but more precise for very small angles, for which math.Tan just returns the angle.
func tangent(x float64) float64 {
	if math.Abs(x) <= 1e-7 {
		return x + x*x*x/3
	}
	return math.Tan(x)
}

func cotangentDegrees(x float64) float64 {
	x, sine, cosine := quadrant(x)
	return sine * cosine * (cosineQ1(x) / sineQ1(x) / cotan45)
}

func arcsineQ1(x float64) float64 {
	if x <= 0.5 {
		return math.Asin(x) / arcsine * 30
	}
	return 90 - math.Acos(x)/arccos*60
}

func arccosineQ1(x float64) float64 {
	if x <= 0.5 {
		return 90 - math.Asin(x)/arcsine*30
	}
	return math.Acos(x) / arccos * 60
}

func arcsineDegrees(x float64) float64 {
	if x < 0 {
		return -arcsineQ1(-x)
	}
	return arcsineQ1(x)
}

func arccosineDegrees(x float64) float64 {
	if x < 0 {
		return 90 + arcsineQ1(-x)
	}
	return arccosineQ1(x)
}

// float2 makes a function of two floats that is defined everywhere.
func float2(f func(x, y float64) float64) Fn2 {
	return func(_ *Call, a, b Value) (Value, error) { return datum.Float(f(a.Float(), b.Float())), nil }
}

// plain wraps a function whose overflow returns infinity instead of an error.
func plain(f func(float64) float64) Fn1 {
	return func(_ *Call, a Value) (Value, error) { return datum.Float(f(a.Float())), nil }
}

func trigFunctions() map[string]any {
	return map[string]any{
		"dsin": finite(math.Sin), "dcos": finite(math.Cos), "dtan": finite(tangent),
		"dcot":  finite(func(x float64) float64 { return 1 / tangent(x) }),
		"dsind": finite(sineDegrees), "dcosd": finite(cosineDegrees), "dtand": finite(tangentDegrees), "dcotd": finite(cotangentDegrees),
		"dasin": within(math.Asin, -1, 1), "dacos": within(math.Acos, -1, 1), "datan": plain(math.Atan),
		"dasind": within(arcsineDegrees, -1, 1), "dacosd": within(arccosineDegrees, -1, 1),
		"datand":  plain(func(x float64) float64 { return math.Atan(x) / arctan1 * 45 }),
		"datan2":  float2(math.Atan2),
		"datan2d": float2(func(y, x float64) float64 { return math.Atan2(y, x) / arctan1 * 45 }),
		"dsinh":   plain(math.Sinh), "dcosh": plain(math.Cosh), "dtanh": plain(math.Tanh), "dasinh": plain(math.Asinh),
		"dacosh": within(math.Acosh, 1, math.Inf(1)), "datanh": within(math.Atanh, -1, 1),
		"degrees": float1(func(x float64) float64 { return x / perDegree }),
		"radians": Fn1(func(c *Call, x Value) (Value, error) { return floatMul(false)(c, x, datum.Float(perDegree)) }),
	}
}
