package builtins

import (
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

func interval2(f func(a, b datum.Interval) (datum.Interval, error)) Fn2 {
	return func(_ *Call, a, b Value) (Value, error) {
		iv, err := f(a.Interval(), b.Interval())
		return datum.IntervalValue(iv), err
	}
}

func subInterval(a, b datum.Interval) (datum.Interval, error) {
	neg, err := datum.NegInterval(b)
	if err != nil {
		return datum.Interval{}, err
	}
	return datum.AddInterval(a, neg)
}

func intervalTimes(f func(datum.Interval, float64) (datum.Interval, error)) Fn2 {
	return func(_ *Call, iv, n Value) (Value, error) {
		out, err := f(iv.Interval(), n.Float())
		return datum.IntervalValue(out), err
	}
}

func interval1(f func(datum.Interval) (datum.Interval, error)) Fn1 {
	return func(_ *Call, v Value) (Value, error) {
		iv, err := f(v.Interval())
		return datum.IntervalValue(iv), err
	}
}

// makeInterval is make_interval(years, months, weeks, days, hours, mins, secs), all with
// defaults of zero.
func makeInterval(_ *Call, given []Value) (Value, error) {
	var v [7]Value // an omitted argument counts as 0
	copy(v[:], given)
	months, days := v[0].Int()*12+v[1].Int(), v[2].Int()*7+v[3].Int()
	fraction := math.RoundToEven(v[6].Float() * 1e6)
	us := v[4].Int()*datum.MicrosPerHour + v[5].Int()*datum.MicrosPerMinute
	if math.Abs(float64(months)) > math.MaxInt32 || math.Abs(float64(days)) > math.MaxInt32 || !(math.Abs(float64(us)+fraction) < math.MaxInt64) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "interval out of range")
	}
	return datum.IntervalValue(datum.Interval{Months: int32(months), Days: int32(days), Micros: us + int64(fraction)}), nil
}

func intervalFunctions() map[string]any {
	return map[string]any{
		"interval_pl": interval2(datum.AddInterval), "interval_mi": interval2(subInterval),
		"interval_um":  interval1(datum.NegInterval),
		"interval_mul": intervalTimes(datum.MulInterval), "interval_div": intervalTimes(datum.DivInterval),
		"mul_d_interval":            swapped(intervalTimes(datum.MulInterval)),
		"interval_justify_hours":    interval1(datum.JustifyHours),
		"interval_justify_days":     interval1(datum.JustifyDays),
		"interval_justify_interval": interval1(datum.JustifyInterval),
		"interval_finite":           Fn1(func(*Call, Value) (Value, error) { return datum.Bool(true), nil }),
		"interval_scale": Fn2(func(_ *Call, v, typmod Value) (Value, error) {
			if typmod.Int() < 0 {
				return v, nil
			}
			return datum.FitInterval(v.Interval(), int32(typmod.Int()))
		}),
		"time_interval": Fn1(func(_ *Call, v Value) (Value, error) {
			return datum.IntervalValue(datum.Interval{Micros: v.Micros()}), nil
		}),
		"interval_time": Fn1(func(c *Call, v Value) (Value, error) { return timeOfDay(c, datum.Micros(v.Interval().Micros)) }),
		"make_interval": FnN(makeInterval),
	}
}
