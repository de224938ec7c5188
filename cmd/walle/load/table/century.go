package table

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// yearsAhead limits two-digit years. PostgreSQL reads them as 1970 to 2069. That reading is accepted up to yearsAhead
// years after the current year. A later year is just as likely to be a year of birth, a century earlier.
const yearsAhead = 10

// shortYear returns the year of a date. ok is true only if the text gives the year with two digits.
func shortYear(c *datum.Codec, text string) (year int, ok bool) {
	if yearFirst(text) {
		return 0, false
	}
	days, err := c.ParseDate(text)
	if err != nil {
		return 0, false
	}
	year, _, _ = datum.DateOf(days)
	digits := strconv.Itoa(year)
	return year, year >= 1970 && year < 2070 && !strings.Contains(text, digits) && strings.Contains(text, digits[2:])
}

// yearSince returns the earliest year that has the same last two digits as the given year and is not before the
// parameter first.
func yearSince(first, year int) int { return first + ((year-first)%100+100)%100 }

// checkCentury refuses a two-digit year whose century is in doubt. v is the text parsed as type t.
func (p *pass) checkCentury(order int, t datum.OID, text string, v datum.Value) error {
	days, first := v.Int(), p.options.YearsFrom
	if t != datum.DateOID {
		days /= datum.MicrosPerDay
	}
	if first == 0 && days < p.farDay { // a shortcut that saves nearly all values a second parse
		return nil
	}
	switch year, short := shortYear(p.utc[order], text); {
	case !short, first != 0 && yearSince(first, year) == year:
		return nil
	case first != 0:
		return fmt.Errorf("%s needs a year of four digits: --years-from does not apply to it", shown(text))
	default:
		return fmt.Errorf("%s may be in %d or in %d. Name the earliest year that two digits stand for: --years-from %d, "+
			"or --years-from 1970", shown(text), year-100, year, p.farYear-100)
	}
}

var digitRun = regexp.MustCompile(`\d+`)

// withCentury expands a two-digit year to four digits, choosing among the hundred years that begin with first.
func withCentury(c *datum.Codec, text string, first int) string {
	year, short := shortYear(c, text)
	if !short {
		return text
	}
	days, _ := c.ParseDate(text)
	for _, at := range digitRun.FindAllStringIndex(text, 4) {
		with := func(year int) string { return text[:at[0]] + strconv.Itoa(year) + text[at[1]:] }
		if same, err := c.ParseDate(with(year)); err == nil && same == days { // so these digits are the year
			return with(yearSince(first, year))
		}
	}
	return text
}
