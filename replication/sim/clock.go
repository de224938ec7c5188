package sim

import "github.com/walle-log/walle/replication"

// clock is a node's monotonic clock from one start until the next crash. It starts at a random value and runs a little
// too fast or too slow.
type clock struct {
	born   instant          // when the node started
	origin replication.Time // what the clock showed then
	rate   int64            // in units of 1/rateUnit
}

// rateUnit is the rate of an exact clock.
const rateUnit = 1 << 16

// local returns what the clock shows at the true time t.
func (c clock) local(t instant) replication.Time {
	return c.origin + replication.Time(int64(t-c.born)*c.rate/rateUnit)
}

// when returns the first instant at which the clock shows at least l.
func (c clock) when(l replication.Time) instant {
	if l <= c.origin {
		return c.born
	}
	return c.born + instant((int64(l-c.origin)*rateUnit+c.rate-1)/c.rate)
}
