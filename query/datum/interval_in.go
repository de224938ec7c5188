package datum

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// IntervalFields is what INTERVAL '…' DAY TO HOUR and the like say about the text.
type IntervalFields struct {
	Unit    string // the unit of a final number that has none; "" means seconds
	Minutes bool   // 1:02 is minutes and seconds
}

// ParseInterval reads PostgreSQL's formats: "1 year 2 days 03:04:05", "@ 3 min ago", "1-2 3 4:05:06" and ISO 8601's
// "P1Y2M3DT4H5M6S". It also reads durations as Go prints them. With IntervalStyle sql_standard, a minus before the
// first number applies to all numbers, unless another one has a sign.
func (c *Codec) ParseInterval(text string, fields IntervalFields) (Interval, error) {
	p := intervalParser{text: text, fields: fields, leadingSign: c.style.IntervalMode == SQLStandardIntervals}
	t := strings.TrimSpace(text)
	if strings.HasPrefix(t, "P") || strings.HasPrefix(t, "p") {
		return p.iso(t[1:])
	}
	iv, err := p.words(t)
	d, notDuration := time.ParseDuration(t)
	if notDuration != nil || d.String() != t {
		return iv, err
	}
	switch duration := (Interval{Micros: roundRat(big.NewRat(int64(d), 1000)).Int64()}); {
	case err != nil: // PostgreSQL lacks the units µs and ns
		return duration, nil
	case iv != duration:
		return Interval{}, pgerror.Newf(pgerrcode.InvalidDatetimeFormat, "interval \"%s\" is ambiguous", text).
			WithDetail("In Go the minus applies to the whole duration, but in PostgreSQL only to the first number.").
			WithHint("For the whole duration, write '%s ago'.", t[1:])
	}
	return iv, nil
}

type intervalParser struct {
	text        string
	fields      IntervalFields
	leadingSign bool
	seen        map[string]bool // the units that have occurred
	beyond      bool            // a field of hh:mm:ss or of years-months is out of range
	// The exact sums so far. The fraction of a unit is carried into the next smaller field as it is added.
	months, days, micros big.Int
}

func (p *intervalParser) bad() error {
	if p.beyond {
		return p.overflow()
	}
	return invalidDatetime("interval", p.text)
}

func (p *intervalParser) overflow() error {
	return pgerror.Newf(pgerrcode.IntervalFieldOverflow, "interval field value out of range: \"%s\"", p.text)
}

// words reads the tokens from right to left, as PostgreSQL does. A number takes the unit that follows it. Without one,
// its unit is derived from the field to its right.
func (p *intervalParser) words(t string) (Interval, error) {
	tokens, ok := scanInterval(t)
	if !ok || len(tokens) == 0 {
		return Interval{}, p.bad()
	}
	negate := p.leadingSign && tokens[0][0] == '-' && !slices.ContainsFunc(tokens[1:], isSigned)
	if negate {
		tokens[0] = tokens[0][1:]
	}
	p.seen = map[string]bool{}
	ago := false
	unit := cmp.Or(p.fields.Unit, "second")
	for _, tok := range slices.Backward(tokens) {
		switch {
		case tok == "ago":
			ago, unit = true, ""
		case isLetter(tok[0]):
			if unit = intervalUnitName(tok); unit == "" {
				return Interval{}, p.bad()
			}
		case strings.Contains(tok, ":"):
			if !p.clock(tok) || !p.first("hour", "minute", "second", "millisecond", "microsecond") {
				return Interval{}, p.bad()
			}
			unit = "day"
		case strings.Contains(strings.TrimLeft(tok, "+-"), "-"):
			if !p.yearMonth(tok) || !p.first("month") {
				return Interval{}, p.bad()
			}
			unit = "month"
		default:
			units := []string{unit}
			if unit == "second" && strings.Contains(tok, ".") {
				units = []string{"second", "millisecond", "microsecond"}
			}
			if !p.add(tok, unit) || !p.first(units...) {
				return Interval{}, p.bad()
			}
			if unit == "hour" {
				unit = "day"
			}
		}
	}
	if len(p.seen) == 0 {
		return Interval{}, p.bad()
	}
	return p.result(negate != ago)
}

// The method first records that the given units have been supplied. ok is false if one of them was supplied before.
func (p *intervalParser) first(units ...string) (ok bool) {
	for _, u := range units {
		if p.seen[u] {
			return false
		}
		p.seen[u] = true
	}
	return true
}

func isSigned(token string) bool { return token[0] == '-' || token[0] == '+' }

