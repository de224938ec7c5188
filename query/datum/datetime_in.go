package datum

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// The type said is the set of fields, such as the year or the zone, that the text of a date or time has supplied so
// far. No field may be supplied twice.
type said uint16

const (
	saidYear said = 1 << iota
	saidMonth
	saidDay
	saidDayOfYear
	saidClock
	saidZone
	saidSummer // the word DST after a zone
	saidHalf   // am or pm
	saidEra
	saidWeekday
	saidEnd // epoch, infinity

	saidDate = saidYear | saidMonth | saidDay
)

// A datetimeReader parses dates and times by the rules in the appendix "Date/Time Support" of PostgreSQL's manual. The
// meaning of a number depends on which fields came before it.
type datetimeReader struct {
	codec *Codec
	typ   string
	text  string
	clock bool // a time of day is wanted: no date is needed, and a number is hours and minutes

	parts []datetimePart
	have  said
	next  byte // the j or t that marks the next number as a Julian day or a time

	civil     Civil
	yearDay   int
	named     bool // the month was given by its name
	shortYear bool // the year had one or two digits
	julian    bool // the year is astronomical
	bc        bool
	half      string
	zone      *time.Location
	fullZone  bool   // the zone is a name of the tz database, and not an offset or abbreviation
	end       string // epoch, infinity or -infinity
}

func (c *Codec) readDatetime(typ, text string) (*datetimeReader, error) {
	r := &datetimeReader{codec: c, typ: typ, text: text, clock: typ == "time"}
	var ok bool
	if r.parts, ok = scanDatetime(text); !ok {
		return nil, r.bad()
	}
	for i, f := range r.parts {
		found, err := r.readPart(i, f)
		if err != nil {
			return nil, err
		}
		if found&r.have != 0 {
			return nil, r.bad()
		}
		r.have |= found
	}
	return r, r.finish()
}

func (r *datetimeReader) bad() error      { return invalidDatetime(r.typ, r.text) }
func (r *datetimeReader) overflow() error { return datetimeField(r.text) }
func (r *datetimeReader) wrongOrder() error {
	return datetimeField(r.text).WithHint("Perhaps you need a different \"datestyle\" setting.")
}

func (r *datetimeReader) readPart(i int, f datetimePart) (said, error) {
	switch f.kind {
	case datePart:
		return r.takeDate(i, f.text)
	case clockPart:
		if r.next == 'j' {
			return 0, r.bad()
		}
		r.next = 0
		return saidClock, r.setClock(f.text)
	case offsetPart:
		return saidZone, r.setOffset(f.text)
	case numberPart:
		if r.next != 0 {
			return r.takeMarked(f.text)
		}
		return r.takeNumber(i, f.text)
	}
	return r.takeWord(i, f)
}

// takeDate reads a date with separators. It also handles parts that only look like one: the name of a zone, or a time
// with its offset, as in 030405-07.
func (r *datetimeReader) takeDate(i int, text string) (said, error) {
	last := len(r.parts) - 1
	behind := r.next != 0 || r.have&(saidMonth|saidDay) == saidMonth|saidDay
	if r.clock {
		behind = i > 0 || last == 0 || r.parts[last].kind != datePart && r.parts[1].kind != clockPart
	}
	switch {
	case r.next == 'j':
		digits := span(text, 0, isDigit)
		if err := r.setJulian(text[:digits]); err != nil {
			return 0, err
		}
		return saidDate | saidClock | saidZone, r.setOffset(text[digits:])
	case !behind:
		return r.separated(text)
	case isDigit(text[0]) || r.next != 0:
		r.next = 0
		at := strings.IndexByte(text, '-')
		if at < 0 || r.have&saidClock != 0 {
			return 0, r.bad()
		}
		if err := r.setOffset(text[at:]); err != nil {
			return 0, err
		}
		found, err := r.runTogether(text[:at], r.known())
		return found | saidZone, err
	}
	if !r.setZone(text) {
		return 0, pgerror.Newf(pgerrcode.InvalidParameterValue, "time zone \"%s\" not recognized", text)
	}
	return saidZone, nil
}

