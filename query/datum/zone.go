package datum

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // a zone must not be unknown because the machine has no database

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// SettingZone finds the zone that SET TimeZone names. The name may be a number of hours or an INTERVAL east of UTC, or
// anything that LoadZone accepts except an abbreviation. The name of the result is what SHOW prints.
func SettingZone(name string) (*time.Location, error) {
	if quoted, ok := strings.CutPrefix(name, "INTERVAL '"); ok {
		east, err := NewCodec(DefaultStyle(), nil).ParseInterval(strings.TrimSuffix(quoted, "'"), IntervalFields{})
		if err != nil || east.Months != 0 || east.Days != 0 {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "interval time zone must not include months or days")
		}
		return OffsetZone(int(east.Micros / MicrosPerSecond))
	}
	if hours, err := strconv.ParseFloat(strings.TrimSpace(name), 64); err == nil && hours > -168 && hours < 168 {
		return OffsetZone(int(hours * 3600))
	}
	return loadZone(name)
}

// OffsetZone returns the fixed zone with the given offset, in seconds east of UTC. The zone has the name that
// PostgreSQL gives it, such as <-03>+03.
func OffsetZone(east int) (*time.Location, error) {
	signs, seconds := "+-", east
	if east < 0 {
		signs, seconds = "-+", -east
	}
	text := fmt.Sprintf("%02d", seconds/3600)
	for _, part := range []int{seconds / 60 % 60, seconds % 60} {
		if part != 0 || part == 0 && seconds%60 != 0 {
			text += fmt.Sprintf(":%02d", part)
		}
	}
	return loadZone("<" + signs[:1] + text + ">" + signs[1:] + text)
}

// LoadZone finds the zone that AT TIME ZONE names: a name of the tz database in any case,
// an abbreviation, or an offset in POSIX's sense (west positive).
func LoadZone(name string) (*time.Location, error) {
	if loc, ok := abbreviation(strings.ToLower(name)); ok {
		return loc, nil
	}
	return loadZone(name)
}

func loadZone(name string) (*time.Location, error) {
	if loc, ok := namedZone(name); ok {
		return loc, nil
	}
	if loc, ok := posixZone(name); ok {
		return loc, nil
	}
	return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "time zone \"%s\" not recognized", name)
}

// zoneSpellings maps the names of zones in lower case to those of the tz database.
var zoneSpellings = sync.OnceValue(func() map[string]string {
	spellings := map[string]string{"factory": "Factory"} // a placeholder, which the list omits
	for _, name := range pgdata.Zones() {
		spellings[strings.ToLower(name)] = name
	}
	return spellings
})

// namedZone loads a zone by its name, ignoring case. Only a zone that is newer than the embedded list of names needs
// the correct case.
func namedZone(name string) (*time.Location, bool) {
	if name == "" || strings.EqualFold(name, "local") || strings.Contains(name, "..") {
		return nil, false
	}
	loc, err := time.LoadLocation(cmp.Or(zoneSpellings()[strings.ToLower(name)], name))
	return loc, err == nil
}

// LoadZoneEast is like LoadZone, but a positive offset means east of UTC, as in make_timestamptz.
func LoadZoneEast(name string) (*time.Location, error) {
	if off, ok := scanOffset(name); ok {
		return time.FixedZone("", off), nil
	}
	if name != "" && (name[0] == '+' || name[0] == '-') {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "numeric time zone \"%s\" out of range", name)
	}
	if name != "" && isDigit(name[0]) {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid input syntax for type numeric time zone: \"%s\"", name).
			WithHint("Numeric time zones must have \"-\" or \"+\" as first character.")
	}
	return LoadZone(name)
}

// scanOffset reads +hh, -hhmm, +hh:mm[:ss] as seconds east of UTC.
func scanOffset(s string) (seconds int, ok bool) {
	if len(s) < 2 || s[0] != '+' && s[0] != '-' {
		return 0, false
	}
	parts := strings.Split(s[1:], ":")
	if len(parts) == 1 && len(parts[0]) > 2 {
		p := parts[0]
		parts = []string{p[:len(p)-2], p[len(p)-2:]}
	}
	if len(parts) > 3 {
		return 0, false
	}
	for i, unit := range []int{3600, 60, 1}[:len(parts)] {
		n, ok := smallInt(parts[i])
		if i > 0 && parts[i] == "" { // "+1:"
			n, ok = 0, true
		}
		if !ok || i > 0 && n >= 60 || i == 0 && n > 15 {
			return 0, false
		}
		seconds += n * unit
	}
	if s[0] == '-' {
		seconds = -seconds
	}
	return seconds, true
}

func smallInt(s string) (int, bool) {
	n, err := strconv.ParseUint(s, 10, 32)
	return int(n), err == nil && len(s) <= 9
}

// ZoneOffset returns the offset of loc at a given timestamptz, in seconds east of UTC.
func ZoneOffset(us int64, loc *time.Location) (seconds int, abbrev string) {
	if loc == msk {
		return mskOffset(TimeOf(us)), "MSK"
	}
	abbrev, seconds = TimeOf(us).In(loc).Zone()
	return seconds, abbrev
}

// ToLocal turns a timestamptz into the wall clock of loc.
func ToLocal(us int64, loc *time.Location) int64 {
	if us == Infinity || us == NegInfinity || loc == time.UTC {
		return us
	}
	off, _ := ZoneOffset(us, loc)
	return us + int64(off)*MicrosPerSecond
}

// FromLocal converts a local time in loc to a timestamptz. If a clock change skips the local time, FromLocal uses the
// offset from before the change. If the local time occurs twice, it uses the offset from after the change.
func FromLocal(us int64, loc *time.Location) int64 {
	switch {
	case us == Infinity || us == NegInfinity || loc == time.UTC:
		return us
	case loc == msk: // use the offset that MSK had at this local time in Moscow
		return us - int64(mskOffset(TimeOf(FromLocal(us, moscow()))))*MicrosPerSecond
	}
	before := spanAt(us-MicrosPerDay, loc)
	return before.fromLocal(us)
}
