package builtins

import (
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// extractor finds a field of a moment; ok is false if the type has no such field.
type extractor func(c *Call, unit string, v Value) (d *apd.Decimal, ok bool)

func whole(n int64) *apd.Decimal               { return datum.NumericFromInt(n) }
func scaled(n int64, scale int32) *apd.Decimal { return apd.New(n, -scale) }

// unitNames maps each spelling of a field to the field's standard name.
var unitNames = func() map[string]string {
	names := map[string]string{}
	for name, spellings := range map[string]string{
		"microseconds": "microsecond microseconds us usec usecs usecond useconds microsecon",
		"milliseconds": "millisecond milliseconds ms msec msecs millisecon msecond mseconds",
		"second":       "second seconds s sec secs", "minute": "minute minutes m min mins", "hour": "hour hours h hr hrs",
		"day": "day days d", "week": "week weeks w", "month": "month months mon mons", "quarter": "quarter qtr",
		"year": "year years y yr yrs", "decade": "decade decades dec decs", "century": "century centuries c cent",
		"millennium": "millennium millennia mil mils millenium", "timezone_h": "timezone_hour timezone_h", "timezone_m": "timezone_minute timezone_m",
		"julian": "julian j jd",
	} {
		for spelling := range strings.FieldsSeq(spellings) {
			names[spelling] = name
		}
	}
	return names
}()

// unitName returns the standard name of a field, given any of its spellings.
func unitName(s string) string {
	s = strings.ToLower(s)
	if name, ok := unitNames[s]; ok {
		return name
	}
	return s
}

var knownUnits = map[string]bool{"microseconds": true, "milliseconds": true, "second": true, "minute": true, "hour": true, "day": true,
	"week": true, "month": true, "quarter": true, "year": true, "decade": true, "century": true, "millennium": true, "julian": true,
	"isoyear": true, "dow": true, "isodow": true, "doy": true, "epoch": true, "timezone": true, "timezone_h": true, "timezone_m": true}

// clockField extracts a field from a time of day, or from the time part of an interval.
func clockField(unit string, us int64) (*apd.Decimal, bool) {
	seconds := us % datum.MicrosPerMinute
	switch unit {
	case "microseconds":
		return whole(seconds), true
	case "milliseconds":
		return scaled(seconds, 3), true
	case "second":
		return scaled(seconds, 6), true
	case "minute":
		return whole(us / datum.MicrosPerMinute % 60), true
	case "hour":
		return whole(us / datum.MicrosPerHour), true
	}
	return nil, false
}

// countedFromOne returns the century or millennium of a year, given its length in years. Both count from year 1, and
// there is no number 0.
func countedFromOne(year, length int) int64 {
	if year > 0 {
		return int64((year + length - 1) / length)
	}
	return int64(-((length - 1 - (year - 1)) / length))
}

func dateField(unit string, days int64) (*apd.Decimal, bool) {
	year, month, day := datum.DateOf(days)
	switch unit {
	case "day":
		return whole(int64(day)), true
	case "month":
		return whole(int64(month)), true
	case "quarter":
		return whole(int64((month-1)/3 + 1)), true
	case "year":
		return whole(int64(bcYear(year))), true
	case "isoyear":
		isoYear, _ := datum.ISOWeek(days)
		return whole(int64(bcYear(isoYear))), true
	case "week":
		_, week := datum.ISOWeek(days)
		return whole(int64(week)), true
	case "decade":
		return whole(int64(floorTo(year, 10) / 10)), true
	case "century":
		return whole(countedFromOne(year, 100)), true
	case "millennium":
		return whole(countedFromOne(year, 1000)), true
	case "dow":
		return whole(int64(datum.Weekday(days))), true
	case "isodow":
		return whole(int64((datum.Weekday(days)+6)%7 + 1)), true
	case "doy":
		return whole(days - datum.DayNumber(year, 1, 1) + 1), true
	}
	return nil, false
}

// bcYear turns the astronomical year into PostgreSQL's, which has no 0.
func bcYear(year int) int {
	if year <= 0 {
		return year - 1
	}
	return year
}

// The function ever returns the value of a field for an infinite date or timestamp. That is infinity for a field that
// grows without end, such as the year, and null for any other field.
func ever(unit string, negative bool) *apd.Decimal {
	switch unit {
	case "year", "decade", "century", "millennium", "julian", "isoyear", "epoch":
		return &apd.Decimal{Form: apd.Infinite, Negative: negative}
	}
	return nil
}

// localField extracts a field from a local date and time.
func localField(unit string, us int64) (*apd.Decimal, bool) {
	days := datum.TimestampToDate(us)
	clock := us - days*datum.MicrosPerDay
	if d, ok := clockField(unit, clock); ok {
		return d, true
	}
	if unit == "julian" {
		part, err := datum.DivNumeric(whole(clock), whole(datum.MicrosPerDay))
		if err != nil {
			return nil, false
		}
		return datum.AddNumeric(whole(datum.JulianDay(days)), part), true
	}
	return dateField(unit, days)
}

func epochOf(us int64) *apd.Decimal {
	return datum.AddNumeric(scaled(us, 6), whole(946684800))
}

func timestampField(_ *Call, unit string, v Value) (*apd.Decimal, bool) {
	if !isFinite(v) {
		return ever(unit, v.Micros() < 0), knownUnits[unit]
	}
	if unit == "epoch" {
		return epochOf(v.Micros()), true
	}
	return localField(unit, v.Micros())
}

func zonedField(c *Call, unit string, v Value) (*apd.Decimal, bool) {
	if !isFinite(v) {
		return ever(unit, v.Micros() < 0), knownUnits[unit]
	}
	offset, _ := c.clock.Offset(v.Micros(), c.Codec.Style().Location)
	switch unit {
	case "epoch":
		return epochOf(v.Micros()), true
	case "timezone":
		return whole(int64(offset)), true
	case "timezone_h":
		return whole(int64(offset / 3600)), true
	case "timezone_m":
		return whole(int64(offset % 3600 / 60)), true
	}
	return localField(unit, v.Micros()+int64(offset)*datum.MicrosPerSecond)
}

func dateFieldOf(_ *Call, unit string, v Value) (*apd.Decimal, bool) {
	switch unit {
	case "microseconds", "milliseconds", "second", "minute", "hour", "timezone", "timezone_h", "timezone_m":
		return nil, false
	}
	if v.Int() == datum.DateInf || v.Int() == datum.DateNegInf {
		return ever(unit, v.Int() < 0), knownUnits[unit]
	}
	switch unit {
	case "epoch":
		return whole(v.Int()*86400 + 946684800), true
	case "julian":
		return whole(datum.JulianDay(v.Int())), true
	}
	return dateField(unit, v.Int())
}

func timeField(_ *Call, unit string, v Value) (*apd.Decimal, bool) {
	if unit == "epoch" {
		return scaled(v.Micros(), 6), true
	}
	return clockField(unit, v.Micros())
}

func intervalField(_ *Call, unit string, v Value) (*apd.Decimal, bool) {
	iv := v.Interval()
	if d, ok := clockField(unit, iv.Micros); ok {
		return d, true
	}
	years := int64(iv.Months / 12)
	switch unit {
	case "day":
		return whole(int64(iv.Days)), true
	case "month":
		return whole(int64(iv.Months % 12)), true
	case "quarter":
		return whole(int64(iv.Months%12/3 + 1)), true
	case "year":
		return whole(years), true
	case "decade":
		return whole(years / 10), true
	case "century":
		return whole(years / 100), true
	case "millennium":
		return whole(years / 1000), true
	case "epoch":
		// A year counts as 365.25 days, and each remaining month as 30 days.
		days := years*1461*6 + int64(iv.Months%12)*30*24 + int64(iv.Days)*24 // in hours
		return datum.AddNumeric(scaled(iv.Micros, 6), whole(days*3600)), true
	}
	return nil, false
}

// extract implements the SQL function extract(), which returns a numeric. If float is true, it implements date_part(),
// which returns a float8.
func extract(field extractor, float bool) Fn2 {
	return func(c *Call, unit, v Value) (Value, error) {
		name := unitName(unit.Str())
		d, ok := field(c, name, v)
		switch {
		case !ok:
			return Value{}, badUnit(unit.Str(), c.Types[1], knownUnits[name])
		case d == nil:
			return Value{}, nil
		case float:
			f, _ := datum.FloatFromNumeric(d)
			return datum.Float(f), nil
		}
		return datum.Numeric(d), nil
	}
}

// clockUnits maps the units that have a constant length in local time to that length, in µs.
var clockUnits = map[string]int64{
	"microseconds": 1, "milliseconds": 1000, "second": datum.MicrosPerSecond, "minute": datum.MicrosPerMinute,
	"hour": datum.MicrosPerHour, "day": datum.MicrosPerDay,
}

// truncateLocal implements date_trunc for a local time. The result known is false if the unit is not supported, and ok
// is false if the truncated time is out of range.
func truncateLocal(unit string, us int64) (out int64, known, ok bool) {
	if length := clockUnits[unit]; length != 0 {
		rest := floorMod(us, length)
		return us - rest, true, datum.ValidTimestamp(us - rest)
	}
	if unit == "week" {
		days := datum.TimestampToDate(us)
		return datum.DateToTimestamp(days - int64((datum.Weekday(days)+6)%7)), true, true
	}
	now := datum.CivilOf(us)
	c := datum.Civil{Year: now.Year, Month: 1, Day: 1}
	switch unit {
	case "month":
		c.Month = now.Month
	case "quarter":
		c.Month = (now.Month-1)/3*3 + 1
	case "year":
	case "decade":
		c.Year = floorTo(c.Year, 10)
	case "century":
		c.Year = floorTo(c.Year-1, 100) + 1
	case "millennium":
		c.Year = floorTo(c.Year-1, 1000) + 1
	default:
		return 0, false, false
	}
	out, ok = c.Timestamp()
	return out, true, ok
}

// floorMod is the remainder of n/unit that is never negative.
func floorMod[T int | int64](n, unit T) T {
	rest := n % unit
	if rest < 0 {
		rest += unit
	}
	return rest
}

func floorTo(n, unit int) int { return n - floorMod(n, unit) }

func truncate(unit string, us int64, t OID) (int64, error) {
	out, known, ok := truncateLocal(unitName(unit), us)
	switch {
	case ok:
		return out, nil
	case known:
		return 0, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range")
	}
	return 0, badTruncation(unit, t)
}

// badTruncation returns the error for a unit to which values of type t cannot be truncated. PostgreSQL's date_trunc
// recognizes a different set of units than its extract does.
func badTruncation(unit string, t OID) error {
	return badUnit(unit, t, strings.HasPrefix(unitName(unit), "timezone"))
}

// badUnit returns the error for a unit that type t lacks. The parameter known says that another type has the unit.
func badUnit(unit string, t OID, known bool) error {
	if known {
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "unit \"%s\" not supported for type %s", strings.ToLower(unit), datum.TypeName(t))
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "unit \"%s\" not recognized for type %s", strings.ToLower(unit), datum.TypeName(t))
}