// known returns the fields that have been supplied. If only a time of day is wanted, the date counts as supplied.
func (r *datetimeReader) known() said {
	if r.clock {
		return r.have | saidDate
	}
	return r.have
}

// separated reads a date whose parts have one separator each.
func (r *datetimeReader) separated(text string) (said, error) {
	var parts []string
	for i := 0; i < len(text); i++ {
		start := span(text, i, func(c byte) bool { return !isDigit(c) && !isLetter(c) })
		if start == len(text) || len(parts) == maxDatetimeParts {
			return 0, r.bad()
		}
		if i = span(text, start, isDigit); i == start {
			i = span(text, start, isLetter)
		}
		parts = append(parts, text[start:i])
	}
	found, named := said(0), false
	for _, part := range parts {
		if isDigit(part[0]) {
			continue
		}
		if word := datetimeWords[part]; word.is != monthWord || named {
			return 0, r.bad()
		}
		r.civil.Month, named, found = datetimeWords[part].number, true, saidMonth
	}
	for _, part := range parts {
		if !isDigit(part[0]) {
			continue
		}
		more, err := r.number(part, named, r.have|found)
		if err != nil {
			return 0, err
		}
		if more&found != 0 {
			return 0, r.bad()
		}
		found |= more
	}
	if (r.have|found)&^(saidDayOfYear|saidZone) != saidDate {
		return 0, r.bad()
	}
	return found, nil
}

// takeNumber reads a number that stands alone.
func (r *datetimeReader) takeNumber(i int, text string) (said, error) {
	point := strings.IndexByte(text, '.')
	switch {
	case r.clock && point >= 0 && i == 0 && len(r.parts) > 1 && r.parts[len(r.parts)-1].kind == datePart:
		return r.separated(text)
	case r.clock && point >= 0 && point <= 2:
		return 0, r.bad()
	case !r.clock && point >= 0 && r.have&saidDate == 0:
		return r.separated(text)
	case point > 2, r.clock && len(text) > 4,
		!r.clock && len(text) >= 6 && (r.have&saidDate == 0 || r.have&saidClock == 0):
		return r.runTogether(text, r.known())
	}
	return r.number(text, r.named && !r.clock, r.known())
}

// takeMarked reads the number after j or t.
func (r *datetimeReader) takeMarked(text string) (said, error) {
	mark := r.next
	r.next = 0
	if mark == 't' {
		found, err := r.runTogether(text, r.have|saidDate)
		if err == nil && found != saidClock {
			err = r.bad()
		}
		return found, err
	}
	day, fraction, hasFraction := strings.Cut(text, ".")
	if err := r.setJulian(day); err != nil || !hasFraction {
		return saidDate, err
	}
	part, err := strconv.ParseFloat("0."+fraction, 64)
	if err != nil {
		return 0, r.bad()
	}
	clock := CivilOf(int64(part * MicrosPerDay))
	r.civil.Hour, r.civil.Minute, r.civil.Second, r.civil.Micros = clock.Hour, clock.Minute, clock.Second, clock.Micros
	return saidDate | saidClock, nil
}

func (r *datetimeReader) setJulian(text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return r.overflow()
	}
	r.civil.Year, r.civil.Month, r.civil.Day = DateOf(n - julianEpoch)
	r.julian, r.next = true, 0
	return nil
}

