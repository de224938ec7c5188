package datum

import (
	"math"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

func intervalRange() error {
	return pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "interval out of range")
}

func add64(a, b int64) (int64, bool) {
	sum := a + b
	return sum, b == 0 || (sum > a) == (b > 0)
}

// AddInterval adds field by field.
func AddInterval(a, b Interval) (Interval, error) {
	micros, ok := add64(a.Micros, b.Micros)
	if !ok {
		return Interval{}, intervalRange()
	}
	return wideInterval{int64(a.Months) + int64(b.Months), int64(a.Days) + int64(b.Days), micros}.narrow()
}

// NegInterval negates field by field.
func NegInterval(a Interval) (Interval, error) {
	if a.Months == math.MinInt32 || a.Days == math.MinInt32 || a.Micros == math.MinInt64 {
		return Interval{}, intervalRange()
	}
	return Interval{Months: -a.Months, Days: -a.Days, Micros: -a.Micros}, nil
}

// MulInterval multiplies an interval by f. A fraction of a month is carried into the days, at 30 days a month, and a
// fraction of a day is carried into the time.
func MulInterval(a Interval, f float64) (Interval, error) {
	return scaledInterval(float64(a.Months)*f, float64(a.Days)*f, float64(a.Micros)*f)
}

// DivInterval divides an interval by f, and carries fractions as MulInterval does.
func DivInterval(a Interval, f float64) (Interval, error) {
	if f == 0 {
		return Interval{}, errDivisionByZero()
	}
	return scaledInterval(float64(a.Months)/f, float64(a.Days)/f, float64(a.Micros)/f)
}

// scaledInterval makes an interval from fractional fields. Each fraction is rounded to the µs before it is carried
// into the next smaller field.
func scaledInterval(months, days, micros float64) (Interval, error) {
	fits := func(x float64) bool { return x >= math.MinInt32 && x < -math.MinInt32 }
	if !fits(months) || !fits(days) {
		return Interval{}, intervalRange()
	}
	out := Interval{Months: int32(months), Days: int32(days)}
	monthDays := roundMicrosOf((months - math.Trunc(months)) * 30)
	seconds := roundMicrosOf((days - math.Trunc(days) + monthDays - math.Trunc(monthDays)) * 86400)
	if math.Abs(seconds) >= 86400 {
		out.Days += int32(seconds / 86400)
		seconds -= math.Trunc(seconds/86400) * 86400
	}
	out.Days += int32(monthDays)
	us := math.RoundToEven(micros + seconds*MicrosPerSecond)
	if math.IsNaN(us) || us < -math.MaxInt64 || us >= math.MaxInt64 {
		return Interval{}, intervalRange()
	}
	out.Micros = int64(us)
	return out, nil
}

func roundMicrosOf(x float64) float64 { return math.RoundToEven(x*1e6) / 1e6 }

// DateToTimestamp converts a date. The infinities, and dates that would overflow, are infinite.
func DateToTimestamp(days int64) int64 {
	switch {
	case days > Infinity/MicrosPerDay:
		return Infinity
	case days < NegInfinity/MicrosPerDay:
		return NegInfinity
	}
	return days * MicrosPerDay
}

// TimestampToDate converts a timestamp to its date, rounding down.
func TimestampToDate(us int64) int64 {
	switch us {
	case Infinity:
		return DateInf
	case NegInfinity:
		return DateNegInf
	}
	days, _ := floorDiv(us, MicrosPerDay)
	return days
}

func timestampRange() error {
	return pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range")
}

// AddToTimestamp adds an interval to a local time. It adds the months first, and clamps the day to the end of the
// month. Then it adds the days, and then the time.
func AddToTimestamp(us int64, iv Interval) (int64, error) {
	if us == Infinity || us == NegInfinity {
		return us, nil
	}
	us, ok := addMonthsDays(us, iv)
	if !ok {
		return 0, timestampRange()
	}
	sum, ok := add64(us, iv.Micros)
	if !ok || !ValidTimestamp(sum) {
		return 0, timestampRange()
	}
	return sum, nil
}

