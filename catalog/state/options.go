package state

import "time"

// Retention limits which entries a stream keeps. A zero field is no limit.
type Retention struct {
	Age   time.Duration // since an entry was appended
	Bytes int64         // what the entries take on the disk of a replica
}

// NoLimit removes a limit in a change of a Retention.
const NoLimit = -1

// with returns r after a change: a zero field of it keeps r's.
func (r Retention) with(change Retention) Retention {
	if change.Age != 0 {
		r.Age = max(change.Age, 0)
	}
	if change.Bytes != 0 {
		r.Bytes = max(change.Bytes, 0)
	}
	return r
}

// ClaimLease is the lease of a claim that does not ask for one.
func (d Desc) ClaimLease() time.Duration {
	if d.AllowsLease(d.Lease) {
		return d.Lease
	}
	return d.MaxLease
}

// AllowsLease reports whether a claim of the stream may have a lease.
func (d Desc) AllowsLease(lease time.Duration) bool { return d.MaxLease == 0 || lease <= d.MaxLease }

// limitLeases changes the MaxLease of a stream; 0 keeps it. It may take from a claim the right to its lease, so
// Snapshot.Rights changes as it does for a REVOKE.
func (f *Fold) limitLeases(d *Desc, limit time.Duration) {
	if limit != 0 {
		d.MaxLease = max(limit, 0)
		renewed := *f.now.rights
		f.now.rights = &renewed
	}
}

// Switch changes an option that is on or off. The zero value keeps it. The numbers are part of the format.
type Switch uint8

const (
	Off Switch = iota + 1
	On
)

// SwitchTo returns the change that sets an option.
func SwitchTo(on bool) Switch {
	if on {
		return On
	}
	return Off
}

func (s Switch) apply(on bool) bool { return s == On || on && s != Off }
