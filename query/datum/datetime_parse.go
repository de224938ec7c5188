package datum

import (
	"cmp"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// The input functions of date, time, timestamp and timestamptz.

// Clock gives the transaction's time to inputs like 'now' and 'today'.
type Clock func() time.Time

func (c *Codec) now() time.Time {
	if c.Now == nil {
		return time.Unix(epochUnix, 0)
	}
	return c.Now()
}

// endOf is the timestamp that epoch, infinity or -infinity names.
func endOf(word string) int64 {
	switch word {
	case "infinity":
		return Infinity
	case "-infinity":
		return NegInfinity
	}
	return -epochUnix * MicrosPerSecond
}

// ParseTimestamp reads a timestamp without time zone; a zone in the text is ignored.
func (c *Codec) ParseTimestamp(text string) (int64, error) {
	return c.parseTimestamp("timestamp", text, time.UTC)
}

// ParseTimestamptz reads a timestamp with time zone. If the text names no zone, the session's zone applies.
func (c *Codec) ParseTimestamptz(text string) (int64, error) {
	return c.parseTimestamp("timestamp with time zone", text, nil)
}

func (c *Codec) parseTimestamp(typeName, text string, forcedZone *time.Location) (int64, error) {
	r, err := c.readDatetime(typeName, text)
	if err != nil {
		return 0, err
	}
	if r.end != "" {
		return endOf(r.end), nil
	}
	us, ok := r.civil.timestampIn(cmp.Or(forcedZone, r.zone, c.style.Location))
	if !ok {
		return 0, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "timestamp out of range: \"%s\"", text)
	}
	return us, nil
}

// ParseDate reads a date; a time in the text is ignored.
func (c *Codec) ParseDate(text string) (int64, error) {
	r, err := c.readDatetime("date", text)
	if err != nil {
		return 0, err
	}
	if r.end != "" {
		return TimestampToDate(endOf(r.end)), nil
	}
	days := DayNumber(r.civil.Year, r.civil.Month, r.civil.Day)
	if !ValidDate(days) {
		return 0, pgerror.Newf(pgerrcode.DatetimeFieldOverflow, "date out of range: \"%s\"", text)
	}
	return days, nil
}

// ParseTime reads a time of day; a date and a zone in the text are ignored.
func (c *Codec) ParseTime(text string) (int64, error) {
	r, err := c.readDatetime("time", text)
	if err != nil {
		return 0, err
	}
	return r.civil.TimeOfDay(), nil
}
