package admin

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/internal/units"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// flagOption reads a boolean. An option without a value means true, as for a table's options in PostgreSQL.
func flagOption(stmt sql.Statement, opt sql.Option) (bool, error) {
	on, ok := settings.ParseBool(cmp.Or(opt.Value, "true"))
	if !ok {
		return false, sql.InvalidValue(stmt, opt, "It is true or false.")
	}
	return on, nil
}

func replicasOption(stmt sql.Statement, opt sql.Option) (int, error) {
	n, err := strconv.Atoi(opt.Value)
	if err != nil || n < 1 {
		return 0, sql.InvalidValue(stmt, opt, "It is a number of nodes, such as 3.")
	}
	return n, nil
}

func membersOption(stmt sql.Statement, opt sql.Option) ([]string, error) {
	names, err := memberNames(opt.Value)
	if err != nil {
		return nil, sql.InvalidValue(stmt, opt, "Name the nodes like '{n1,n2,n3}'.")
	}
	return names, nil
}

// regionNames parses a list of regions such as '{eu,us}'. The empty list '{}' allows all regions.
func regionNames(stmt sql.Statement, opt sql.Option) ([]string, error) {
	if strings.Trim(opt.Value, " {}") == "" {
		return nil, nil
	}
	names, err := memberNames(opt.Value)
	if err != nil {
		return nil, sql.InvalidValue(stmt, opt, "Name the regions like '{eu,us}'.")
	}
	return names, nil
}

// noLimit is the option value that means "no limit", as in PostgreSQL and Kafka.
const noLimit = "-1"

// ageOption parses how long entries are kept. It requires an unambiguous unit, because a mistaken one could delete
// nearly all entries.
func ageOption(stmt sql.Statement, opt sql.Option) (time.Duration, error) {
	if opt.Value == noLimit {
		return state.NoLimit, nil
	}
	age, ok := parseDuration(opt.Value)
	switch {
	case !ok || age < time.Millisecond:
		return 0, sql.InvalidValue(stmt, opt, "Give a time such as '7d', '12h' or '2 weeks', or -1 for no limit.")
	case lacksUnit(opt.Value):
		return 0, sql.InvalidValue(stmt, opt, "Give the time a unit, as in '7d', '12h' or '500ms'. A number alone may be meant as milliseconds, seconds or days.")
	case units.IsAmbiguous(opt.Value):
		return 0, sql.InvalidValue(stmt, opt, "Write the unit out, as in '6min' or '6 months'. The unit m may be meant as minutes or months.")
	}
	return age, nil
}

// leadingZeros matches the zeros that would make the number of a setting octal: '030d' means 30 days, not 24.
var leadingZeros = regexp.MustCompile(`^(\s*[-+]?)0+([0-9])`)

// parseDuration parses an option's duration. It accepts the syntax of a setting, without octal numbers, and that of
// an interval.
func parseDuration(text string) (time.Duration, bool) {
	if d, ok := settings.ParseDuration(leadingZeros.ReplaceAllString(text, "$1$2")); ok {
		return d, true
	}
	return parseInterval(text)
}

// lacksUnit reports whether a text is only a number.
func lacksUnit(text string) bool {
	_, isNumber := settings.ParseNumber(leadingZeros.ReplaceAllString(text, "$1$2"), "")
	return isNumber
}

func parseInterval(text string) (time.Duration, bool) {
	iv, err := datum.NewCodec(datum.DefaultStyle(), nil).ParseInterval(text, datum.IntervalFields{})
	d, ok := Duration(iv)
	return d, ok && err == nil
}

// Duration converts an interval to a duration. As in extract(epoch), a year has 365.25 days and a month has 30. ok is
// false if the interval is too long.
func Duration(iv datum.Interval) (d time.Duration, ok bool) {
	days := 365.25*float64(iv.Months/12) + 30*float64(iv.Months%12) + float64(iv.Days)
	ms := days*24*3600*1000 + float64(iv.Micros)/1000
	return time.Duration(ms * float64(time.Millisecond)), math.Abs(ms) < 1<<41
}

// bytesOption reads how much of a stream is kept: a size with a unit, such as GB or GiB.
func bytesOption(stmt sql.Statement, opt sql.Option) (int64, error) {
	if opt.Value == noLimit {
		return state.NoLimit, nil
	}
	n, ok := size.Parse(opt.Value)
	if !ok {
		return 0, sql.InvalidValue(stmt, opt, "Give a size such as '10GB' or '512MB', or -1 for no limit.")
	}
	if !strings.HasSuffix(strings.TrimSpace(opt.Value), "B") {
		return 0, sql.InvalidValue(stmt, opt, "Give the size a unit, as in '10GB', '512MB' or '4096B'. A number alone may be meant as bytes, megabytes or gigabytes.")
	}
	return int64(n), nil
}

// LeaseOption reads a lease, which is in milliseconds unless it has a unit.
func LeaseOption(stmt sql.Statement, opt sql.Option) (time.Duration, error) {
	lease, ok := parseDuration(opt.Value)
	if !ok || lease < state.LeaseMin || lease > state.LeaseMax {
		return 0, &pgerror.Error{
			Code:     pgerrcode.InvalidParameterValue,
			Message:  fmt.Sprintf("invalid value for option \"%s\": \"%s\"", opt.Name, opt.Value),
			Hint:     fmt.Sprintf("A lease is from %v to %v, such as '10s'.", state.LeaseMin, state.LeaseMax),
			Position: stmt.Position(opt.Location),
		}
	}
	return lease, nil
}

func maxLeaseOption(stmt sql.Statement, opt sql.Option) (time.Duration, error) {
	if opt.Value == noLimit {
		return state.NoLimit, nil
	}
	return LeaseOption(stmt, opt)
}

// CheckLease returns an error if lease exceeds the stream's max_lease. A maxLease of 0 or less means no limit.
func CheckLease(lease, maxLease time.Duration) error {
	if maxLease <= 0 || lease <= maxLease {
		return nil
	}
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "lease of %v exceeds the stream's max_lease of %v", lease, maxLease).
		WithHint("Use a shorter lease, or have the stream's owner raise max_lease.")
}

// memberNames parses a list of node names, with or without braces: '{n1,n2}' or 'n1,n2'.
func memberNames(text string) ([]string, error) {
	if !strings.HasPrefix(text, "{") {
		text = "{" + text + "}"
	}
	v, err := datum.NewCodec(datum.DefaultStyle(), nil).ParseText(datum.TextArrayOID, text)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range v.Array().Elems {
		if e.IsNull() || e.Str() == "" {
			return nil, errors.New("a member without a name")
		}
		names = append(names, e.Str())
	}
	if names == nil {
		return nil, errors.New("no members")
	}
	return names, nil
}
