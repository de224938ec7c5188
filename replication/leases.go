package replication

import (
	"slices"
	"time"
)

// Statuses are the answers of some of a stream's replicas. Together they tell more about its leases than each does alone.
type Statuses []Status

// leasesEnded reports whether the replica knows that all leases up to term s.Promised were given back or have expired.
func (s Status) leasesEnded() bool { return s.Lease == 0 && !s.Claim.IsZero() }

// Reserving returns the statuses of the replicas that reserve the stream for a claim. It leaves out a replica that
// has missed a release, if another replica reports that release.
func (all Statuses) Reserving() (list Statuses) {
	for _, s := range all {
		released := slices.ContainsFunc(all, func(other Status) bool { return other.leasesEnded() && other.Promised >= s.Promised })
		if s.Remaining > 0 && !s.Claim.IsZero() && !released {
			list = append(list, s)
		}
	}
	return list
}

// FencedLease is the longest time for which a fenced writer may still rely on its lease; 0 if there is no such
// writer. A Status no longer names that writer, but the claim that has fenced it. The replicas reserve the stream for
// that claim until claimHoldOff after the end of the fenced writer's lease. So a reservation that is longer than
// claimHoldOff, for a claim that has not begun its term, reveals such a lease.
func (all Statuses) FencedLease() (left time.Duration) {
	for _, s := range all.Reserving() {
		begun := slices.ContainsFunc(all, func(other Status) bool { return other.Last >= s.Promised })
		if !begun && s.Remaining > claimHoldOff && !s.Holder.IsNode() { // a node's own claim never uses force
			left = max(left, s.Remaining)
		}
	}
	return left
}
