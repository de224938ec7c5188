package datum

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// Fit applies a type modifier to v, such as the length of a varchar or the scale of a numeric. An explicit cast may
// truncate a text. Otherwise, only trailing spaces may be removed.
func Fit(v Value, t OID, typmod int32, explicit bool) (Value, error) {
	switch {
	case v.IsNull():
		return v, nil
	case v.kind == KindArray:
		return fitElements(v.Array(), typmod, explicit)
	}
	switch t {
	case VarcharOID, BPCharOID:
		return FitString(t, v, int(typmod)-4, explicit)
	case NumericOID:
		d, err := FitNumeric(v.Numeric(), typmod)
		if err != nil {
			return Value{}, err
		}
		return Numeric(d), nil
	case TimestampOID, TimestamptzOID, TimeOID:
		return Micros(RoundMicros(v.Micros(), int(typmod))), nil
	case IntervalOID:
		return FitInterval(v.Interval(), typmod)
	}
	return v, nil
}

// Fit is like the package-level function Fit, but first reserves memory for the padding.
func (c *Codec) Fit(v Value, t OID, typmod int32, explicit bool) (Value, error) {
	return c.Build(PaddedSize(v, t, typmod), func() (Value, error) { return Fit(v, t, typmod, explicit) })
}

// PaddedSize is about how many bytes Fit allocates for a char(n), or an array of them. It is 0 for other types.
func PaddedSize(v Value, t OID, typmod int32) int64 {
	switch {
	case v.kind == KindString && t == BPCharOID:
		return int64(typmod)
	case v.kind == KindArray && v.Array().Elem == BPCharOID:
		return int64(typmod) * int64(len(v.Array().Elems))
	}
	return 0
}

func fitElements(a *Array, typmod int32, explicit bool) (_ Value, err error) {
	out := &Array{Elem: a.Elem, Dims: a.Dims, Elems: make([]Value, len(a.Elems))}
	size := 0
	for i, e := range a.Elems {
		if out.Elems[i], err = Fit(e, a.Elem, typmod, explicit); err != nil {
			return Null, err
		}
		size += len(out.Elems[i].Str()) // char(n) grows
		if err := CheckLength(size); err != nil {
			return Null, err
		}
	}
	return ArrayValue(out), nil
}

// ParseModified is like Parse, but also applies a type modifier, as COPY does when it reads a column. A typmod of -1
// means no modifier.
func (c *Codec) ParseModified(t OID, typmod int32, format int16, data []byte) (v Value, err error) {
	if format == TextFormat && (t == IntervalOID || t == IntervalArrayOID) {
		if v, err = c.Parse(TextOID, format, data); err != nil {
			return Null, err
		}
		return c.ParseModifiedText(t, typmod, v.Str())
	}
	if v, err = c.Parse(t, format, data); err != nil || typmod < 0 {
		return v, err
	}
	return c.Fit(v, t, typmod, false)
}

// ParseModifiedText is like ParseText, but also applies a type modifier. A typmod of -1 means no modifier.
func (c *Codec) ParseModifiedText(t OID, typmod int32, s string) (Value, error) {
	v, err := c.parseWithFields(t, typmod, s)
	if err != nil || typmod < 0 {
		return v, err
	}
	return c.Fit(v, t, typmod, false)
}

// parseWithFields is ParseText, except that the modifier of an interval says what a bare number means.
func (c *Codec) parseWithFields(t OID, typmod int32, s string) (Value, error) {
	switch t {
	case IntervalOID:
		iv, err := c.ParseInterval(s, IntervalFieldsOf(typmod))
		return wrap(IntervalValue, iv, err)
	case IntervalArrayOID:
		return c.parseArray(IntervalOID, typmod, s)
	}
	return c.ParseText(t, s)
}

// FitString truncates or pads a text to n characters. Unless the cast is explicit, only spaces may be cut off.
func FitString(t OID, v Value, n int, explicit bool) (Value, error) {
	s := v.Str()
	have := utf8.RuneCountInString(s)
	if have > n {
		cut := ByteOffset(s, n)
		if !explicit && strings.Trim(s[cut:], " ") != "" {
			return Value{}, pgerror.Newf(pgerrcode.StringDataRightTruncationDataException, "value too long for type %s", FormatType(t, int32(n)+4))
		}
		return String(s[:cut]), nil
	}
	if t == BPCharOID && have < n {
		var b TextBuilder // without a Codec, since Codec.Fit has reserved the memory
		b.Grow(len(s) + n - have)
		b.Add(s)
		b.Repeat(" ", n-have)
		return b.Value()
	}
	return String(s), nil
}

