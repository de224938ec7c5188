package engine

import (
	"context"
	"time"
)

// Assured is like Valid, but its result holds even if a majority of the members is lost and the stream is recovered.
//
// After a recovery, a new claim waits for the duration bound, and for the leases that the survivors have granted. Any
// member may be the only survivor. So a lease that is longer than bound counts in full only if every member has granted
// it.
func (c *Claim) Assured(bound time.Duration) time.Duration {
	s := c.writer.Status()
	capped := s.ValidUntil.Add(-max(0, c.lease-bound) / 4 * 3)
	return max(0, min(s.ValidUntil, max(capped, s.UnanimousUntil)).Sub(c.engine.cfg.Clock.Now()))
}

// AwaitUnanimous waits until every member has granted a lease that began at most age ago, and
// returns true. It returns false if ctx or the claim ends first.
func (c *Claim) AwaitUnanimous(ctx context.Context, age time.Duration) bool {
	want := c.engine.cfg.Clock.Now().Add(c.lease/4*3 - age)
	for {
		changed := c.writer.Changed()
		if c.writer.Status().UnanimousUntil >= want {
			return true
		}
		select {
		case <-changed:
		case <-c.writer.Lost():
			return false
		case <-ctx.Done():
			return false
		}
	}
}
