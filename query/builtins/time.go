package builtins

import (
	"math"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// addZoned adds an interval to a timestamptz. Months and days are added in the session's local time, and the time part is
// added as elapsed time. The months and the days are separate steps, each converted back from local time, because the
// result of adding the months may fall into an hour that the clocks skip.
func addZoned(c *Call, us int64, iv datum.Interval) (int64, error) {
	if us == datum.Infinity || us == datum.NegInfinity {
		return us, nil
	}
	loc := c.Codec.Style().Location
	for _, step := range [...]datum.Interval{{Months: iv.Months}, {Days: iv.Days}} {
		if step == (datum.Interval{}) {
			continue
		}
		local, err := datum.AddToTimestamp(c.clock.ToLocal(us, loc), step)
		if err != nil {
			return 0, err
		}
		us = c.clock.FromLocal(local, loc)
	}
	return datum.AddToTimestamp(us, datum.Interval{Micros: iv.Micros})
}

func addLocal(_ *Call, us int64, iv datum.Interval) (int64, error) {
	return datum.AddToTimestamp(us, iv)
}

type adder = func(c *Call, us int64, iv datum.Interval) (int64, error)

// plusInterval implements timestamp + interval, or timestamp - interval if negate is true.
func plusInterval(add adder, negate bool) Fn2 {
	return func(c *Call, t, iv Value) (Value, error) {
		step := iv.Interval()
		if negate {
			var err error
			if step, err = datum.NegInterval(step); err != nil {
				return Value{}, err
			}
		}
		us, err := add(c, t.Micros(), step)
		return datum.Micros(us), err
	}
}

func swapped(f Fn2) Fn2 { return func(c *Call, a, b Value) (Value, error) { return f(c, b, a) } }

// dateUp converts a date to a timestamp. That can fail, because timestamps have a smaller range than dates.
func dateUp(v Value) (int64, error) {
	us := datum.DateToTimestamp(v.Int())
	if isFiniteDate(v) && !datum.ValidTimestamp(us) {
		return 0, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date out of range for timestamp")
	}
	return us, nil
}

func datePlusInterval(negate bool) Fn2 {
	plus := plusInterval(addLocal, negate)
	return func(c *Call, d, iv Value) (Value, error) {
		us, err := dateUp(d)
		if err != nil {
			return Value{}, err
		}
		return plus(c, datum.Micros(us), iv)
	}
}

// datePlusDays makes date + integer.
func datePlusDays(sign int64) Fn2 {
	return func(_ *Call, d, n Value) (Value, error) {
		if !isFiniteDate(d) {
			return d, nil
		}
		days := d.Int() + sign*n.Int()
		if !datum.ValidDate(days) {
			return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date out of range")
		}
		return datum.Days(days), nil
	}
}

func dateMinusDate(_ *Call, a, b Value) (Value, error) {
	if !isFiniteDate(a) || !isFiniteDate(b) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "cannot subtract infinite dates")
	}
	return datum.Int(a.Int() - b.Int()), nil
}

func datePlusTime(_ *Call, d, t Value) (Value, error) {
	us, err := dateUp(d)
	if err != nil || us == datum.Infinity || us == datum.NegInfinity {
		return datum.Micros(us), err
	}
	return finiteTimestamp(us + t.Micros())
}

// finiteTimestamp makes a timestamp, or returns an error if us is out of range.
func finiteTimestamp(us int64) (Value, error) {
	if !datum.ValidTimestamp(us) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range")
	}
	return datum.Micros(us), nil
}

func timestampMinus(_ *Call, a, b Value) (Value, error) {
	iv, err := datum.SubTimestamps(a.Micros(), b.Micros())
	return datum.IntervalValue(iv), err
}

// timePlus implements time + interval and time - interval. The result wraps around at midnight.
func timePlus(sign int64) Fn2 {
	return func(_ *Call, t, iv Value) (Value, error) {
		us := t.Micros() + sign*(iv.Interval().Micros%datum.MicrosPerDay)
		return datum.Micros(floorMod(us, datum.MicrosPerDay)), nil
	}
}

