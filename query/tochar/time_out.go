package tochar

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// A Moment is what a template can show of a timestamp or an interval.
type Moment struct {
	datum.Civil       // of an interval: its years, months, days and time
	Days        int64 // since 2000-01-01, not for an interval
	Interval    bool
	// Zone and Offset are set only for a timestamp with time zone. Zone is the zone's abbreviation, and Offset is in
	// seconds east of UTC.
	Zone   string
	Offset int
}

// MomentOf takes a timestamp apart.
func MomentOf(us int64) Moment {
	c := datum.CivilOf(us)
	return Moment{Civil: c, Days: datum.DayNumber(c.Year, c.Month, c.Day)}
}

// MomentOfInterval takes an interval apart.
func MomentOfInterval(iv datum.Interval) Moment {
	rest := iv.Micros
	m := Moment{Interval: true, Civil: datum.Civil{Year: int(iv.Months / 12), Month: int(iv.Months % 12), Day: int(iv.Days)}}
	m.Hour, rest = int(rest/datum.MicrosPerHour), rest%datum.MicrosPerHour
	m.Minute, rest = int(rest/datum.MicrosPerMinute), rest%datum.MicrosPerMinute
	m.Second, m.Micros = int(rest/datum.MicrosPerSecond), int(rest%datum.MicrosPerSecond)
	return m
}

var (
	months   = datum.MonthNames[:]
	weekdays = datum.DayNames[:]
	romans   = strings.Fields("I II III IV V VI VII VIII IX X XI XII")
)

// Time is a template of to_char for timestamps and intervals.
type Time struct {
	text  string
	nodes []node
}

// NewTime reads a template, and keeps its text.
func NewTime(text string) *Time {
	return &Time{text: text, nodes: parse(text, timeKeywords, true)}
}

// Format is to_char.
func (t *Time) Format(m Moment) (string, error) {
	var b strings.Builder
	b.Grow(len(t.text) + 8)
	for _, n := range t.nodes {
		if n.kind != action {
			b.WriteString(n.text)
			continue
		}
		text, err := m.field(n)
		if err != nil {
			return "", err
		}
		b.WriteString(text)
	}
	return b.String(), nil
}

// field is what a keyword shows.
func (m Moment) field(n node) (string, error) {
	key := strings.ToUpper(n.text)
	if m.Interval && strings.Contains(" A.D. AD B.C. BC DAY DY D ID OF TZ TZH TZM MONTH MON ", " "+key+" ") {
		return "", pgerror.Newf(pgerrcode.InvalidDatetimeFormat, "invalid format specification for an interval value").
			WithHint("Intervals are not tied to specific calendar dates.")
	}
	if text, ok := m.word(n, key); ok {
		return text, nil
	}
	number, ok := m.number(n, key)
	if ok && n.ordinal != "" {
		number += ordinal(number, n.ordinal)
	}
	return number, nil
}

// cased returns s in the same letter case as the keyword in the parameter like: MONTH, Month or month.
func cased(s, like string) string {
	switch {
	case like == strings.ToLower(like):
		return strings.ToLower(s)
	case like == strings.ToUpper(like):
		return strings.ToUpper(s)
	}
	return s
}

// word formats the fields that are shown as words. ok is false for all other fields.
func (m Moment) word(n node, key string) (string, bool) {
	padded := func(s string, width int) string {
		if n.fill || n.local {
			return cased(s, n.text)
		}
		return fmt.Sprintf("%-*s", width, cased(s, n.text))
	}
	switch key {
	case "AM", "PM", "A.M.", "P.M.":
		half := "AM"
		if m.Hour%24 >= 12 {
			half = "PM"
		}
		return dotted(half, n.text), true
	case "AD", "BC", "A.D.", "B.C.":
		era := "AD"
		if m.Year <= 0 {
			era = "BC"
		}
		return dotted(era, n.text), true
	case "MONTH":
		return padded(months[m.Month-1], 9), true
	case "MON":
		return cased(months[m.Month-1][:3], n.text), true
	case "DAY":
		return padded(weekdays[datum.Weekday(m.Days)], 9), true
	case "DY":
		return cased(weekdays[datum.Weekday(m.Days)][:3], n.text), true
	case "RM":
		if m.Month == 0 && m.Year == 0 {
			return "", true
		}
		return padded(m.roman(), 4), true
	case "TZ":
		return cased(m.Zone, n.text), true
	case "FX":
		return "", true
	}
	return "", false
}

func dotted(s, like string) string {
	if strings.Contains(like, ".") {
		s = s[:1] + "." + s[1:] + "."
	}
	return cased(s, like)
}

// roman returns the month as a Roman numeral. The months of a negative interval count back from December.
func (m Moment) roman() string {
	switch {
	case m.Month == 0 && m.Year >= 0:
		return romans[11]
	case m.Month == 0:
		return romans[0]
	case m.Month < 0:
		return romans[12+m.Month]
	}
	return romans[m.Month-1]
}

// digits pads v with leading zeros to width characters, including the sign.
func digits(v, width int) string {
	if v < 0 {
		return fmt.Sprintf("%0*d", width, v)
	}
	s := strconv.Itoa(v)
	if missing := width - len(s); missing > 0 {
		s = "000000"[:missing] + s
	}
	return s
}

