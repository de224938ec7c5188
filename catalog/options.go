package catalog

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
)

// checkMaxLease returns an error if a statement cannot give this MaxLease to a stream.
func (c *Catalog) checkMaxLease(ctx context.Context, limit time.Duration) error {
	if limit == 0 {
		return nil
	}
	if limit != state.NoLimit {
		if err := state.CheckLease(limit); err != nil {
			return err
		}
	}
	return c.requires(ctx, state.Version6, "The option max_lease")
}

// checkMetrics returns an error if the cluster cannot store the option metrics yet.
func (c *Catalog) checkMetrics(ctx context.Context, on bool) error {
	if !on {
		return nil
	}
	return c.requires(ctx, state.Version6, "The option metrics")
}

// checkShared returns an error if a new stream cannot have the writers that req asks for.
func (c *Catalog) checkShared(ctx context.Context, req state.CreateRequest) error {
	_, keyed := req.Schema.KeyIndex()
	if _, versioned := req.Schema.VersionIndex(); versioned != (req.Shared && keyed) {
		return state.Invalid("A stream has a version column exactly if it is shared and has a key.", "")
	}
	if !req.Shared {
		return nil
	}
	return c.requires(ctx, state.Version6, "The option writers = 'any'")
}

// canRetain returns an error if the cluster's nodes do not all know the limits of r.
func (c *Catalog) canRetain(ctx context.Context, r state.Retention) error {
	if r == (state.Retention{}) {
		return nil
	}
	return c.requires(ctx, state.VersionMembership, "Retention")
}