func timestampTrunc(_ *Call, unit, v Value) (Value, error) {
	if !isFinite(v) {
		return v, nil
	}
	us, err := truncate(unit.Str(), v.Micros(), datum.TimestampOID)
	return datum.Micros(us), err
}

// zonedTrunc truncates a timestamptz in local time. It uses the zone that the call names, or else the session's zone.
func zonedTrunc(c *Call, v []Value) (Value, error) {
	if !isFinite(v[1]) {
		return v[1], nil
	}
	loc := c.Codec.Style().Location
	if len(v) > 2 {
		var err error
		if loc, err = c.zoneOf(v[2].Str()); err != nil {
			return Value{}, err
		}
	}
	local := c.clock.ToLocal(v[1].Micros(), loc)
	us, err := truncate(v[0].Str(), local, datum.TimestamptzOID)
	if err != nil {
		return Value{}, err
	}
	if length := clockUnits[unitName(v[0].Str())]; length != 0 && length < datum.MicrosPerDay {
		// For a unit shorter than a day, keep the zone's offset. That is right even in the hour that repeats when the
		// clocks go back.
		return datum.Micros(v[1].Micros() - (local - us)), nil
	}
	return datum.Micros(c.clock.FromLocal(us, loc)), nil
}

// calendarUnits maps each unit that consists of whole months to its length in months.
var calendarUnits = map[string]int32{"month": 1, "quarter": 3, "year": 12, "decade": 120, "century": 1200, "millennium": 12000}

