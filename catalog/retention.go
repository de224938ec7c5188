package catalog

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/engine"
)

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

// canRetain returns an error if the cluster's nodes do not all know the limits of r.
func (c *Catalog) canRetain(ctx context.Context, r Retention) error {
	if r == (Retention{}) {
		return nil
	}
	return c.requires(ctx, VersionMembership, "Retention")
}

func (e *encoder) retention(r Retention) {
	if e.as >= VersionMembership {
		e.uvarint(uint64(r.Age))
		e.uvarint(uint64(r.Bytes))
	}
}

func (d *decoder) retention() (r Retention) {
	if d.as >= VersionMembership {
		r = Retention{Age: time.Duration(d.uvarint()), Bytes: int64(d.uvarint())}
	}
	return r
}

// trimStream trims a stream by the Retention of d. The two limits are applied apart, since only the age waits for
// consumers.
func (c *Catalog) trimStream(ctx context.Context, d Desc) error {
	bySize := c.trimBy(ctx, d, Retention{Bytes: d.Retention.Bytes})
	return errors.Join(bySize, c.trimBy(ctx, d, Retention{Age: d.Retention.Age}))
}

// trimBy trims a stream by one of the limits of d. A pass over all streams can take minutes, so d may be old. A trim
// cannot be undone, so it checks the limits and the holders again after it has chosen the entries. It also checks that no
// recovery has given their ids to other entries.
func (c *Catalog) trimBy(ctx context.Context, d Desc, limit Retention) error {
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