// ByteOffset returns where the n-th character (from 0) of s starts.
func ByteOffset(s string, n int) int {
	for i := range s {
		if n == 0 {
			return i
		}
		n--
	}
	return len(s)
}

// RoundMicros rounds to a number of decimal places of a second, half away from zero.
func RoundMicros(us int64, places int) int64 {
	if places >= 6 || us == Infinity || us == NegInfinity {
		return us
	}
	unit := int64(math.Pow10(6 - places))
	if us < 0 {
		return -((-us + unit/2) / unit * unit)
	}
	return (us + unit/2) / unit * unit
}

// Bits of the interval mask, as in PostgreSQL's datetime.h.
const (
	maskMonth  = 1 << 1
	maskYear   = 1 << 2
	maskDay    = 1 << 3
	maskHour   = 1 << 10
	maskMinute = 1 << 11
	maskSecond = 1 << 12
)

// IntervalFieldsOf returns what an interval's type modifier says about the meaning of a literal.
func IntervalFieldsOf(typmod int32) IntervalFields {
	mask := int(typmod>>16) & intervalFullRange
	return IntervalFields{Unit: intervalUnitOf(typmod), Minutes: mask == maskMinute|maskSecond}
}

// IntervalFieldNames returns the fields of a modifier as SQL spells them, such as "day to second". It returns "" if
// the modifier has all fields.
func IntervalFieldNames(typmod int32) string {
	mask := int(typmod>>16) & intervalFullRange
	if mask == intervalFullRange {
		return ""
	}
	last := intervalUnitOf(typmod)
	for _, first := range []struct {
		bit  int
		name string
	}{{maskYear, "year"}, {maskDay, "day"}, {maskHour, "hour"}, {maskMinute, "minute"}} {
		if mask&first.bit != 0 && first.name != last {
			return first.name + " to " + last
		}
	}
	return last
}

// intervalUnitOf returns the unit of a bare number in a literal with this modifier.
func intervalUnitOf(typmod int32) string {
	mask := int(typmod>>16) & intervalFullRange
	switch {
	case mask == intervalFullRange || mask&maskSecond != 0:
		return "second"
	case mask&maskMinute != 0:
		return "minute"
	case mask&maskHour != 0:
		return "hour"
	case mask&maskDay != 0:
		return "day"
	case mask&maskMonth != 0:
		return "month"
	case mask&maskYear != 0:
		return "year"
	}
	return "second"
}

// FitInterval drops the fields below the last one of the mask and rounds the seconds.
func FitInterval(iv Interval, typmod int32) (Value, error) {
	mask := int(typmod>>16) & intervalFullRange
	switch {
	case mask == intervalFullRange || mask&maskSecond != 0:
	case mask&maskMinute != 0:
		iv.Micros = iv.Micros / MicrosPerMinute * MicrosPerMinute
	case mask&maskHour != 0:
		iv.Micros = iv.Micros / MicrosPerHour * MicrosPerHour
	case mask&maskDay != 0:
		iv.Micros = 0
	case mask&maskMonth != 0:
		iv.Micros, iv.Days = 0, 0
	case mask&maskYear != 0:
		iv = Interval{Months: iv.Months / 12 * 12}
	}
	if precision := int(typmod & 0xffff); precision <= 6 {
		if half := int64(math.Pow10(6-precision)) / 2; iv.Micros > math.MaxInt64-half || iv.Micros < math.MinInt64+half {
			return Null, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "interval out of range")
		}
		iv.Micros = RoundMicros(iv.Micros, precision)
	}
	return IntervalValue(iv), nil
}

// The modifier of an interval has a mask of fields in its high half, and a precision in its low half.
const (
	intervalFullRange     = 0x7fff
	intervalFullPrecision = 0xffff
)

// IntervalTypmod packs the parser's modifiers of the type interval into a type modifier. mods[0] is the mask of fields,
// and the optional mods[1] is the precision.
func IntervalTypmod(mods []int) int32 {
	precision := intervalFullPrecision
	if len(mods) > 1 {
		precision = mods[1]
	}
	if mods[0] == intervalFullRange && precision == intervalFullPrecision {
		return -1
	}
	return int32(mods[0]&intervalFullRange<<16 | precision)
}
