package catalog

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// After a recovery, a writer may still rely on a lease that only the lost replicas granted. The
// survivors cannot wait for a lease that they have never heard of. So the stream is under an
// embargo: sessions cannot claim it for the time of Desc.LeaseBound. The claims of the nodes
// themselves, which move replicas and append nothing, do not wait.
//
// Each node counts from the moment when it hears of the recovery, so no clocks are compared.
// The first node whose time is over lifts the embargo in the catalog. Otherwise a node would
// wait again after each restart.

// LeaseBound is the longest lease that the stream has ever had as its option, or by NoteLease. A writer relies on a
// longer one only as far as every member has granted it (engine.Claim.Assured), and then the survivors
// wait for it by themselves.
func (d Desc) LeaseBound() time.Duration { return max(d.Lease, d.FormerLease) }

// keepLeases records in d which leases may outlast its change from the stream's present description.
func (f *Fold) keepLeases(d *Desc) {
	old, ok := f.now.byID.Get(d.ID)
	if !ok {
		return
	}
	if d.Lease < old.Lease && f.now.cluster >= Version6 {
		d.FormerLease = old.LeaseBound()
	}
	d.LeaseWait = d.LeaseWait || d.Config.Recovered > old.Config.Recovered
}

// LeaseNoted raises the LeaseBound of a stream. It has no effect during a recovery, whose embargo may have begun already.
type LeaseNoted struct {
	ID    replication.StreamID
	Lease time.Duration
}

func (c *LeaseNoted) encode(e *encoder) {
	e.uvarint(uint64(c.ID))
	e.uvarint(uint64(c.Lease))
}

func (c *LeaseNoted) decode(d *decoder) {
	c.ID, c.Lease = replication.StreamID(d.uvarint()), time.Duration(d.uvarint())
}

func (f *Fold) noteLease(c *LeaseNoted) Outcome {
	d, ok := f.now.StreamByID(c.ID)
	if !ok || d.LeaseWait || d.IsRecovering() {
		return Outcome{Err: ErrMovedOn}
	}
	d.FormerLease = max(d.FormerLease, c.Lease)
	f.put(&d)
	return Outcome{Desc: d}
}

// NoteLease makes claims wait for a lease after any later recovery of d, so that a writer can rely on all of it while
// a member is down. It returns the LeaseBound to go by: the old one if the catalog cannot be changed now. While the
// cluster is being upgraded, nothing can be noted, and writers rely on their leases as they did before.
func (c *Catalog) NoteLease(ctx context.Context, d Desc, lease time.Duration) time.Duration {
	if c.Snapshot().ClusterVersion() < Version6 {
		return lease
	}
	out, err := c.propose(ctx, "claim", &LeaseNoted{ID: d.ID, Lease: lease})
	if err != nil {
		return d.LeaseBound()
	}
	return out.Desc.LeaseBound()
}

func (e *encoder) leases(d *Desc) {
	if e.as >= Version6 {
		e.uvarint(uint64(d.FormerLease))
		e.bool(d.LeaseWait)
	}
}

func (d *decoder) leases(s *Desc) {
	if d.as >= Version6 {
		s.FormerLease, s.LeaseWait = time.Duration(d.uvarint()), d.byte() == 1
	}
}

// RecoveryID names one recovery of one stream.
type RecoveryID struct {
	Stream    replication.StreamID
	Recovered replication.ConfigNumber
}

// LeaseWaitsEnded ends embargoes. It has no effect on a stream that has been recovered again.
type LeaseWaitsEnded struct{ Over []RecoveryID }

func (c *LeaseWaitsEnded) encode(e *encoder) {
	e.uvarint(uint64(len(c.Over)))
	for _, over := range c.Over {
		e.uvarint(uint64(over.Stream))
		e.uvarint(uint64(over.Recovered))
	}
}

func (c *LeaseWaitsEnded) decode(d *decoder) {
	for range d.count(2) {
		c.Over = append(c.Over, RecoveryID{replication.StreamID(d.uvarint()), replication.ConfigNumber(d.uvarint())})
	}
}

func (f *Fold) endLeaseWaits(c *LeaseWaitsEnded) Outcome {
	for _, over := range c.Over {
		if d, ok := f.now.StreamByID(over.Stream); ok && d.Config.Recovered == over.Recovered {
			d.LeaseWait = false
			f.put(&d)
		}
	}
	return Outcome{}
}

// leaseWaits knows when the embargoes end on this node.
type leaseWaits struct {
	begun chan struct{} // capacity 1: signals a new embargo

	mu   sync.Mutex
	ends map[RecoveryID]time.Time
}

// LeaseWait is how much longer claims of a stream have to wait after its recovery; 0 if they need not. The
// first call for a recovery starts this node's count.
func (c *Catalog) LeaseWait(d Desc) time.Duration {
	if !d.LeaseWait {
		return 0
	}
	e, key := &c.leaseWaits, RecoveryID{d.ID, d.Config.Recovered}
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
func (c *Catalog) awaitLeases(ctx context.Context, d Desc, mode engine.Mode) (Desc, error) {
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
		if len(over) > 0 && s.ClusterVersion() >= Version6 {
			_, _ = c.propose(ctx, "alter", &LeaseWaitsEnded{Over: over[:min(len(over), leaseWaitsAtOnce)]}) // the next turn tries again
		}
		if again = nil; pending {
			again = time.After(leaseWaitEvery)
		}
	}
}

// over returns the embargoes whose time has passed, and whether any are not lifted yet. It forgets
// those that s shows to be lifted.
func (e *leaseWaits) over(s *Snapshot) (over []RecoveryID, pending bool) {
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