func intervalTrunc(_ *Call, unit, v Value) (Value, error) {
	iv, name := v.Interval(), unitName(unit.Str())
	switch micros, months := clockUnits[name], calendarUnits[name]; {
	case name == "day":
		iv.Micros = 0
	case micros != 0:
		iv.Micros -= iv.Micros % micros
	case months != 0:
		iv = datum.Interval{Months: iv.Months / months * months}
	case name == "week":
		return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "unit \"week\" not supported for type interval").
			WithDetail("Months usually have fractional weeks.")
	default:
		return Value{}, badTruncation(unit.Str(), datum.IntervalOID)
	}
	return datum.IntervalValue(iv), nil
}

func extractFunctions() map[string]any {
	dateAsTimestamp := Fn2(func(c *Call, unit, v Value) (Value, error) {
		us, err := dateUp(v)
		if err != nil {
			return Value{}, err
		}
		inner := Call{Statement: c.Statement, Types: []OID{datum.TextOID, datum.TimestampOID}}
		return extract(timestampField, true)(&inner, unit, datum.Micros(us))
	})
	return map[string]any{
		"extract_timestamp": extract(timestampField, false), "extract_timestamptz": extract(zonedField, false),
		"extract_date": extract(dateFieldOf, false), "extract_time": extract(timeField, false),
		"extract_interval": extract(intervalField, false),
		"timestamp_part":   extract(timestampField, true), "timestamptz_part": extract(zonedField, true),
		"time_part": extract(timeField, true), "interval_part": extract(intervalField, true),
		"date_part(text,date)": dateAsTimestamp,
		"timestamp_trunc":      Fn2(timestampTrunc), "timestamptz_trunc": FnN(zonedTrunc), "timestamptz_trunc_zone": FnN(zonedTrunc),
		"interval_trunc": Fn2(intervalTrunc),
	}
}
