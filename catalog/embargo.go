package catalog

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// NoteLease makes claims wait for a lease after any later recovery of d, so that a writer can rely on all of it while
// a member is down. It returns the LeaseBound to go by: the old one if the catalog cannot be changed now. While the
// cluster is being upgraded, nothing can be noted, and writers rely on their leases as they did before.
func (c *Catalog) NoteLease(ctx context.Context, d state.Desc, lease time.Duration) time.Duration {
	if c.Snapshot().ClusterVersion() < state.Version6 {
		return lease
	}
	out, err := c.propose(ctx, "claim", &state.LeaseNoted{ID: d.ID, Lease: lease})
	if err != nil {
		return d.LeaseBound()
	}
	return out.Desc.LeaseBound()
}

// leaseWaits knows when the embargoes end on this node.
type leaseWaits struct {
	begun chan struct{} // capacity 1: signals a new embargo

	mu   sync.Mutex
	ends map[state.RecoveryID]time.Time
}

// LeaseWait is how much longer claims of a stream have to wait after its recovery; 0 if they need not. The
// first call for a recovery starts this node's count.
func (c *Catalog) LeaseWait(d state.Desc) time.Duration {
	if !d.LeaseWait {
		return 0
	}
	e, key := &c.leaseWaits, state.RecoveryID{d.ID, d.Config.Recovered}
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, ok := e.ends[key]; !ok {
		e.ends[key] = time.Now().Add(d.LeaseBound())
		select {
		case e.begun <- struct{}{}:
		default: // the signal is pending already
		}
	}
	return max(0, time.Until(e.ends[key]))
}

// awaitLeases returns the stream's description once sessions may claim it.
func (c *Catalog) awaitLeases(ctx context.Context, d state.Desc, mode engine.Mode) (state.Desc, error) {
	for left := c.LeaseWait(d); left > 0; left = c.LeaseWait(d) {
		if mode == engine.NoWait {
			return d, &engine.Error{Op: "claim", Stream: d.ID, Kind: engine.KindHeld, Remaining: left,
				Detail: LeaseWaitDetail(left), Hint: "Use CLAIM STREAM without NOWAIT. FORCE does not shorten the wait."}
		}
		select {
		case <-time.After(min(left, leaseWaitEvery)):
		case <-ctx.Done():
			return d, c.ended(ctx, "claim")
		}
		if now, ok := c.Snapshot().StreamByID(d.ID); ok {
			d = now
		}
	}
	return d, nil
}

// LeaseWaitDetail explains an embargo to a client.
func LeaseWaitDetail(left time.Duration) string {
	return fmt.Sprintf("The stream was recovered, and a lease that its lost replicas granted may run for another %v.", left.Round(time.Millisecond))
}

const (
	// leaseWaitEvery is how often a node checks the embargoes while there are any.
	leaseWaitEvery = time.Second
	// leaseWaitsAtOnce limits the size of an LeaseWaitsEnded.
	leaseWaitsAtOnce = 4096
)

// endLeaseWaits tells the catalog of the embargoes that are over, until ctx ends.
func (c *Catalog) endLeaseWaits(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-c.leaseWaits.begun:
		case <-again:
		case <-ctx.Done():
			return
		}
		s := c.Snapshot()
		over, pending := c.leaseWaits.over(s)
		if len(over) > 0 && s.ClusterVersion() >= state.Version6 {
			_, _ = c.propose(ctx, "alter", &state.LeaseWaitsEnded{Over: over[:min(len(over), leaseWaitsAtOnce)]}) // the next turn tries again
		}
		if again = nil; pending {
			again = time.After(leaseWaitEvery)
		}
	}
}

// over returns the embargoes whose time has passed, and whether any are not lifted yet. It forgets
// those that s shows to be lifted.
func (e *leaseWaits) over(s *state.Snapshot) (over []state.RecoveryID, pending bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, end := range e.ends {
		if time.Now().Before(end) {
			continue
		}
		if d, ok := s.StreamByID(key.Stream); ok && d.LeaseWait && d.Config.Recovered == key.Recovered {
			over = append(over, key)
		} else {
			delete(e.ends, key)
		}
	}
	return over, len(e.ends) > 0
}
