package client

import (
	"context"
	"time"
)

// A renewal cannot overtake a large append or result on the claim's connection, and at 10 Mbit/s the largest takes
// longer than the default lease. So while one is slow, a second connection to the same node renews the claim by its token.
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
		for c.awaitBypassTurn(ctx) {
			c.renewBeside(ctx, busy, attempt)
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

// renewBeside renews on a new connection until that fails. A balancer may have chosen another node, and one of release
// 0.4 lacks the statement. The claim's own connection reports all errors that matter.
func (c *Claim) renewBeside(ctx context.Context, busy *conn, attempt int64) {
	conn, err := c.candidate.client.connectTo(ctx, busy.host)
	if err != nil {
		return
	}
	defer conn.terminate()
	defer context.AfterFunc(ctx, conn.close)()
	for more := true; more; more = c.awaitBypassTurn(ctx) {
		asked := now()
		renewed, err := conn.query("RENEW "+c.candidate.object()+" WITH (token = $1, attempt = $2)", c.candidate.token, attempt)
		if err != nil {
			return
		}
		c.renewed(renewal{asked, milliseconds(renewed.row[validColumn])})
		busy.uploaded.Store(int64(now()))
	}
}
