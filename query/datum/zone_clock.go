package datum

import (
	"math"
	"time"
)

// ZoneClock converts between timestamptz and local time. It caches the span of time in which the last offset is valid.
// That pays because consecutive rows of a log have close times, and looking up an offset takes longer than the rest of
// a conversion. The zero ZoneClock is ready to use. One goroutine at a time may use it.
type ZoneClock struct {
	loc  *time.Location
	at   zoneSpan // the span of the last timestamptz that was converted
	wall zoneSpan // the span of the last local time that was converted
}

// zoneSpan is a period during which a zone's offset does not change.
type zoneSpan struct {
	since, until int64 // µs since 2000-01-01, until exclusive; an open end is the limit of int64
	seconds      int   // east of UTC
	abbrev       string
	next         int // the offset that applies from until on, in seconds east
}

// spanAt returns the span around a time.
func spanAt(us int64, loc *time.Location) zoneSpan {
	t := TimeOf(us).In(loc)
	from, to := t.ZoneBounds()
	s := zoneSpan{since: math.MinInt64, until: math.MaxInt64}
	s.abbrev, s.seconds = t.Zone()
	if !from.IsZero() {
		s.since = MicrosOf(from)
	}
	if !to.IsZero() {
		s.until = MicrosOf(to)
		_, s.next = to.Zone()
	}
	return s
}

func (s *zoneSpan) holds(us int64) bool { return us >= s.since && us < s.until }

// fromLocal converts a local time to a timestamptz. The span must contain the instant one day before that local time.
func (s *zoneSpan) fromLocal(us int64) int64 {
	asBefore, asAfter := us-int64(s.seconds)*MicrosPerSecond, us-int64(s.next)*MicrosPerSecond
	if asAfter < s.until && (asBefore < s.until || asBefore > asAfter) || s.until == math.MaxInt64 {
		return asBefore
	}
	return asAfter
}

// find returns the span of loc that contains the timestamp us. It reuses the span in the parameter have if that span
// contains the timestamp.
func (c *ZoneClock) find(have *zoneSpan, us int64, loc *time.Location) *zoneSpan {
	if c.loc != loc {
		*c = ZoneClock{loc: loc}
	}
	if !have.holds(us) {
		*have = spanAt(us, loc)
	}
	return have
}

// Offset is like ZoneOffset, but uses the cached span.
func (c *ZoneClock) Offset(us int64, loc *time.Location) (seconds int, abbrev string) {
	if loc == msk {
		return ZoneOffset(us, loc)
	}
	s := c.find(&c.at, us, loc)
	return s.seconds, s.abbrev
}

// ToLocal turns a timestamptz into the wall clock of loc.
func (c *ZoneClock) ToLocal(us int64, loc *time.Location) int64 {
	if us == Infinity || us == NegInfinity {
		return us
	}
	seconds, _ := c.Offset(us, loc)
	return us + int64(seconds)*MicrosPerSecond
}

// FromLocal is like the package-level function FromLocal, but uses the cached span.
func (c *ZoneClock) FromLocal(us int64, loc *time.Location) int64 {
	if us == Infinity || us == NegInfinity || loc == msk {
		return FromLocal(us, loc)
	}
	return c.find(&c.wall, us-MicrosPerDay, loc).fromLocal(us)
}
