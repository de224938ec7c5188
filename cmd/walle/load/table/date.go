package table

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/query/datum"
)

// calendar reads dates by PostgreSQL's rules, with one codec for each order of day, month and year.
type calendar [3]*datum.Codec

func newCalendar(zone *time.Location) (c calendar) {
	for order := range c {
		style := datum.DefaultStyle()
		style.DateOrder = datum.DateOrder(order)
		if zone != nil {
			style.Location = zone
		}
		c[order] = datum.NewCodec(style, nil)
	}
	return c
}

// read returns what a text means as a type, in each order.
func (c calendar) read(t datum.OID, text string) (r readings) {
	if yearFirst(text) {
		return readings{text, text, text}
	}
	for order, codec := range c {
		if v, err := codec.ParseText(t, text); err == nil {
			r[order] = string(codec.AppendText(nil, t, v))
		}
	}
	return r
}

func yearFirst(text string) bool { return leadingDigits(text) == 4 && len(text) > 4 && text[4] == '-' }

var (
	// relativeDate matches the words whose meaning would change when a load is resumed.
	relativeDate = regexp.MustCompile(`(?i)\b(now|today|tomorrow|yesterday)\b`)
	// namedMonth matches 15-Jan-24 and Jan 15, 24. The year is last, unless an option or another value shows that it is
	// first. Reading the year last is only a convention, so such a value is no evidence for the order of other dates.
	namedMonth = regexp.MustCompile(`(?i)^(\d\d?[-/. ]*[a-z]{3,9}|[a-z]{3,9}[-/. ]*\d\d?)[-/., ]+\d\d\b`)
	// bareNumber matches numbers that PostgreSQL would split into a year, a month and a day, although they may not be
	// dates.
	bareNumber = regexp.MustCompile(`^(\d{5,7}|\d{9,})([ T.,]|$)|^\d+[.,]\d+$`)
)

// checkDate refuses a text that PostgreSQL reads as a date, but probably not as it was meant.
func checkDate(text string) error {
	switch {
	case yearFirst(text):
	case relativeDate.MatchString(text):
		return fmt.Errorf("%s is not a fixed date", shown(text))
	case bareNumber.MatchString(text):
		return fmt.Errorf("%s is a number, not a date. Save dates as 2024-01-31", shown(text))
	}
	return nil
}

// wordAndOffset matches GMT+1, and also Etc/GMT+1 and a part of 31-Jan-2024.
var wordAndOffset = regexp.MustCompile(`[A-Za-z/_]+[-+]\d`)

// plainOffsets rewrites GMT+1 as +1. PostgreSQL takes any word with a number for a POSIX time zone, which counts hours
// to the west: it reads GMT+1 as -01, and GMT+0100 as a hundred hours.
func plainOffsets(text string) (plain string, err error) {
	if !hasSignAfterLetter(text) {
		return text, nil
	}
	plain = wordAndOffset.ReplaceAllStringFunc(text, func(match string) string {
		word, offset := strings.ToLower(match[:len(match)-2]), match[len(match)-2:]
		isMonth := func(name string) bool { return strings.HasPrefix(strings.ToLower(name), word) }
		switch {
		case word == "gmt", word == "utc", word == "ut":
			return " " + offset
		case word == "am", word == "pm":
			return word + " " + offset
		case !strings.Contains(word, "/") && !slices.ContainsFunc(datum.MonthNames[:], isMonth):
			err = fmt.Errorf("%s has both a time zone and an offset. Keep only one of them", shown(text))
		}
		return match
	})
	return plain, err
}

// hasSignAfterLetter is a quick test that lets most values skip the regular expression.
func hasSignAfterLetter(text string) bool {
	for i := 1; i < len(text); i++ {
		if (text[i] == '+' || text[i] == '-') && text[i-1] >= 'A' {
			return true
		}
	}
	return false
}

// lostPart names the information that is lost when text is converted to type t. The parameter kept is the result of
// that conversion. lostPart returns "" if nothing is lost.
func lostPart(utc *datum.Codec, t datum.OID, text string, kept int64) string {
	switch t {
	case datum.TimeOID: // timestamps count from this day
		if all, err := utc.ParseTimestamptz("2000-01-01 " + text); err != nil || all != kept {
			return "a date or a time zone"
		}
		return ""
	case datum.TimestamptzOID:
		return ""
	case datum.DateOID:
		var err error
		if kept, err = utc.ParseTimestamp(text); err != nil || kept == datum.Infinity || kept == datum.NegInfinity {
			return ""
		}
		if days, _ := utc.ParseDate(text); kept != days*datum.MicrosPerDay {
			return "a time of day"
		}
	}
	if all, err := utc.ParseTimestamptz(text); err == nil && all != kept {
		return "a time zone"
	}
	return ""
}

// dateShape matches the texts for which a new column gets a type of date or time. It does not match versions such as
// 1.2.10.
var dateShape = regexp.MustCompile(`^(?:[A-Za-z]{3,9},? )?(?:` +
	`\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4}|\d\d?/\d\d?/\d\d|` +
	`\d\d?[ -][A-Za-z]{3,9}[ -]\d{4}|\d\d?-[A-Za-z]{3}-\d\d|[A-Za-z]{3,9} \d\d?,? \d{4})` +
	`(?:(?:T|,? )(\d\d?:\d\d(?::\d\d(?:\.\d{1,6}0*)?)?(?: ?[AaPp][Mm])?)( ?(?:Z|UTC|GMT|[-+]\d\d(?::?\d\d)?))?)?$`)

// dateType returns the type of date or time that can hold the text without loss, or 0 if there is none.
func (c calendar) dateType(text string) datum.OID {
	parts := dateShape.FindStringSubmatch(text)
	if parts == nil {
		return 0
	}
	t := datum.DateOID
	if parts[2] != "" {
		t = datum.TimestamptzOID
	} else if parts[1] != "" {
		t = datum.TimestampOID
	}
	for _, codec := range c {
		if _, err := codec.ParseText(t, text); err == nil {
			return t
		}
	}
	return 0
}