// Casts between the types of date and time.

func timestampToDate(_ *Call, v Value) (Value, error) {
	return datum.Days(datum.TimestampToDate(v.Micros())), nil
}

func zonedToLocal(c *Call, v Value) (Value, error) {
	return datum.Micros(c.clock.ToLocal(v.Micros(), c.Codec.Style().Location)), nil
}

func localToZoned(c *Call, v Value) (Value, error) {
	us := c.clock.FromLocal(v.Micros(), c.Codec.Style().Location)
	if us != datum.Infinity && us != datum.NegInfinity && !datum.ValidTimestamp(us) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range")
	}
	return datum.Micros(us), nil
}

func dateToTimestamp(_ *Call, v Value) (Value, error) {
	us, err := dateUp(v)
	return datum.Micros(us), err
}

func after(f, g Fn1) Fn1 {
	return func(c *Call, v Value) (Value, error) {
		v, err := f(c, v)
		if err != nil {
			return Value{}, err
		}
		return g(c, v)
	}
}

func timeOfDay(_ *Call, v Value) (Value, error) {
	if !isFinite(v) {
		return Value{}, nil
	}
	return datum.Micros(floorMod(v.Micros(), datum.MicrosPerDay)), nil
}

func scaleTime(c *Call, v, typmod Value) (Value, error) {
	places, isTime := typmod.Int(), c.Result == datum.TimeOID
	if places == -1 || places < 0 && isTime || !isFinite(v) {
		return v, nil
	}
	if (places < 0 || places > 6) && !isTime {
		return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "timestamp(%d) precision must be between 0 and 6", places)
	}
	return datum.Micros(datum.RoundMicros(v.Micros(), int(places))), nil
}

// atZone makes timezone(zone, timestamptz) and its inverse.
func atZone(convert func(*datum.ZoneClock, int64, *time.Location) int64) Fn2 {
	return func(c *Call, zone, t Value) (Value, error) {
		if !isFinite(t) {
			return t, nil
		}
		loc, err := c.zoneOf(zone.Str())
		if err != nil {
			return Value{}, err
		}
		return finiteTimestamp(convert(&c.clock, t.Micros(), loc))
	}
}

// atOffset is AT TIME ZONE with an interval.
func atOffset(sign int64) Fn2 {
	return func(_ *Call, iv, t Value) (Value, error) {
		if !isFinite(t) {
			return t, nil
		}
		step := iv.Interval()
		if step.Months != 0 || step.Days != 0 {
			return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "interval time zone \"%s\" must not include months or days",
				datum.NewCodec(datum.DefaultStyle(), nil).Text(datum.IntervalOID, iv))
		}
		return finiteTimestamp(t.Micros() + sign*(step.Micros/datum.MicrosPerSecond*datum.MicrosPerSecond))
	}
}

// epochToZoned is to_timestamp(double precision).
func epochToZoned(_ *Call, v Value) (Value, error) {
	s := v.Float()
	switch {
	case math.IsNaN(s):
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp cannot be NaN")
	case math.IsInf(s, 1):
		return datum.Micros(datum.Infinity), nil
	case math.IsInf(s, -1):
		return datum.Micros(datum.NegInfinity), nil
	}
	us := math.RoundToEven((s - 946684800) * 1e6)
	if us < -2.2e17 || us > 9.3e18 || !datum.ValidTimestamp(int64(us)) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range: \"%g\"", s)
	}
	return datum.Micros(int64(us)), nil
}

