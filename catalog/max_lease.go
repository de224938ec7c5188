package catalog

import (
	"context"
	"time"
)

// ClaimLease is the lease of a claim that does not ask for one.
func (d Desc) ClaimLease() time.Duration {
	if d.AllowsLease(d.Lease) {
		return d.Lease
	}
	return d.MaxLease
}

// AllowsLease reports whether a claim of the stream may have a lease.
func (d Desc) AllowsLease(lease time.Duration) bool { return d.MaxLease == 0 || lease <= d.MaxLease }

// checkMaxLease returns an error if a statement cannot give this MaxLease to a stream.
func (c *Catalog) checkMaxLease(ctx context.Context, limit time.Duration) error {
	if limit == 0 {
		return nil
	}
	if limit != NoLimit {
		if err := CheckLease(limit); err != nil {
			return err
		}
	}
	return c.requires(ctx, Version6, "The option max_lease")
}

// limitLeases changes the MaxLease of a stream; 0 keeps it. It may take from a claim the right to its lease, so
// Snapshot.Rights changes as it does for a REVOKE.
func (f *Fold) limitLeases(d *Desc, limit time.Duration) {
	if limit != 0 {
		d.MaxLease = max(limit, 0)
		renewed := *f.now.rights
		f.now.rights = &renewed
	}
}

func (e *encoder) maxLease(limit time.Duration) {
	if e.as >= Version6 {
		e.uvarint(uint64(limit))
	}
}

func (d *decoder) maxLease() time.Duration {
	if d.as < Version6 {
		return 0
	}
	return time.Duration(d.uvarint())
}
