package builtins

import (
	"maps"
	"math"
	"math/bits"
	"strconv"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// intWidth is a width of integers with the name that its errors use.
type intWidth struct {
	name     string
	min, max int64
}

var (
	width2 = intWidth{"smallint", math.MinInt16, math.MaxInt16}
	width4 = intWidth{"integer", math.MinInt32, math.MaxInt32}
	width8 = intWidth{"bigint", math.MinInt64, math.MaxInt64}
)

func (w intWidth) overflow() error {
	return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "%s out of range", w.name)
}

func (w intWidth) value(n int64, ok bool) (Value, error) {
	if !ok || n < w.min || n > w.max {
		return Value{}, w.overflow()
	}
	return datum.Int(n), nil
}

func (w intWidth) add(_ *Call, a, b Value) (Value, error) {
	x, y := a.Int(), b.Int()
	sum := x + y
	return w.value(sum, (sum > x) == (y > 0))
}

func (w intWidth) sub(_ *Call, a, b Value) (Value, error) {
	x, y := a.Int(), b.Int()
	diff := x - y
	return w.value(diff, (diff < x) == (y > 0))
}

func (w intWidth) mul(_ *Call, a, b Value) (Value, error) {
	return w.value(mulInt(a.Int(), b.Int()))
}

func mulInt(x, y int64) (int64, bool) {
	high, low := bits.Mul64(uint64(max(x, -x)), uint64(max(y, -y))) // correct even for the smallest int64
	if high != 0 {
		return 0, false
	}
	if (x < 0) != (y < 0) {
		return int64(-low), low <= 1<<63
	}
	return int64(low), low <= math.MaxInt64
}

func divisionByZero() error { return pgerror.Newf(pgerrcode.DivisionByZero, "division by zero") }

func (w intWidth) div(_ *Call, a, b Value) (Value, error) {
	if b.Int() == 0 {
		return Value{}, divisionByZero()
	}
	if b.Int() == -1 {
		return w.value(-a.Int(), a.Int() != math.MinInt64)
	}
	return datum.Int(a.Int() / b.Int()), nil
}

func (w intWidth) mod(_ *Call, a, b Value) (Value, error) {
	if b.Int() == 0 {
		return Value{}, divisionByZero()
	}
	return datum.Int(a.Int() % b.Int()), nil
}

func (w intWidth) neg(_ *Call, a Value) (Value, error) {
	return w.value(-a.Int(), a.Int() != math.MinInt64)
}

func (w intWidth) abs(c *Call, a Value) (Value, error) {
	if a.Int() < 0 {
		return w.neg(c, a)
	}
	return a, nil
}

// fit converts from a wider type.
func (w intWidth) fit(_ *Call, a Value) (Value, error) { return w.value(a.Int(), true) }

// shl shifts left. As in C, bits beyond the integer's width are dropped.
func (w intWidth) shl(_ *Call, a, b Value) (Value, error) {
	switch w.name {
	case "smallint":
		return datum.Int(int64(int16(a.Int() << (uint64(b.Int()) & 31)))), nil
	case "integer":
		return datum.Int(int64(int32(a.Int()) << (uint64(b.Int()) & 31))), nil
	}
	return datum.Int(a.Int() << (uint64(b.Int()) & 63)), nil
}

func (w intWidth) shr(_ *Call, a, b Value) (Value, error) {
	mask := uint64(31)
	if w.name == "bigint" {
		mask = 63
	}
	return datum.Int(a.Int() >> (uint64(b.Int()) & mask)), nil
}

func (w intWidth) gcd(_ *Call, a, b Value) (Value, error) {
	x, y := a.Int(), b.Int()
	for y != 0 {
		x, y = y, x%y
	}
	if x == w.min {
		return Value{}, w.overflow()
	}
	return datum.Int(max(x, -x)), nil
}

func (w intWidth) lcm(c *Call, a, b Value) (Value, error) {
	if a.Int() == 0 || b.Int() == 0 {
		return datum.Int(0), nil
	}
	g, err := w.gcd(c, a, b)
	if err != nil {
		return Value{}, err
	}
	n, ok := mulInt(a.Int()/g.Int(), b.Int())
	return w.value(max(n, -n), ok && n != math.MinInt64)
}

// intFunctions registers the arithmetic for every pair of integer widths. The result of an operation has the greater
// of the two widths.
func intFunctions() map[string]any {
	m := map[string]any{}
	for _, k := range []struct {
		prefix string
		w      intWidth
	}{{"int2", width2}, {"int4", width4}, {"int8", width8}, {"int24", width4}, {"int42", width4},
		{"int28", width8}, {"int82", width8}, {"int48", width8}, {"int84", width8}} {
		m[k.prefix+"pl"], m[k.prefix+"mi"] = Fn2(k.w.add), Fn2(k.w.sub)
		m[k.prefix+"mul"], m[k.prefix+"div"] = Fn2(k.w.mul), Fn2(k.w.div)
	}
	for prefix, w := range map[string]intWidth{"int2": width2, "int4": width4, "int8": width8} {
		m[prefix+"mod"], m[prefix+"um"], m[prefix+"abs"], m[prefix+"up"] = Fn2(w.mod), Fn1(w.neg), Fn1(w.abs), Fn1(same)
		m[prefix+"shl"], m[prefix+"shr"] = Fn2(w.shl), Fn2(w.shr)
		m[prefix+"gcd"], m[prefix+"lcm"] = Fn2(w.gcd), Fn2(w.lcm)
		m[prefix+"and"] = Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Int(a.Int() & b.Int()), nil })
		m[prefix+"or"] = Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Int(a.Int() | b.Int()), nil })
		m[prefix+"xor"] = Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Int(a.Int() ^ b.Int()), nil })
		m[prefix+"not"] = int1(func(a Value) int64 { return ^a.Int() })
		m[prefix+"larger"] = Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Int(max(a.Int(), b.Int())), nil })
		m[prefix+"smaller"] = Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Int(min(a.Int(), b.Int())), nil })
	}
	maps.Copy(m, map[string]any{
		"int48": Fn1(same), "int28": Fn1(same), "i2toi4": Fn1(same), "i4toi2": Fn1(width2.fit),
		"int84": Fn1(width4.fit), "int82": Fn1(width2.fit),
		"i8tooid": Fn1(intToOID), "oidtoi8": Fn1(same),
		"btint4cmp": Fn2(compareInts), "btint8cmp": Fn2(compareInts),
		"to_hex32": Fn1(toHex[uint32]), "to_hex64": Fn1(toHex[uint64]),
	})
	return m
}

func toHex[T uint32 | uint64](_ *Call, a Value) (Value, error) {
	return datum.String(strconv.FormatUint(uint64(T(a.Int())), 16)), nil
}

func compareInts(_ *Call, a, b Value) (Value, error) {
	return datum.Int(int64(datum.Compare(datum.Int8OID, a, b))), nil
}

func intToOID(_ *Call, a Value) (Value, error) {
	if a.Int() < 0 || a.Int() > math.MaxUint32 {
		return Value{}, pgerror.Newf(pgerrcode.NumericValueOutOfRange, "OID out of range")
	}
	return a, nil
}