// number reads a number as the next field of the date that has not been supplied yet.
func (r *datetimeReader) number(text string, named bool, have said) (said, error) {
	whole, _, hasPoint := strings.Cut(text, ".")
	if hasPoint && len(whole) > 2 {
		return r.runTogether(text, have|saidDate)
	}
	n, err := strconv.ParseInt("0"+whole, 10, 32)
	if err != nil {
		return 0, r.overflow()
	}
	value, short := int(n), len(text) < 3
	if len(text) == 3 && have&saidDate == saidYear && value >= 1 && value <= 366 {
		r.yearDay = value
		return saidDayOfYear | saidMonth | saidDay, nil
	}
	order := r.codec.style.DateOrder
	found := saidDay
	switch have & saidDate {
	case 0:
		switch {
		case !short || order == YMD:
			found = saidYear
		case order != DMY:
			found = saidMonth
		}
	case saidYear, saidDay:
		found = saidMonth
	case saidMonth:
		if named && (!short || order == YMD) {
			found = saidYear
		}
	case saidYear | saidMonth:
		if named && !short && r.shortYear { // the number that was taken for the year was the day
			r.civil.Day, r.civil.Year, r.shortYear = r.civil.Year, value, false
			return saidDay, nil
		}
	case saidMonth | saidDay:
		found = saidYear
	case saidDate:
		return r.runTogether(text, have)
	}
	switch found {
	case saidYear:
		r.civil.Year, r.shortYear = value, short
	case saidMonth:
		r.civil.Month = value
	case saidDay:
		r.civil.Day = value
	}
	return found, nil
}

// runTogether reads fields that have no separators: yymmdd, yyyymmdd, hhmm or hhmmss. The form hhmmss may have a
// fraction.
func (r *datetimeReader) runTogether(text string, have said) (said, error) {
	digits, fraction, hasFraction := strings.Cut(text, ".")
	n := len(digits)
	if !hasFraction && have&saidDate != saidDate && n >= 6 {
		year, err := strconv.ParseInt(digits[:n-4], 10, 32)
		if err != nil {
			return 0, r.overflow()
		}
		r.civil.Year, r.shortYear = int(year), n == 6
		r.civil.Month, r.civil.Day = pair(digits[n-4:]), pair(digits[n-2:])
		return saidDate, nil
	}
	if have&saidClock != 0 || n != 4 && n != 6 {
		return 0, r.bad()
	}
	r.civil.Hour, r.civil.Minute, r.civil.Second = pair(digits), pair(digits[2:]), 0
	if n == 6 {
		r.civil.Second = pair(digits[4:])
	}
	return saidClock, r.setFraction(fraction)
}

// pair converts two digits to a number.
func pair(digits string) int { return int(digits[0]-'0')*10 + int(digits[1]-'0') }

// setClock reads hh:mm, hh:mm:ss and mm:ss.f.
func (r *datetimeReader) setClock(text string) error {
	clock, fraction, hasFraction := strings.Cut(text, ".")
	parts := strings.Split(clock, ":")
	if hasFraction && len(parts) == 2 {
		parts = append([]string{"0"}, parts...)
	}
	if len(parts) > 3 {
		return r.bad()
	}
	numbers := [3]int{}
	for i, part := range parts {
		n, err := strconv.ParseInt("0"+part, 10, 32)
		if err != nil {
			return r.overflow()
		}
		numbers[i] = int(n)
	}
	r.civil.Hour, r.civil.Minute, r.civil.Second = numbers[0], numbers[1], numbers[2]
	if err := r.setFraction(fraction); err != nil {
		return err
	}
	return r.checkClock()
}

// setFraction reads the fractional digits of a second. They may round up to a full second.
func (r *datetimeReader) setFraction(digits string) error {
	r.civil.Micros = 0
	if digits == "" {
		return nil
	}
	f, err := strconv.ParseFloat("0."+digits, 64)
	if err != nil {
		return r.bad()
	}
	r.civil.Micros = int(math.RoundToEven(f * MicrosPerSecond))
	return nil
}

func (r *datetimeReader) checkClock() error {
	if c := r.civil; c.Minute > 59 || c.Second > 60 || c.TimeOfDay() > MicrosPerDay {
		return r.overflow()
	}
	return nil
}
