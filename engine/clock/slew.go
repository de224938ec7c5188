package clock

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// A step back would leave a node's streams dated ahead. So a node that is ahead of the agreed time slews: it runs slower
// until the agreed time has caught up.
//
// The nodes notice a step of the majority's clocks at different moments. If each node slewed from its own moment on,
// their times would differ until the slew ends, which may take ten minutes. Meanwhile no consistent snapshot of several
// streams could be taken (package cut). So a node that has begun early, or has restarted, steps forward to the peer
// that is furthest ahead. Two limits make sure that the slew still ends:
//
//	A4  The node steps only to a time that the peer has surely reached. With the best guess, two nodes could raise each other
//	    by the error of every measurement.
//	A5  The node goes no further than if it had begun its own slew compareEvery later. Otherwise one machine whose clock runs
//	    too fast would take all nodes with it.

// slewRatio sets the speed of a slew: a node that is ahead loses one second in every slewRatio seconds.
const slewRatio = 10

// slew describes how far a node is ahead of the agreed time. The node keeps the whole lead until the time in the field
// at, and then the lead shrinks.
type slew struct {
	lead origin
	at   replication.Time
}

func (s slew) left(now replication.Time) origin {
	return max(0, s.lead-origin(max(0, now.Sub(s.at)).Microseconds()/slewRatio))
}

// peerLeadsLocked returns how far each peer is surely ahead of the agreed time.
func (c *Clock) peerLeadsLocked(readings []reading, now replication.Time) (leads []origin) {
	for _, r := range readings {
		if shown := r.agreed.low + r.slew.left(now); r.known && shown.agrees(c.agreed) {
			leads = append(leads, max(0, shown-c.agreed))
		}
	}
	return leads
}

// slewTogetherLocked steps forward to the peer that is furthest ahead. former is the agreed time before the comparison.
func (c *Clock) slewTogetherLocked(readings []reading, former origin, now replication.Time) {
	leads := c.peerLeadsLocked(readings, now)
	switch {
	case !c.settled && len(leads) > 0: // the node has no slew of its own, so it joins the one that all its peers share
		c.slewLimit = slew{slices.Min(leads), now.Add(compareEvery)}
	case c.settled && former.since(c.agreed) >= noticeable:
		c.slewLimit = slew{c.slew.lead, now.Add(compareEvery)}
	}
	for _, lead := range leads {
		c.slew.lead = max(c.slew.lead, min(lead, c.slewLimit.left(now)))
	}
}

// notableLead is the lead above which the log and the health report mention a slew.
const notableLead = time.Second

// Slew describes a node that is ahead of the agreed time. Health reports carry it as JSON, so do not rename its
// fields.
type Slew struct {
	Lead time.Duration
	Left time.Duration // until the agreed time has caught up
}

// Slew returns the node's slew; zero unless the node is more than a second ahead.
func (c *Clock) Slew() Slew {
	c.mu.Lock()
	defer c.mu.Unlock()
	lead := c.slew.left(c.Now()).since(0)
	if lead <= notableLead {
		return Slew{}
	}
	return Slew{Lead: lead.Round(100 * time.Millisecond), Left: (lead * slewRatio).Round(time.Second)}
}

// reportSlew logs when a notable slew begins and ends.
func (c *Clock) reportSlew() {
	slew := c.Slew()
	switch slewing := slew.Lead > 0; {
	case slewing == c.saidSlewing:
	case slewing:
		c.cfg.Logger.Warn("the clocks were set back: the node's time is ahead, and runs 10% slower until they have caught up",
			"ahead_by", slew.Lead, "for", slew.Left)
	default:
		c.cfg.Logger.Info("the node's time is within a second of the clocks again")
	}
	c.saidSlewing = slew.Lead > 0
}