// number formats the fields that are shown as numbers. ok is false if nothing is shown.
func (m Moment) number(n node, key string) (string, bool) {
	// The function two pads a number to two digits, or to three characters if it has a sign.
	two := func(v, sign int) string {
		switch {
		case n.fill:
			return strconv.Itoa(v)
		case sign >= 0:
			return digits(v, 2)
		}
		return digits(v, 3)
	}
	switch key {
	case "HH", "HH12":
		return two(cmp.Or(m.Hour%12, 12), m.Hour), true
	case "HH24":
		return two(m.Hour, m.Hour), true
	case "MI":
		return two(m.Minute, m.Minute), true
	case "SS":
		return two(m.Second, m.Second), true
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		places := int(key[2] - '0')
		return digits(m.Micros/int(math.Pow10(6-places)), places), true
	case "MS":
		return digits(m.Micros/1000, 3), true
	case "US":
		return digits(m.Micros, 6), true
	case "SSSS", "SSSSS":
		return fmt.Sprint(m.Hour*3600 + m.Minute*60 + m.Second), true
	case "TZH":
		return fmt.Sprintf("%c%02d", sign(m.Offset), abs(m.Offset)/3600), true
	case "TZM":
		return fmt.Sprintf("%02d", abs(m.Offset)%3600/60), true
	case "OF":
		return m.offset(n.fill), true
	}
	return m.dateNumber(n, key, two)
}

func (m Moment) dateNumber(n node, key string, two func(v, sign int) string) (string, bool) {
	switch key {
	case "MM":
		return two(m.Month, m.Month), true
	case "DD":
		return two(m.Day, 0), true
	case "DDD", "IDDD":
		day := m.yearDay()
		if key == "IDDD" {
			day = m.isoYearDay()
		}
		if n.fill {
			return fmt.Sprint(day), true
		}
		return fmt.Sprintf("%03d", day), true
	case "D":
		return fmt.Sprint(datum.Weekday(m.Days) + 1), true
	case "ID":
		return fmt.Sprint((datum.Weekday(m.Days)+6)%7 + 1), true
	case "WW":
		return two((m.yearDay()-1)/7+1, 0), true
	case "IW":
		return two(m.isoWeek(), 0), true
	case "W":
		return fmt.Sprint((m.Day-1)/7 + 1), true
	case "Q":
		if m.Month == 0 {
			return "", false
		}
		return fmt.Sprint((m.Month-1)/3 + 1), true
	case "J":
		return fmt.Sprint(julianOf(m.Year, m.Month, m.Day)), true
	case "CC":
		c := m.century()
		return two(c, c), true
	}
	return m.yearNumber(n, key)
}

func (m Moment) yearNumber(n node, key string) (string, bool) {
	year := m.shownYear(m.Year)
	if key[0] == 'I' {
		year = m.shownYear(m.isoYear())
	}
	padded := func(v, width int) string {
		if n.fill {
			return fmt.Sprint(v)
		}
		if m.shownYear(m.Year) < 0 { // the calendar year decides the width even for IYYY
			width++
		}
		return digits(v, width)
	}
	switch key {
	case "Y,YYY":
		thousands := year / 1000
		return fmt.Sprintf("%d,%03d", thousands, year-thousands*1000), true
	case "YYYY", "IYYY":
		return padded(year, 4), true
	case "YYY", "IYY":
		return padded(year%1000, 3), true
	case "YY", "IY":
		return padded(year%100, 2), true
	}
	return fmt.Sprint(year % 10), true
}

// shownYear converts an astronomical year to the year that is shown. There is no year 0, which is 1 BC.
func (m Moment) shownYear(year int) int {
	if m.Interval || year > 0 {
		return year
	}
	return -(year - 1)
}

func (m Moment) century() int {
	switch {
	case m.Interval:
		return m.Year / 100
	case m.Year > 0:
		return (m.Year-1)/100 + 1
	}
	return m.Year/100 - 1
}

func (m Moment) yearDay() int {
	if m.Interval {
		return int(int32((m.Year*12+m.Month)*30 + m.Day)) // overflows at 32 bits, as in PostgreSQL
	}
	return int(m.Days-datum.DayNumber(m.Year, 1, 1)) + 1
}

// isoYear is PostgreSQL's date2isoyear. It also accepts fields that are not a valid date, such as those of an
// interval.
func (m Moment) isoYear() int {
	day := julianOf(m.Year, m.Month, m.Day)
	switch {
	case day < isoYearStart(m.Year):
		return m.Year - 1
	case day >= isoYearStart(m.Year+1):
		return m.Year + 1
	}
	return m.Year
}

// isoYearStart is the Monday of the week with 4 January.
func isoYearStart(year int) int {
	fourth := julianOf(year, 1, 4)
	return fourth - (fourth%7+7)%7
}

func (m Moment) isoYearDay() int {
	return julianOf(m.Year, m.Month, m.Day) - isoYearStart(m.isoYear()) + 1
}

func (m Moment) isoWeek() int { return (m.isoYearDay()-1)/7 + 1 }

// julianOf is PostgreSQL's date2j. It also accepts fields that are not a valid date.
func julianOf(y, m, d int) int {
	if m > 2 {
		m, y = m+1, y+4800
	} else {
		m, y = m+13, y+4799
	}
	century := y / 100
	// Overflows at 32 bits, as in PostgreSQL.
	return int(int32(y*365 - 32167 + y/4 - century + century/4 + 7834*m/256 + d))
}

func sign(n int) byte {
	if n < 0 {
		return '-'
	}
	return '+'
}

func abs(n int) int { return max(n, -n) }

func (m Moment) offset(fill bool) string {
	width := 2
	if fill {
		width = 0
	}
	s := fmt.Sprintf("%c%0*d", sign(m.Offset), width, abs(m.Offset)/3600)
	if minutes := abs(m.Offset) % 3600 / 60; minutes != 0 {
		s += fmt.Sprintf(":%02d", minutes)
	}
	return s
}