// scanInterval splits the text into numbers and words. Blanks may follow a sign. Other punctuation only separates
// tokens.
func scanInterval(t string) ([]string, bool) {
	var tokens []string
	for i := 0; i < len(t); {
		if len(tokens) > maxDatetimeParts {
			return nil, false
		}
		start, c, sign := i, t[i], ""
		switch {
		case isLetter(c):
			i = span(t, i, isLetter)
			word, zoneMarks := strings.ToLower(t[start:i]), "-+/.0123456789"
			if len(word) == 1 || word == "mon" { // a number may follow at once, as in 1h30m
				zoneMarks = "-/."
			}
			if i < len(t) && strings.IndexByte(zoneMarks, t[i]) >= 0 { // a date or a time zone
				return nil, false
			}
			tokens = append(tokens, word)
			continue
		case c == '+' || c == '-':
			sign = t[i : i+1]
			i = span(t, i+1, isSpace)
			start = i
			if i == len(t) || !isDigit(t[i]) {
				return nil, false
			}
		case isDigit(c) || c == '.':
		case isSpace(c) || c > ' ' && c < 0x7f:
			i++
			continue
		default:
			return nil, false
		}
		years := false // whether this is an unsigned years-months, which ends at a point or colon
		for i++; i < len(t) && (isDigit(t[i]) || !years && (t[i] == '.' || t[i] == ':') || t[i] == '-' && isDigit(t[i-1])); i++ {
			years = years || sign == "" && t[i] == '-'
		}
		tokens = append(tokens, sign+t[start:i])
	}
	return tokens, true
}

// intervalUnits has the length of each unit, and its other spellings.
var intervalUnits = map[string]struct {
	length    wideInterval
	spellings string
}{
	"microsecond": {wideInterval{micros: 1}, "us usec usecs usecond useconds microsecs microsec microsecon"},
	"millisecond": {wideInterval{micros: 1000}, "ms msec msecs mseconds msecond millisecon"},
	"second":      {wideInterval{micros: MicrosPerSecond}, "seconds sec secs s"},
	"minute":      {wideInterval{micros: MicrosPerMinute}, "minutes min mins m"},
	"hour":        {wideInterval{micros: MicrosPerHour}, "hours hr hrs h"},
	"day":         {wideInterval{days: 1}, "days d"},
	"week":        {wideInterval{days: 7}, "weeks w"},
	"month":       {wideInterval{months: 1}, "months mon mons"},
	"year":        {wideInterval{months: 12}, "years y yr yrs"},
	"decade":      {wideInterval{months: 120}, "decades dec decs"},
	"century":     {wideInterval{months: 1200}, "centuries cent c"},
	"millennium":  {wideInterval{months: 12000}, "millennia mil mils"},
}

// intervalUnitName returns the unit that a word stands for, or "". Only the first ten letters count.
func intervalUnitName(word string) string {
	word = word[:min(len(word), 10)]
	for name, unit := range intervalUnits {
		if word == name || slices.Contains(strings.Fields(unit.spellings), word) {
			return name
		}
	}
	return ""
}

// add adds number times unit. A fraction of a month becomes days, at 30 a month, and a fraction of a day becomes µs.
func (p *intervalParser) add(number, unit string) bool {
	if number == "." { // PostgreSQL reads a lone point as zero
		number = "0"
	}
	n, ok := new(big.Rat).SetString(strings.TrimPrefix(number, "+"))
	u, known := intervalUnits[unit]
	if !ok || !known || strings.ContainsAny(number, "eE/_") {
		return false
	}
	switch {
	case u.length.months != 0:
		p.addMonths(n.Mul(n, big.NewRat(u.length.months, 1)), u.length.months == 1)
	case u.length.days != 0:
		p.addDays(n.Mul(n, big.NewRat(u.length.days, 1)))
	default:
		p.addMicros(n.Mul(n, big.NewRat(u.length.micros, 1)))
	}
	return true
}

func (p *intervalParser) addMonths(n *big.Rat, spill bool) {
	if !spill { // a fraction of years gives whole months, rounded
		p.months.Add(&p.months, roundRat(n))
		return
	}
	whole, frac := splitRat(n)
	p.months.Add(&p.months, whole)
	if frac.Sign() != 0 {
		p.addDays(frac.Mul(frac, big.NewRat(30, 1)))
	}
}

func (p *intervalParser) addDays(n *big.Rat) {
	whole, frac := splitRat(n)
	p.days.Add(&p.days, whole)
	if frac.Sign() != 0 {
		p.addMicros(frac.Mul(frac, big.NewRat(MicrosPerDay, 1)))
	}
}

func (p *intervalParser) addMicros(n *big.Rat) { p.micros.Add(&p.micros, roundRat(n)) }

func splitRat(n *big.Rat) (whole *big.Int, frac *big.Rat) {
	whole = new(big.Int).Quo(n.Num(), n.Denom())
	return whole, new(big.Rat).Sub(n, new(big.Rat).SetInt(whole))
}

