package state

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// After a recovery, a writer may still rely on a lease that only the lost replicas granted. The survivors cannot wait
// for a lease that they have never heard of. So the stream has a lease wait: sessions cannot claim it for the time of
// Desc.LeaseBound. The claims of the nodes themselves, which move replicas and append nothing, do not wait.
//
// Each node times the wait from the moment when it hears of the recovery, so no clocks are compared. The first node
// whose time is over ends the lease wait in the catalog. Otherwise a node would wait again after each restart.

// LeaseBound is the longest lease that the stream has ever had as its option, or that LeaseNoted has recorded. A
// writer relies on a longer lease only if every member has granted that lease (engine.Claim.Assured). Any survivor of
// a recovery then knows that lease, and waits for it.
func (d Desc) LeaseBound() time.Duration { return max(d.Lease, d.FormerLease) }

// keepLeases records in d, a stream's new description, that leases from before the change may still be running. That
// is the case if the lease was shortened, or the stream was recovered.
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

// LeaseNoted raises the LeaseBound of a stream. It has no effect during a recovery or the lease wait after it, because
// nodes may already be timing that wait.
type LeaseNoted struct {
	ID    replication.StreamID
	Lease time.Duration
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

// RecoveryID names one recovery of one stream.
type RecoveryID struct {
	Stream    replication.StreamID
	Recovered replication.ConfigNumber
}

// LeaseWaitsEnded ends the lease waits of the listed recoveries. It has no effect on a stream that has been recovered
// again since.
type LeaseWaitsEnded struct{ Over []RecoveryID }

func (f *Fold) endLeaseWaits(c *LeaseWaitsEnded) Outcome {
	for _, over := range c.Over {
		if d, ok := f.now.StreamByID(over.Stream); ok && d.Config.Recovered == over.Recovered {
			d.LeaseWait = false
			f.put(&d)
		}
	}
	return Outcome{}
}
