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
func (f *fold) keepLeases(d *Desc) {
	old, ok := f.now.byID.Get(d.ID)
	if !ok {
		return
	}
	if d.Lease < old.Lease && f.now.cluster >= VersionCopies {
		d.FormerLease = old.LeaseBound()
	}
	d.Embargo = d.Embargo || d.Config.Recovered > old.Config.Recovered
}

// leaseNoted raises the LeaseBound of a stream. It has no effect during a recovery, whose embargo may have begun already.
type leaseNoted struct {
	ID    replication.StreamID
	Lease time.Duration
}

func (c *leaseNoted) encode(e *encoder) {
	e.uvarint(uint64(c.ID))
	e.uvarint(uint64(c.Lease))
}

func (c *leaseNoted) decode(d *decoder) {
	c.ID, c.Lease = replication.StreamID(d.uvarint()), time.Duration(d.uvarint())
}

func (f *fold) noteLease(c *leaseNoted) outcome {
	d, ok := f.now.StreamByID(c.ID)
	if !ok || d.Embargo || d.Gathers() {
		return outcome{err: errMovedOn}
	}
	d.FormerLease = max(d.FormerLease, c.Lease)
	f.put(&d)
	return outcome{desc: d}
}

// NoteLease makes claims wait for a lease after any later recovery of d, so that a writer can rely on all of it while
// a member is down. It returns the LeaseBound to go by: the old one if the catalog cannot be changed now. While the
// cluster is being upgraded, nothing can be noted, and writers rely on their leases as they did before.
func (c *Catalog) NoteLease(ctx context.Context, d Desc, lease time.Duration) time.Duration {
	if c.Snapshot().cluster < VersionCopies {
		return lease
	}
	out, err := c.propose(ctx, "claim", &leaseNoted{ID: d.ID, Lease: lease})
	if err != nil {
		return d.LeaseBound()
	}
	return out.desc.LeaseBound()
}

func (e *encoder) leases(d *Desc) {
	if e.as >= VersionCopies {
		e.uvarint(uint64(d.FormerLease))
		e.bool(d.Embargo)
	}
}

func (d *decoder) leases(s *Desc) {
	if d.as >= VersionCopies {
		s.FormerLease, s.Embargo = time.Duration(d.uvarint()), d.byte() == 1
	}
}

// embargo names one recovery of one stream.
type embargo struct {
	stream    replication.StreamID
	recovered replication.ConfigNumber
}

// embargoesLifted ends embargoes. It has no effect on a stream that has been recovered again.
type embargoesLifted struct{ Over []embargo }

func (c *embargoesLifted) encode(e *encoder) {
	e.uvarint(uint64(len(c.Over)))
	for _, over := range c.Over {
		e.uvarint(uint64(over.stream))
		e.uvarint(uint64(over.recovered))
	}
}

func (c *embargoesLifted) decode(d *decoder) {
	for range d.count(2) {
		c.Over = append(c.Over, embargo{replication.StreamID(d.uvarint()), replication.ConfigNumber(d.uvarint())})
	}
}

func (f *fold) liftEmbargoes(c *embargoesLifted) outcome {
	for _, over := range c.Over {
		if d, ok := f.now.StreamByID(over.stream); ok && d.Config.Recovered == over.recovered {
			d.Embargo = false
			f.put(&d)
		}
	}
	return outcome{}
}

// embargoes knows when the embargoes end on this node.
type embargoes struct {
	begun chan struct{} // capacity 1: signals a new embargo

	mu   sync.Mutex
	ends map[embargo]time.Time
}

// Embargo is how much longer claims of a stream have to wait after its recovery; 0 if they need not. The
// first call for a recovery starts this node's count.
func (c *Catalog) Embargo(d Desc) time.Duration {
	if !d.Embargo {
		return 0
	}
	e, key := &c.embargoes, embargo{d.ID, d.Config.Recovered}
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

// awaitEmbargo returns the stream's description once sessions may claim it.
func (c *Catalog) awaitEmbargo(ctx context.Context, d Desc, mode engine.Mode) (Desc, error) {
	for left := c.Embargo(d); left > 0; left = c.Embargo(d) {
		if mode == engine.NoWait {
			return d, &engine.Error{Op: "claim", Stream: d.ID, Kind: engine.KindHeld, Remaining: left,
				Detail: EmbargoDetail(left), Hint: "Use CLAIM STREAM without NOWAIT. FORCE does not shorten the wait."}
		}
		select {
		case <-time.After(min(left, liftEvery)):
		case <-ctx.Done():
			return d, c.ended(ctx, "claim")
		}
		if now, ok := c.Snapshot().StreamByID(d.ID); ok {
			d = now
		}
	}
	return d, nil
}

// EmbargoDetail explains an embargo to a client.
func EmbargoDetail(left time.Duration) string {
	return fmt.Sprintf("The stream was recovered, and a lease that its lost replicas granted may run for another %v.", left.Round(time.Millisecond))
}

const (
	// liftEvery is how often a node checks the embargoes while there are any.
	liftEvery = time.Second
	// liftedAtOnce limits the size of an embargoesLifted.
	liftedAtOnce = 4096
)

// liftEmbargoes tells the catalog of the embargoes that are over, until ctx ends.
func (c *Catalog) liftEmbargoes(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-c.embargoes.begun:
		case <-again:
		case <-ctx.Done():
			return
		}
		s := c.Snapshot()
		over, pending := c.embargoes.over(s)
		if len(over) > 0 && s.cluster >= VersionCopies {
			_, _ = c.propose(ctx, "alter", &embargoesLifted{Over: over[:min(len(over), liftedAtOnce)]}) // the next turn tries again
		}
		if again = nil; pending {
			again = time.After(liftEvery)
		}
	}
}

// over returns the embargoes whose time has passed, and whether any are not lifted yet. It forgets
// those that s shows to be lifted.
func (e *embargoes) over(s *Snapshot) (over []embargo, pending bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, end := range e.ends {
		if time.Now().Before(end) {
			continue
		}
		if d, ok := s.StreamByID(key.stream); ok && d.Embargo && d.Config.Recovered == key.recovered {
			over = append(over, key)
		} else {
			delete(e.ends, key)
		}
	}
	return over, len(e.ends) > 0
}
