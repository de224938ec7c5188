package pgfront

import (
	"context"
)

// With settings.SharesSession, hundreds of independent writers use one session, and send their RENEWs at the same moment.
// A session runs its statements one after the other, so a round trip for each would hold up the appends for long, and
// between regions it would outlast the lease. So the first RENEW asks the members for all leases, and the others find
// theirs renewed. That is safe because valid_ms is computed from the lease that the members have granted.

// sharing is the state of a claim in such a session. The session's goroutine owns it.
type sharing struct {
	on bool
	// wanted is set by the claim's own RENEW, and allows one renewal by that of another. So the lease of a claim that
	// its writer has abandoned still expires.
	wanted bool
}

// isFresh reports whether a renewal would add little to the lease, of which a writer relies on three quarters.
func (c *claim) isFresh() bool { return c.Valid() > c.Lease()/4*3-c.Lease()/16 }

// renew returns when the lease of c is fresh.
func (cs *claims) renew(ctx context.Context, c *claim) error {
	if !c.sharing.on {
		return c.Renew(ctx)
	}
	c.sharing.wanted = true
	if c.isFresh() {
		return nil
	}
	for _, other := range cs.byStream {
		if other != c && other.sharing.wanted && other.Valid() > 0 && !other.isFresh() && other.check() == nil {
			other.sharing.wanted = false
			other.StartRenewal()
		}
	}
	return c.Renew(ctx)
}