func makeDate(_ *Call, y, m, d Value) (Value, error) {
	year := int(y.Int())
	if year < 0 {
		year++ // -1 is 1 BC
	}
	validYear := y.Int() != 0 && year >= -4713 && year <= 5874897
	if !validYear || m.Int() < 1 || m.Int() > 12 || d.Int() < 1 || int(d.Int()) > datum.DaysIn(year, int(m.Int())) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date field value out of range: %d-%02d-%02d", y.Int(), m.Int(), d.Int())
	}
	days := datum.DayNumber(year, int(m.Int()), int(d.Int()))
	if !datum.ValidDate(days) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date out of range: %d-%02d-%02d",
			year, m.Int(), d.Int())
	}
	return datum.Days(days), nil
}

func makeTime(_ *Call, h, m, s Value) (Value, error) {
	sec := math.RoundToEven(s.Float()*1e6) / 1e6
	if h.Int() < 0 || h.Int() > 24 || m.Int() < 0 || m.Int() > 59 || !(sec >= 0 && sec <= 60) || h.Int() == 24 && (m.Int() > 0 || sec > 0) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "time field value out of range: %d:%02d:%02g", h.Int(), m.Int(), sec)
	}
	return datum.Micros(h.Int()*datum.MicrosPerHour + m.Int()*datum.MicrosPerMinute + int64(math.RoundToEven(sec*1e6))), nil
}

// makeTimestamp is make_timestamp(y, m, d, h, mi, s).
func makeTimestamp(c *Call, v []Value) (Value, error) {
	d, err := makeDate(c, v[0], v[1], v[2])
	if err != nil {
		return Value{}, err
	}
	t, err := makeTime(c, v[3], v[4], v[5])
	if err != nil {
		return Value{}, err
	}
	return datePlusTime(c, d, t)
}

func makeTimestamptz(c *Call, v []Value) (Value, error) {
	t, err := makeTimestamp(c, v)
	if err != nil {
		return Value{}, err
	}
	if len(v) > 6 {
		loc, err := datum.LoadZoneEast(v[6].Str())
		if err != nil {
			return Value{}, err
		}
		return finiteTimestamp(datum.FromLocal(t.Micros(), loc))
	}
	return localToZoned(c, t)
}

// bin implements date_bin. It divides time into intervals of length stride, counted from origin, and returns the start
// of the interval that contains t.
func bin(_ *Call, stride, t, origin Value) (Value, error) {
	iv := stride.Interval()
	if !isFinite(t) {
		return t, nil
	}
	if !isFinite(origin) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "origin out of range")
	}
	if iv.Months != 0 {
		return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "timestamps cannot be binned into intervals containing months or years")
	}
	step := int64(iv.Days)*datum.MicrosPerDay + iv.Micros
	if step <= 0 {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "stride must be greater than zero")
	}
	diff := t.Micros() - origin.Micros()
	if (diff < 0) != (t.Micros() < origin.Micros()) {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "interval out of range")
	}
	return datum.Micros(t.Micros() - floorMod(diff, step)), nil
}

func isFiniteDate(v Value) bool { return v.Int() != datum.DateInf && v.Int() != datum.DateNegInf }
func isFinite(v Value) bool     { return v.Micros() != datum.Infinity && v.Micros() != datum.NegInfinity }

