package catalog

import (
	"context"
	"errors"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// canRetain returns an error if the cluster's nodes do not all know the limits of r.
func (c *Catalog) canRetain(ctx context.Context, r state.Retention) error {
	if r == (state.Retention{}) {
		return nil
	}
	return c.requires(ctx, state.VersionMembership, "Retention")
}

// trimStream trims a stream by the Retention of d. The two limits are applied apart, since only the age waits for
// consumers.
func (c *Catalog) trimStream(ctx context.Context, d state.Desc) error {
	bySize := c.trimBy(ctx, d, state.Retention{Bytes: d.Retention.Bytes})
	return errors.Join(bySize, c.trimBy(ctx, d, state.Retention{Age: d.Retention.Age}))
}

// trimBy trims a stream by one of the limits of d. A pass over all streams can take minutes, so d may be old. A trim
// cannot be undone, so it checks the limits and the holders again after it has chosen the entries. It also checks that no
// recovery has given their ids to other entries.
func (c *Catalog) trimBy(ctx context.Context, d state.Desc, limit state.Retention) error {
	e := c.cfg.Engine
	first, err := e.FirstRetained(ctx, engine.RetainRequest{Stream: d.ID, Config: d.Config, Age: limit.Age, Bytes: limit.Bytes})
	var asked holders
	if first > 0 && limit.Age > 0 {
		asked = holdersOf(c.Snapshot(), d.ID)
		first, err = c.firstHeld(ctx, d, asked, first)
	}
	if first == 0 {
		return err
	}
	s, err := c.Refresh(ctx)
	if err != nil {
		return err
	}
	now, ok := s.StreamByID(d.ID)
	if !ok || now.Retention != d.Retention || now.IsRecovering() || now.Config.Recovered != d.Config.Recovered ||
		limit.Age > 0 && !holdersOf(s, d.ID).among(asked) {
		return nil // the next pass uses the new description
	}
	_, err = e.Trim(ctx, engine.TrimRequest{Stream: d.ID, Config: now.Config, First: first})
	return err
}