// roundRat rounds half to even, as rint does.
func roundRat(n *big.Rat) *big.Int {
	whole, frac := splitRat(n)
	twice := frac.Mul(frac, big.NewRat(2, 1))
	switch cmp := new(big.Rat).Abs(twice).Cmp(big.NewRat(1, 1)); {
	case cmp > 0, cmp == 0 && whole.Bit(0) == 1:
		whole.Add(whole, big.NewInt(int64(twice.Sign())))
	}
	return whole
}

// clock adds [-]hh:mm[:ss[.f]].
func (p *intervalParser) clock(tok string) bool {
	neg := tok[0] == '-'
	parts := strings.SplitN(strings.TrimLeft(tok, "+-"), ":", 4)
	if len(parts) > 3 {
		return false
	}
	if len(parts) == 2 && (p.fields.Minutes || strings.Contains(parts[1], ".")) { // mm:ss.f
		parts = append([]string{"0"}, parts...)
	}
	sum := new(big.Rat)
	for i, unit := range []int64{MicrosPerHour, MicrosPerMinute, MicrosPerSecond}[:len(parts)] {
		n, ok := new(big.Rat).SetString(parts[i])
		if i > 0 && parts[i] == "" || i == 2 && parts[i] == "." { // "1:"
			n, ok = new(big.Rat), true
		}
		p.beyond = ok && i > 0 && n.Cmp(big.NewRat([]int64{0, 60, 61}[i], 1)) >= 0
		if !ok || p.beyond || i < 2 && !n.IsInt() {
			return false
		}
		sum.Add(sum, n.Mul(n, big.NewRat(unit, 1)))
	}
	if neg {
		sum.Neg(sum)
	}
	p.addMicros(sum)
	return true
}

// yearMonth adds [-]years-months of the SQL standard.
func (p *intervalParser) yearMonth(tok string) bool {
	neg := tok[0] == '-'
	years, months, _ := strings.Cut(strings.TrimLeft(tok, "+-"), "-")
	digits := span(months, 0, isDigit)
	y, ok1 := new(big.Int).SetString(years, 10)
	m, ok2 := new(big.Int).SetString(months[:digits], 10)
	p.beyond = ok1 && ok2 && m.Cmp(big.NewInt(11)) > 0
	if !ok1 || !ok2 || p.beyond || digits < len(months) {
		return false
	}
	total := m.Add(m, y.Mul(y, big.NewInt(12)))
	if neg {
		total.Neg(total)
	}
	p.months.Add(&p.months, total)
	return true
}

// iso reads what follows the P of ISO 8601: 1Y2M3DT4H5M6S, or 0001-02-03T04:05:06.
func (p *intervalParser) iso(t string) (Interval, error) {
	date, clock, hasClock := strings.Cut(strings.ToUpper(t), "T")
	if date == "" && !hasClock ||
		!p.isoPart(date, "-", "YMWD", "year", "month", "week", "day") || !p.isoPart(clock, ":", "HMS", "hour", "minute", "second") {
		return Interval{}, p.bad()
	}
	return p.result(false)
}

// isoPart reads the date or the time part of an ISO 8601 interval. Either each number is followed by the letter of its
// unit, or the numbers are in the order of the units, with a separator or with fixed widths.
func (p *intervalParser) isoPart(part, separator, letters string, units ...string) bool {
	if part != "" && !strings.ContainsAny(part, letters) {
		return p.isoOrdered(part, separator, slices.DeleteFunc(units, func(unit string) bool { return unit == "week" }))
	}
	for part != "" {
		i := strings.IndexAny(part, letters)
		if i <= 0 || !p.add(part[:i], units[strings.IndexByte(letters, part[i])]) {
			return false
		}
		part = part[i+1:]
	}
	return true
}

func (p *intervalParser) isoOrdered(part, separator string, units []string) bool {
	numbers := strings.SplitN(part[1:], separator, len(units)+1) // the first may have a sign
	numbers[0] = part[:1] + numbers[0]
	sign := part[:skipSign(part, 0)]
	digits := part[len(sign):]
	if n := span(digits, 0, isDigit); len(numbers) == 1 && (separator == "-" && n == 8 || separator == ":" && n == 6) {
		numbers = []string{sign + digits[:n-4], sign + digits[n-4:n-2], sign + digits[n-2:]}
	}
	for i, number := range numbers {
		if i == len(units) || !p.add(number, units[i]) {
			return false
		}
	}
	return true
}

func (p *intervalParser) result(negate bool) (Interval, error) {
	if negate {
		p.months.Neg(&p.months)
		p.days.Neg(&p.days)
		p.micros.Neg(&p.micros)
	}
	if !fits32(&p.months) || !fits32(&p.days) || !p.micros.IsInt64() {
		return Interval{}, p.overflow()
	}
	return Interval{Months: int32(p.months.Int64()), Days: int32(p.days.Int64()), Micros: p.micros.Int64()}, nil
}

func fits32(n *big.Int) bool {
	return n.IsInt64() && n.Int64() >= math.MinInt32 && n.Int64() <= math.MaxInt32
}
