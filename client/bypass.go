package client

import (
	"context"
	"time"
)

// A renewal cannot overtake a large append or result on the claim's connection, and at 10 Mbit/s the largest takes
// longer than the default lease. So while one is slow, the claim renews on a siding.
// Each success also shows that the node reaches a majority, so the claim's watchdog goes on waiting.

const (
	// probeDelayPerByte postpones the watchdog's probe, which would queue behind the transfer on a slow link.
	probeDelayPerByte = 2 * time.Microsecond
	// bypassPerByte limits a bypass, since the claim's own connection may have died silently. It allows for 1 Mbit/s to
	// the node, and again from there to the members.
	bypassPerByte = 16 * time.Microsecond
)

// bypass renews the claim until stop is called, if a transfer of this size on busy is a large one.
func (c *Claim) bypass(busy *conn, bytes int64) (stop func()) {
	if bytes <= sharedGroupCost {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(c.life, time.Duration(bytes)*bypassPerByte)
	busy.probeDelay.Store(bytes * int64(probeDelayPerByte))
	attempt := c.candidate.attempt
	c.bypasses.Go(func() {
		siding := c.candidate.client.siding(busy.host)
		defer siding.keepOpen()()
		for c.awaitBypassTurn(ctx) {
			if siding.renew(ctx, c, attempt) {
				busy.uploaded.Store(int64(now()))
			}
		}
	})
	return func() {
		cancel()
		busy.probeDelay.Store(0)
	}
}

func (c *Claim) awaitBypassTurn(ctx context.Context) bool {
	select {
	case <-time.After(min(c.renewEvery()/2, patience/4)):
		return true
	case <-ctx.Done():
		return false
	}
}
