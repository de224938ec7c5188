package settings

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// unit is a unit in which the value of a setting can be given.
type unit struct {
	name string
	size float64 // in bytes, or in microseconds
}

// Units in the order of size.
var (
	memoryUnits = []unit{{"B", 1}, {"kB", 1 << 10}, {"MB", 1 << 20}, {"GB", 1 << 30}, {"TB", 1 << 40}}
	timeUnits   = []unit{{"us", 1}, {"ms", 1e3}, {"s", 1e6}, {"min", 6e7}, {"h", 36e8}, {"d", 864e8}}
)

// unitsOf returns the size of a setting's base unit, and the other units that its values may use.
func unitsOf(own string) (size float64, units []unit) {
	if own == "8kB" { // a block of PostgreSQL
		return 8 << 10, memoryUnits
	}
	for _, units := range [][]unit{memoryUnits, timeUnits} {
		for _, u := range units {
			if u.name == own {
				return u.size, units
			}
		}
	}
	return 1, nil
}

// numberPattern splits a value into a number and its unit.
var numberPattern = regexp.MustCompile(`(?s)^\s*([-+]?(?:0[xX][0-9a-fA-F]+|[0-9]*\.?[0-9]*(?:[eE][-+]?[0-9]+)?))\s*(.*?)\s*$`)

// ParseNumber parses a number with an optional unit, as PostgreSQL does. It also accepts Go's durations. The parameter
// own is the setting's base unit, which is the default unit and the unit of the result.
func ParseNumber(text, own string) (n float64, ok bool) {
	parts := numberPattern.FindStringSubmatch(text)
	n, ok = parseDigits(parts[1])
	if !ok || parts[2] == "" {
		return n, ok
	}
	size, units := unitsOf(own)
	for i, u := range units {
		if u.name != parts[2] {
			continue
		}
		n *= u.size
		if i > 0 { // round to the next smaller unit: 1.23 GB becomes whole MB
			n = math.RoundToEven(n/units[i-1].size) * units[i-1].size
		}
		return n / size, true
	}
	if length, err := time.ParseDuration(strings.TrimSpace(text)); err == nil && slices.Equal(units, timeUnits) {
		return float64(length.Microseconds()) / size, true
	}
	return 0, false
}

func parseDigits(text string) (n float64, ok bool) {
	if whole, err := strconv.ParseInt(text, 0, 64); err == nil {
		return float64(whole), true
	}
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil
}

// ParseDuration reads a duration. A number without a unit means milliseconds.
func ParseDuration(text string) (time.Duration, bool) {
	ms, ok := ParseNumber(text, "ms")
	return time.Duration(ms * float64(time.Millisecond)), ok && math.Abs(ms) < 1<<41
}

// parseNumber checks a text as a number for d, and returns the number as SHOW prints it.
func (d *definition) parseNumber(text string) (string, error) {
	n, ok := ParseNumber(text, d.unit)
	if !ok {
		return "", d.invalid(text, d.unitHint(text))
	}
	if d.kind == settingInteger {
		n = math.RoundToEven(n)
		if n > max(d.max, math.MaxInt32) || n < math.MinInt32 {
			return "", d.invalid(text, "Value exceeds integer range.")
		}
	}
	if n < d.min || n > d.max {
		return "", &pgerror.Error{
			Code: pgerrcode.InvalidParameterValue,
			Message: fmt.Sprintf("%s%s is outside the valid range for parameter \"%s\" (%s .. %s)",
				d.digits(n), strings.TrimSuffix(" "+d.unit, " "), d.name, d.digits(d.min), d.digits(d.max)),
		}
	}
	return d.format(n), nil
}

// unitHint lists the units that d accepts, if the text is a number with a different unit.
func (d *definition) unitHint(text string) string {
	_, units := unitsOf(d.unit)
	if _, ok := parseDigits(numberPattern.FindStringSubmatch(text)[1]); !ok || units == nil {
		return ""
	}
	var names []string
	for _, u := range units {
		names = append(names, `"`+u.name+`"`)
	}
	last := len(names) - 1
	return fmt.Sprintf("Valid units for this parameter are %s, and %s.", strings.Join(names[:last], ", "), names[last])
}

// format prints a number as SHOW does: in the largest unit that leaves it whole.
func (d *definition) format(n float64) string {
	size, units := unitsOf(d.unit)
	for _, u := range slices.Backward(units) {
		there := n * size / u.size
		if whole := math.Round(there); whole > 0 && math.Abs(whole-there) < 1e-8*there {
			return d.digits(whole) + u.name
		}
	}
	return d.digits(n)
}

func (d *definition) digits(n float64) string {
	if d.kind == settingReal {
		return strconv.FormatFloat(n, 'g', 6, 64)
	}
	return strconv.FormatInt(int64(n), 10)
}

// plain returns a value without its unit, as pg_settings shows it.
func (d *definition) plain(value string) string {
	if d.unit == "" {
		return value
	}
	n, _ := ParseNumber(value, d.unit) // the value was checked when it was set
	return d.digits(n)
}
