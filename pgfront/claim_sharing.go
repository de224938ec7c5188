package pgfront

import (
	"context"
	"time"
)

// With settings.SharesSession, hundreds of independent writers use one session, and send their RENEWs at the same moment.
// A session runs its statements one after the other, so a round trip for each would hold up the appends for long, and
// between regions it would outlast the lease. So the first RENEW asks the members for all leases, and the others find
// theirs renewed. That is safe because valid_ms is computed from the lease that the members have granted.

// sharing is the state of a claim in such a session. The session's goroutine owns it.
type sharing struct {
	on bool
	// renewed is when the claim's own RENEW was last answered. For half a lease from then, the RENEW of another claim
	// renews it too. So the lease of a claim that its writer has abandoned still expires.
	renewed time.Time
}

// renewalRound is the last time that a shared session has asked the members for its leases.
type renewalRound struct{ began, ended time.Time }

// isFresh reports whether a renewal would add little to the lease. That is also so if the lease comes from a round that
// has just ended, however long that round has taken: the claim's RENEW has been waiting behind it.
func (c *claim) isFresh(last renewalRound) bool {
	age, little := c.Lease()/4*3-c.Valid(), c.Lease()/16 // a writer relies on three quarters
	fromRound := c.Valid() > 0 && age <= time.Since(last.began) && c.sharing.renewed.Before(last.ended)
	return age < little || (fromRound && time.Since(last.ended) < little)
}

// renew returns when the lease of c is fresh.
func (cs *claims) renew(ctx context.Context, c *claim) error {
	if !c.sharing.on {
		return c.Renew(ctx)
	}
	defer func() { c.sharing.renewed = time.Now() }()
	if c.isFresh(cs.round) {
		return nil
	}
	began := time.Now()
	for _, other := range cs.byStream {
		wanted := began.Sub(other.sharing.renewed) < other.Lease()/2
		if other != c && wanted && other.Valid() > 0 && !other.isFresh(renewalRound{}) && other.check() == nil {
			other.StartRenewal()
		}
	}
	err := c.Renew(ctx)
	cs.round = renewalRound{began, time.Now()}
	return err
}
