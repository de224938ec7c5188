package builtins

import (
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/tochar"
)

// shown implements to_char for a timestamp or an interval. The result is null for an infinite value or an empty
// template.
func shown(moment func(c *Call, v Value) tochar.Moment) Fn2 {
	return func(c *Call, v, pattern Value) (Value, error) {
		if pattern.Str() == "" || c.Types[0] != datum.IntervalOID && !isFinite(v) {
			return Value{}, nil
		}
		t, _ := memoized(&c.Memo, pattern.Str(), "", func(text, _ string) (*tochar.Time, error) {
			return tochar.NewTime(text), nil
		})
		s, err := t.Format(moment(c, v))
		return datum.String(s), err
	}
}

func zonedMoment(c *Call, v Value) tochar.Moment {
	loc := c.Codec.Style().Location
	m := tochar.MomentOf(c.clock.ToLocal(v.Micros(), loc))
	m.Offset, m.Zone = c.clock.Offset(v.Micros(), loc)
	return m
}

func shownInt(limit int64) Fn2 {
	return func(_ *Call, v, pattern Value) (Value, error) {
		s, err := tochar.FormatInt(v.Int(), pattern.Str(), limit)
		return datum.String(s), err
	}
}

func shownFloat(digits int) Fn2 {
	return func(_ *Call, v, pattern Value) (Value, error) {
		s, err := tochar.FormatFloat(v.Float(), pattern.Str(), digits)
		return datum.String(s), err
	}
}

func toNumber(_ *Call, v, pattern Value) (Value, error) {
	if pattern.Str() == "" {
		return Value{}, nil
	}
	return numericValue(tochar.ParseNumber(v.Str(), pattern.Str()))
}

func toTimestamp(c *Call, v, pattern Value) (Value, error) {
	r, err := tochar.ParseTime(v.Str(), pattern.Str())
	if err != nil {
		return Value{}, err
	}
	if r.Days > datum.Infinity/datum.MicrosPerDay || r.Days < datum.NegInfinity/datum.MicrosPerDay {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range")
	}
	local := r.Days*datum.MicrosPerDay + r.Micros
	us := local - int64(r.Offset)*datum.MicrosPerSecond
	if !r.Zoned {
		us = datum.FromLocal(local, c.Codec.Style().Location)
	}
	if r.Places > 0 {
		us = datum.RoundMicros(us, r.Places)
	}
	return finiteTimestamp(us)
}

func toDate(_ *Call, v, pattern Value) (Value, error) {
	r, err := tochar.ParseTime(v.Str(), pattern.Str())
	if err != nil {
		return Value{}, err
	}
	if !datum.ValidDate(r.Days) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date out of range: \"%s\"", v.Str())
	}
	return datum.Days(r.Days), nil
}

func tocharFunctions() map[string]any {
	return map[string]any{
		"timestamp_to_char":   shown(func(_ *Call, v Value) tochar.Moment { return tochar.MomentOf(v.Micros()) }),
		"timestamptz_to_char": shown(zonedMoment),
		"interval_to_char":    shown(func(_ *Call, v Value) tochar.Moment { return tochar.MomentOfInterval(v.Interval()) }),
		"int4_to_char":        shownInt(math.MaxInt32), "int8_to_char": shownInt(math.MaxInt64),
		"float4_to_char": shownFloat(6), "float8_to_char": shownFloat(15),
		"numeric_to_char": Fn2(func(_ *Call, v, pattern Value) (Value, error) {
			s, err := tochar.FormatNumeric(v.Numeric(), pattern.Str())
			return datum.String(s), err
		}),
		"numeric_to_number": Fn2(toNumber), "to_timestamp": Fn2(toTimestamp), "to_date": Fn2(toDate),
	}
}