func addMonthsDays(us int64, iv Interval) (int64, bool) {
	if iv.Months != 0 {
		c := CivilOf(us)
		q, r := floorDiv(int64(c.Year)*12+int64(c.Month-1)+int64(iv.Months), 12)
		c.Year, c.Month = int(q), int(r)+1
		c.Day = min(c.Day, DaysIn(c.Year, c.Month))
		var ok bool
		if us, ok = c.Timestamp(); !ok {
			return 0, false
		}
	}
	days, clock := floorDiv(us, MicrosPerDay)
	days += int64(iv.Days)
	if days < minDate-1 || days > endTimestamp/MicrosPerDay { // the product might overflow
		return 0, false
	}
	us = days*MicrosPerDay + clock
	return us, ValidTimestamp(us)
}

// SubTimestamps returns a-b as days and time.
func SubTimestamps(a, b int64) (Interval, error) {
	if a == Infinity || a == NegInfinity || b == Infinity || b == NegInfinity {
		return Interval{}, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "cannot subtract infinite timestamps")
	}
	diff := a - b
	return Interval{Days: int32(diff / MicrosPerDay), Micros: diff % MicrosPerDay}, nil
}

// wideInterval is an interval with 64-bit fields, for intermediate results that may be out of range.
type wideInterval struct{ months, days, micros int64 }

func widened(iv Interval) wideInterval {
	return wideInterval{int64(iv.Months), int64(iv.Days), iv.Micros}
}

func (w wideInterval) narrow() (Interval, error) {
	if w.months != int64(int32(w.months)) || w.days != int64(int32(w.days)) {
		return Interval{}, intervalRange()
	}
	return Interval{Months: int32(w.months), Days: int32(w.days), Micros: w.micros}, nil
}

// carryDays moves whole days from the time into the days. carryMonths moves whole months of 30 days from the days into
// the months.
func (w *wideInterval) carryDays() {
	w.days, w.micros = w.days+w.micros/MicrosPerDay, w.micros%MicrosPerDay
}
func (w *wideInterval) carryMonths() { w.months, w.days = w.months+w.days/30, w.days%30 }

// alignTime gives days and time one sign.
func (w *wideInterval) alignTime() {
	switch {
	case w.days > 0 && w.micros < 0:
		w.micros, w.days = w.micros+MicrosPerDay, w.days-1
	case w.days < 0 && w.micros > 0:
		w.micros, w.days = w.micros-MicrosPerDay, w.days+1
	}
}

// alignDays gives months and days the same sign. If days is 0, the sign of micros is used in its place.
func (w *wideInterval) alignDays(micros int64) {
	switch {
	case w.months > 0 && (w.days < 0 || w.days == 0 && micros < 0):
		w.days, w.months = w.days+30, w.months-1
	case w.months < 0 && (w.days > 0 || w.days == 0 && micros > 0):
		w.days, w.months = w.days-30, w.months+1
	}
}

// JustifyHours turns each 24 hours into a day, and gives the days and the time the same sign.
func JustifyHours(iv Interval) (Interval, error) {
	w := widened(iv)
	w.carryDays()
	w.alignTime()
	return w.narrow()
}

// JustifyDays turns each 30 days into a month, and gives the months and the days the same sign.
func JustifyDays(iv Interval) (Interval, error) {
	w := widened(iv)
	w.carryMonths()
	w.alignDays(0)
	return w.narrow()
}

// JustifyInterval combines JustifyHours and JustifyDays, and gives all fields the same sign.
func JustifyInterval(iv Interval) (Interval, error) {
	w := widened(iv)
	w.carryDays()
	w.carryMonths()
	w.alignDays(w.micros)
	w.alignTime()
	return w.narrow()
}

// Age implements age(a, b): the years, months, days and time from b to a, in the local time of loc. As in PostgreSQL
// 15, infinity is treated as the number that represents it.
func Age(a, b int64, loc *time.Location) Interval {
	if a < b {
		iv := Age(b, a, loc)
		return Interval{Months: -iv.Months, Days: -iv.Days, Micros: -iv.Micros}
	}
	x, y := wallClock(a, loc), wallClock(b, loc)
	months := (x.Year-y.Year)*12 + x.Month - y.Month
	days := x.Day - y.Day
	us := x.TimeOfDay() - y.TimeOfDay()
	if us < 0 {
		us += MicrosPerDay
		days--
	}
	if days < 0 {
		days += DaysIn(y.Year, y.Month)
		months--
	}
	return Interval{Months: int32(months), Days: int32(days), Micros: us}
}

func wallClock(us int64, loc *time.Location) Civil {
	offset, _ := ZoneOffset(us, loc)
	return civilAfter(us, int64(offset)*MicrosPerSecond)
}