func ageIn(loc *time.Location, a, b Value) (Value, error) {
	if a.Micros() == datum.NegInfinity || b.Micros() == datum.NegInfinity {
		return Value{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range")
	}
	return datum.IntervalValue(datum.Age(a.Micros(), b.Micros(), loc)), nil
}

func ageOf(_ *Call, a, b Value) (Value, error) { return ageIn(time.UTC, a, b) }

func ageOfZoned(c *Call, a, b Value) (Value, error) {
	return ageIn(c.Codec.Style().Location, a, b)
}

// today is midnight of the transaction's day on the session's wall clock.
func today(c *Call) Value {
	local := datum.ToLocal(datum.MicrosOf(c.Now), c.Codec.Style().Location)
	return datum.Micros(datum.DateToTimestamp(datum.TimestampToDate(local)))
}

func timeFunctions() map[string]any {
	zonedPlus, zonedMinus := plusInterval(addZoned, false), plusInterval(addZoned, true)
	plus, minus := plusInterval(addLocal, false), plusInterval(addLocal, true)
	datePlus := datePlusInterval(false)
	finite := Fn1(func(_ *Call, v Value) (Value, error) { return datum.Bool(isFinite(v)), nil })
	return map[string]any{
		"timestamptz_pl_interval": zonedPlus, "timestamptz_mi_interval": zonedMinus,
		"timestamp_pl_interval": plus, "timestamp_mi_interval": minus,
		"interval_pl_timestamptz(interval,timestamptz)": swapped(zonedPlus),
		"interval_pl_timestamp(interval,timestamp)":     swapped(plus),
		"interval_pl_date(interval,date)":               swapped(datePlus),
		"date_pl_interval":                              datePlus, "date_mi_interval": datePlusInterval(true),
		"date_pli": datePlusDays(1), "date_mii": datePlusDays(-1), "date_mi": Fn2(dateMinusDate),
		"integer_pl_date(int4,date)": swapped(datePlusDays(1)),
		"datetime_timestamp":         Fn2(datePlusTime), "timedate_pl(time,date)": swapped(datePlusTime),
		"timestamp_mi": Fn2(timestampMinus), "timestamptz_mi": Fn2(timestampMinus),
		"time_pl_interval": timePlus(1), "time_mi_interval": timePlus(-1), "interval_pl_time(interval,time)": swapped(timePlus(1)),
		"time_mi_time": Fn2(func(_ *Call, a, b Value) (Value, error) {
			return datum.IntervalValue(datum.Interval{Micros: a.Micros() - b.Micros()}), nil
		}),
		"timestamp_date": Fn1(timestampToDate), "timestamptz_date": after(zonedToLocal, timestampToDate),
		"date_timestamp": Fn1(dateToTimestamp), "date_timestamptz": after(dateToTimestamp, localToZoned),
		"timestamp_timestamptz": Fn1(localToZoned), "timestamptz_timestamp": Fn1(zonedToLocal),
		"timestamp_time": Fn1(timeOfDay), "timestamptz_time": after(zonedToLocal, timeOfDay),
		"timestamp_scale": Fn2(scaleTime), "timestamptz_scale": Fn2(scaleTime), "time_scale": Fn2(scaleTime),
		"timestamptz_zone": atZone((*datum.ZoneClock).ToLocal), "timestamp_zone": atZone((*datum.ZoneClock).FromLocal),
		"timestamptz_izone": atOffset(1), "timestamp_izone": atOffset(-1),
		"float8_timestamptz": Fn1(epochToZoned),
		"make_date":          Fn3(makeDate), "make_time": Fn3(makeTime), "make_timestamp": FnN(makeTimestamp),
		"make_timestamptz": FnN(makeTimestamptz), "make_timestamptz_at_timezone": FnN(makeTimestamptz),
		"timestamp_bin": Fn3(bin), "timestamptz_bin": Fn3(bin),
		"timestamp_finite": finite,
		"date_finite": Fn1(func(_ *Call, v Value) (Value, error) {
			return datum.Bool(isFiniteDate(v)), nil
		}),
		"timestamp_age": Fn2(ageOf), "timestamptz_age": Fn2(ageOfZoned),
		"age(timestamp)": Fn1(func(c *Call, v Value) (Value, error) { return ageOf(c, today(c), v) }),
		"age(timestamptz)": Fn1(func(c *Call, v Value) (Value, error) {
			midnight, err := localToZoned(c, today(c))
			if err != nil {
				return Value{}, err
			}
			return ageOfZoned(c, midnight, v)
		}),
		"timestamp_larger":  Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Micros(max(a.Micros(), b.Micros())), nil }),
		"timestamp_smaller": Fn2(func(_ *Call, a, b Value) (Value, error) { return datum.Micros(min(a.Micros(), b.Micros())), nil }),
	}
}
