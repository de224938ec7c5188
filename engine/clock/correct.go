package clock

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// shownLocked returns the clock that dates entries now.
func (c *Clock) shownLocked(now replication.Time) origin {
	if !c.known {
		return c.own
	}
	return c.agreed + c.slew.left(now)
}

// correction is what to add to a reading of the machine's clock that is taken shortly after the time in the field at.
// The amount is the field add, plus what is left of lead. The lead is how far the node is ahead of the agreed time, and
// it shrinks steadily (slew.go). All three fields are in µs.
type correction struct{ at, add, lead int64 }

func (r *correction) apply(wall int64) int64 {
	return wall + r.add + max(0, r.lead-max(0, wall-r.at)/slewRatio)
}

// noticeable is the smallest change of a clock that counts as a step, and not as drift. It is also how long a
// correction is reused, as measured by the machine's clock. So most appends need not read the monotonic clock, and a
// step of the machine's clock makes the correction expire at once.
const noticeable = time.Millisecond

// Wall is the time of day in µs since 1970.
func (c *Clock) Wall() int64 { return c.Correct(c.cfg.Machine.Wall()) }

// Correct returns the time of day for a reading of the machine's clock that was just taken.
func (c *Clock) Correct(wall int64) int64 {
	if r := c.recent.Load(); r != nil && r.at <= wall && wall < r.at+noticeable.Microseconds() {
		return r.apply(wall)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.correctLocked(wall)
}

func (c *Clock) correctLocked(wall int64) int64 {
	now := c.watchMachineLocked()
	lead := c.slew.left(now)
	r := &correction{at: c.own.wall(now), add: int64(c.shownLocked(now) - lead - c.own), lead: int64(lead)}
	c.recent.Store(r)
	if wall > r.at+rounding || !originOf(wall, now).agrees(c.own) { // the machine's clock was set after the caller had read it
		wall = r.at
	}
	return r.apply(wall)
}

// watchMachineLocked updates c.own, and returns the monotonic time. The node's time follows a drift of the machine's
// clock at once, but follows a step only if a comparison confirms it. The goroutine may be paused at any point, so
// the function reads the monotonic clock both before and after the machine's clock.
func (c *Clock) watchMachineLocked() replication.Time {
	before, wall, now := c.Now(), c.cfg.Machine.Wall(), c.Now()
	own := min(max(c.own, originOf(wall, now)), originOf(wall, before))
	if own.since(c.own).Abs() < noticeable {
		c.agreed += own - c.own
	} else {
		c.compareSoon()
	}
	c.own = own
	return now
}

// Correction returns what the node adds to a wrong machine clock. It returns 0 while the clock is within Tolerance.
func (c *Clock) Correction() time.Duration {
	wall := c.cfg.Machine.Wall()
	return BeyondTolerance(time.Duration(c.Correct(wall)-wall) * time.Microsecond)
}

// BeyondTolerance returns offset if it exceeds Tolerance in either direction, and otherwise 0.
func BeyondTolerance(offset time.Duration) time.Duration {
	if offset.Abs() <= Tolerance {
		return 0
	}
	return offset
}
