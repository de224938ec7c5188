package datum

import (
	"strings"
	"time"
)

// parseISO reads the usual form of a date or a timestamp, such as 2024-01-31 or 2024-01-31T09:30:00.5+01:00, many
// times faster than readDatetime. It gives up on any other text, valid or not.
func (c *Codec) parseISO(t OID, s string) (v Value, ok bool) {
	if len(s) < len("2024-01-31") || s[4] != '-' || s[7] != '-' {
		return Null, false
	}
	century, year, month, day := twoDigits(s, 0), twoDigits(s, 2), twoDigits(s, 5), twoDigits(s, 8)
	if century < 1 || year < 0 || month < 1 || month > 12 || day < 1 || day > DaysIn(100*century+year, month) {
		return Null, false
	}
	days := DayNumber(100*century+year, month, day)
	if t == DateOID {
		return Days(days), len(s) == len("2024-01-31")
	}
	clock, zone, ok := cutISOClock(s[10:])
	us := days*MicrosPerDay + clock
	switch {
	case !ok:
		return Null, false
	case t == TimestampOID:
		return Micros(us), zone == ""
	case zone == "":
		return Micros(FromLocal(us, c.style.Location)), true
	}
	east, ok := parseISOOffset(zone)
	return Micros(us - east.Microseconds()), ok
}

// IsAbsoluteTime reports whether a text has the form 2024-01-31T09:30:00.5+01:00, whose meaning depends on no setting.
func IsAbsoluteTime(s string) bool {
	if len(s) < len("2024-01-31") || s[4] != '-' || s[7] != '-' || min(twoDigits(s, 0), twoDigits(s, 2), twoDigits(s, 5), twoDigits(s, 8)) < 0 {
		return false
	}
	_, rest, hasClock := cutISOClock(s[10:])
	zone := strings.TrimLeft(rest, "0123456789") // nanoseconds
	if len(zone) == len("+0100") {
		zone = zone[:3] + ":" + zone[3:]
	}
	_, hasOffset := parseISOOffset(zone)
	return hasClock && hasOffset
}

// twoDigits returns the number at a position, or -1.
func twoDigits(s string, at int) int {
	if !isDigit(s[at]) || !isDigit(s[at+1]) {
		return -1
	}
	return int(s[at]-'0')*10 + int(s[at+1]-'0')
}

func cutISOClock(s string) (us int64, rest string, ok bool) {
	if len(s) < len(" 09:30:00") || s[0] != ' ' && s[0] != 'T' || s[3] != ':' || s[6] != ':' {
		return 0, "", s == ""
	}
	hour, minute, second := twoDigits(s, 1), twoDigits(s, 4), twoDigits(s, 7)
	if uint(hour) > 23 || uint(minute) > 59 || uint(second) > 59 {
		return 0, "", false
	}
	us, rest = int64((hour*60+minute)*60+second)*MicrosPerSecond, s[9:]
	if len(rest) > 1 && rest[0] == '.' && isDigit(rest[1]) {
		rest = rest[1:]
		for unit := int64(MicrosPerSecond / 10); unit > 0 && rest != "" && isDigit(rest[0]); unit /= 10 {
			us, rest = us+int64(rest[0]-'0')*unit, rest[1:]
		}
	}
	return us, rest, true
}

// parseISOOffset reads Z, +01 or -03:30.
func parseISOOffset(s string) (east time.Duration, ok bool) {
	if len(s) != len("+01") && (len(s) != len("+01:00") || s[3] != ':') || s[0] != '+' && s[0] != '-' {
		return 0, s == "Z"
	}
	hours, minutes := twoDigits(s, 1), 0
	if len(s) > len("+01") {
		minutes = twoDigits(s, 4)
	}
	east = time.Duration(hours*60+minutes) * time.Minute
	if s[0] == '-' {
		east = -east
	}
	return east, uint(hours) <= 15 && uint(minutes) <= 59
}
