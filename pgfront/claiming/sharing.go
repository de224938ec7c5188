package claiming

import (
	"context"
	"sync"
	"time"
)

// With Options.SharesSession, hundreds of independent writers use one session, and send their RENEWs at the same
// moment. A session runs its statements in sequence, so one round trip for each RENEW would delay appends. Between
// regions, the round trips would take longer than the lease.
//
// So the first RENEW renews all leases of the session, and the other RENEWs find their work done. That is safe
// because valid_ms is computed from the lease that the members have really granted.

// sharedLeases are the leases of a session with Options.SharesSession. It is safe for concurrent use, because a writer
// whose session is blocked by slow disks renews its claim from another session, by its token.
type sharedLeases struct {
	mu sync.Mutex // guards what follows
	// renewed holds the time at which each claim's own RENEW was last answered. For half a lease after that, the RENEWs
	// of other claims renew this claim too. The limit ensures that the lease of an abandoned claim still expires.
	renewed map[*Claim]time.Time
	round   renewalRound
}

// renewalRound describes the most recent request to the members to renew the leases.
type renewalRound struct{ began, ended time.Time }

// SharesSession reports whether the claim was made with Options.SharesSession.
func (c *Claim) SharesSession() bool { return c.sharing != nil }

// Renew returns once the lease of c is fresh. The other claims of a shared session are renewed along with c, except for
// claims that are capped and claims for which the function check returns an error. That function may be nil.
func (c *Claim) Renew(ctx context.Context, check func(*Claim) error) error {
	if c.sharing == nil {
		return c.Claim.Renew(ctx)
	}
	defer c.sharing.noteRenewal(c)
	began := time.Now()
	others, due := c.sharing.dueWith(c)
	if !due {
		return nil
	}
	for _, other := range others {
		if other.Capped() == nil && (check == nil || check(other) == nil) {
			other.StartRenewal()
		}
	}
	defer c.sharing.noteRound(began)
	return c.Claim.Renew(ctx)
}

// dueWith reports whether c's lease is due for renewal, and returns the other claims to renew in the same round.
func (s *sharedLeases) dueWith(c *Claim) (others []*Claim, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isFreshLocked(c, s.round) {
		return nil, false
	}
	for other, renewed := range s.renewed {
		wanted := time.Since(renewed) < other.Lease()/2
		if wanted && other != c && other.Valid() > 0 && !s.isFreshLocked(other, renewalRound{}) {
			others = append(others, other)
		}
	}
	return others, true
}

// isFreshLocked reports whether a renewal would extend c's lease only slightly. A lease from a round that has just
// ended also counts as fresh, however long the round took, because c's RENEW was queued behind that round.
func (s *sharedLeases) isFreshLocked(c *Claim, last renewalRound) bool {
	age, little := c.Lease()/4*3-c.Valid(), c.Lease()/16 // a writer relies on three quarters of its lease
	fromRound := c.Valid() > 0 && age <= time.Since(last.began) && s.renewed[c].Before(last.ended)
	return age < little || (fromRound && time.Since(last.ended) < little)
}

func (s *sharedLeases) noteRound(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round = renewalRound{began, time.Now()}
}

func (s *sharedLeases) noteRenewal(c *Claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, held := s.renewed[c]; held {
		s.renewed[c] = time.Now()
	}
}

// add registers c. It must be called before another goroutine uses c.
func (s *sharedLeases) add(c *Claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.renewed == nil {
		s.renewed = make(map[*Claim]time.Time)
	}
	s.renewed[c], c.sharing = time.Time{}, s
}

func (s *sharedLeases) remove(c *Claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.renewed, c)
}
