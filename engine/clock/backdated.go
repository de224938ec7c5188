package clock

import "slices"

// While the nodes hold out against a jump forward, they date entries by the former time. If the new time is right, as after
// the pause of a virtual machine, those entries look older than they are, by the whole jump:
//
//	machines   02:00   (paused)   10:00   10:05   10:10
//	nodes      02:00              02:00   02:05   10:10    a retention of 6 h would delete the entry of 02:05 now
//
// So the node remembers the Period from 01:50 to 10:10, and whatever is dated within it counts as made at its end. The
// period begins Config.Hold before the jump, because a machine may run for some minutes before NTP corrects it. It matters
// for as long as the longest retention, so it has to outlast restarts.

// Period is a range of dates that may be too early, in µs since 1970. It is stored as JSON, so a field keeps its name.
type Period struct{ From, To int64 }

// maxPeriods limits how many periods a node remembers. It forgets the oldest ones.
const maxPeriods = 1000

// Spare takes the date before which data are old enough to delete, and lowers it so that it spares backdated data.
func (c *Clock) Spare(cutoff int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	spared := cutoff
	for _, p := range c.backdated {
		if cutoff < p.To {
			spared = min(spared, p.From)
		}
	}
	return spared
}

// noteBackdatedLocked updates the periods after a comparison. During a jump, the last period ends in the future.
func (c *Clock) noteBackdatedLocked() {
	now := c.agreed.wall(c.Now())
	switch j := c.jump; {
	case j == nil && c.settled: // the node trusts its time, whether the clocks have returned or not
		for i := range c.backdated {
			c.backdated[i].To = min(c.backdated[i].To, now)
		}
		c.backdated = slices.DeleteFunc(c.backdated, func(p Period) bool { return p.To <= p.From })
	case j != nil && !j.taken && j.to > j.from:
		end := j.to.wall(j.until.Add(c.cfg.Hold)) // the comparison that ends the jump may come late
		if last := len(c.backdated) - 1; last >= 0 && c.backdated[last].To > now {
			c.backdated[last].To = max(c.backdated[last].To, end)
			return
		}
		kept := c.backdated[max(0, len(c.backdated)+1-maxPeriods):]
		c.backdated = append(kept, Period{From: now - c.cfg.Hold.Microseconds(), To: end})
	}
}

// saveBackdated saves the periods unless they equal saved, and returns those that are saved afterwards.
func (c *Clock) saveBackdated(saved []Period) []Period {
	c.mu.Lock()
	periods := slices.Clone(c.backdated)
	c.mu.Unlock()
	if c.cfg.Save == nil || slices.Equal(periods, saved) {
		return saved
	}
	if err := c.cfg.Save(periods); err != nil { // the next comparison tries again
		c.cfg.Logger.Warn("cannot save the jump of the clocks: after a restart, retention may delete entries early",
			"error", err)
		return saved
	}
	return periods
}
