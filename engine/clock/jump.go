package clock

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// A majority does not help if all machines share a bad source of time. Their monotonic clocks still show that the
// time has jumped, but not whether it was wrong before or is wrong now. So the nodes continue from the former time,
// and delete nothing by age, until the clocks return or Config.Hold has passed:
//
//	machines   10:00   10:01 + 1 year   10:02   11:03   …   11:12   11:13
//	nodes      10:00   10:01            10:02   10:03   …   10:12   11:13
//
// A node that has run for less than Config.Hold takes the new time at once, because such a jump is usually the first
// correction after a boot. It still deletes nothing by age. A node that has run for longer, and has not taken the new
// time of a recent jump, is steady. The time of steady peers takes precedence:
//
//   - A node that restarts during a jump continues from the steady peers' time. Otherwise it would date entries a
//     year ahead.
//   - A node takes the new time as soon as a steady peer has it. The monotonic clock of a virtual machine may stop
//     during a pause, and then only that node sees a jump.
//
// A node that starts without steady peers inherits the jump of the others, so that a rolling restart does not end it.

// DefaultHold is longer than the few polls that NTP needs to give up a bad source.
const DefaultHold = 10 * time.Minute

// Jump describes a recent jump of the majority's clocks. Health reports carry it as JSON, so do not rename its
// fields.
type Jump struct {
	By    time.Duration // negative if the clocks went back
	Left  time.Duration // until the node trusts the new time
	Taken bool          // the node uses the new time already
}

// jump is a change of the majority's clock that the node does not trust yet. It is immutable.
type jump struct {
	from, to origin
	until    replication.Time
	taken    bool
}

// steadyClocks returns the times that the steady peers use.
func steadyClocks(readings []reading) (steady []origin) {
	for _, r := range readings {
		if r.steady {
			steady = append(steady, r.agreed.best)
		}
	}
	return steady
}

// inheritLocked gives a node that has just started the time that its peers use, if they know one.
func (c *Clock) inheritLocked(readings []reading) {
	if c.agreed, c.known = median(steadyClocks(readings)); c.known {
		return
	}
	c.agreed, c.known = remembered(readings)
	for _, r := range readings {
		if r.jump != nil && c.cfg.Hold > 0 && (c.jump == nil || c.jump.taken) {
			c.agreed, c.jump = r.agreed.best, r.jump
		}
	}
}

// followLocked updates the node's time, after a comparison has found the clock of a majority.
func (c *Clock) followLocked(majority origin, steady []origin) {
	if !c.known {
		c.agreed, c.known = majority, true
	}
	former, now := c.agreed, c.Now()
	if c.jump != nil {
		former = c.jump.from
	}
	switch {
	case c.cfg.Hold == 0, majority.agrees(former), slices.ContainsFunc(steady, majority.agrees):
		c.agreed, c.jump = majority, nil
	case c.jump == nil || !majority.agrees(c.jump.to):
		c.jump = &jump{from: c.agreed, to: majority, until: now.Add(c.cfg.Hold), taken: c.isYoung() && steady == nil}
		if c.jump.taken {
			c.agreed = majority
		}
	case now >= c.jump.until:
		c.agreed, c.jump = majority, nil
	}
}

func (c *Clock) isYoung() bool { return c.Now().Sub(c.started) < c.cfg.Hold }

// isSteadyLocked reports whether peers can rely on this node's time not to have followed a recent jump.
func (c *Clock) isSteadyLocked() bool {
	return c.cfg.Hold > 0 && !c.isYoung() && (c.jump == nil || !c.jump.taken)
}

// distrustsLocked reports whether the node still distrusts a recent jump. The distrust ends on time, even if no
// majority can be reached then.
func (c *Clock) distrustsLocked() bool { return c.jump != nil && c.Now() < c.jump.until }

// Jump returns the jump that the node does not trust yet; zero if there is none.
func (c *Clock) Jump() Jump {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.distrustsLocked() {
		return Jump{}
	}
	return Jump{By: c.jump.to.since(c.jump.from).Round(time.Second), Left: c.jump.until.Sub(c.Now()), Taken: c.jump.taken}
}

// ExpiryTime returns the current time for the purpose of deleting data by age. After a jump it returns zero, so that
// nothing counts as old.
func (c *Clock) ExpiryTime() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.distrustsLocked() {
		return time.Time{}
	}
	return time.UnixMicro(c.correctLocked(c.cfg.Machine.Wall())).Add(-c.doubtLocked())
}

// reportJump logs what a comparison has changed. Either jump may be nil.
func (c *Clock) reportJump(before, after *jump, majority origin) {
	switch log := c.cfg.Logger; {
	case after == before:
	case after != nil:
		uses := "goes on from the former time"
		if after.taken {
			uses = "has just started, so it takes the new time"
		}
		log.Warn("the clocks have jumped: the node "+uses+", and deletes nothing by age for now. Check NTP",
			"by", after.to.since(after.from).Round(time.Second), "for", after.until.Sub(c.Now()).Round(time.Second))
	case majority.agrees(before.from):
		log.Info("the clocks have returned from their jump")
	default:
		log.Warn("the clocks have not returned from their jump: the node trusts the new time")
	}
}
