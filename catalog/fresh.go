package catalog

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// Refresh returns a snapshot that includes every change made on any node before the call. Unlike Snapshot, it needs a
// majority of the system stream's members.
func (c *Catalog) Refresh(ctx context.Context) (*state.Snapshot, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if err := c.awaitCaughtUp(ctx); err != nil {
		return nil, err
	}
	s, err := c.fresh(ctx)
	if err != nil || s.System().Recovered >= c.cfg.Engine.Recovered(replication.SystemStream) {
		return s, err
	}
	return c.freshAfterRecovery(ctx)
}

// refreshEvery is how often a node checks that its catalog is up to date.
const refreshEvery = 5 * time.Second

// keepFresh refreshes the catalog periodically until ctx ends. That is needed because a replica that has missed a
// change of the system stream's members hears nothing from the writer, and the updater's scan asks the other members
// only twice a minute.
func (c *Catalog) keepFresh(ctx context.Context) {
	for backoff.Sleep(ctx, refreshEvery) {
		_, _ = c.Refresh(ctx) // after a failure, the next round tries again
		c.writer.keepPace(ctx, c.cfg.Engine.Patience.For(c.cfg.Lease))
	}
}

// freshAfterRecovery continues Refresh on a running node that has heard of a recovery of the catalog. If the recovery
// has undone changes that the node has applied, the node's snapshot has a high version but will never show the
// recovery. The node then stops, and rereads the catalog at its next start.
func (c *Catalog) freshAfterRecovery(ctx context.Context) (*state.Snapshot, error) {
	recovered := c.cfg.Engine.Recovered(replication.SystemStream)
	s, err := c.fresh(ctx)
	if err != nil || s.System().Recovered >= recovered {
		return s, err
	}
	c.cfg.OnFatal(fmt.Errorf("catalog: %w: %w", errFold, state.ErrDiverged))
	return nil, &engine.Error{Op: "read", Stream: replication.SystemStream, Kind: engine.KindNoQuorum, Err: state.ErrDiverged}
}

func (c *Catalog) awaitCaughtUp(ctx context.Context) error {
	select {
	case <-c.caughtUp:
		return nil
	default:
	}
	select {
	case <-c.caughtUp:
		return nil
	case <-ctx.Done():
		return c.ended(ctx, "read")
	}
}

// fresh is like Refresh, but does not wait until the node has caught up.
func (c *Catalog) fresh(ctx context.Context) (*state.Snapshot, error) {
	point, err := c.cfg.Engine.ReadPoint(ctx, replication.SystemStream, c.system)
	if engine.KindOf(err) == engine.KindNoQuorum && c.findSystem(ctx) {
		point, err = c.cfg.Engine.ReadPoint(ctx, replication.SystemStream, c.system)
	}
	if err != nil {
		return nil, err
	}
	return c.waitVersion(ctx, point)
}

// followDelay is how long to wait for a committed change to reach this node, before fetching it from another member.
const followDelay = 50 * time.Millisecond

// waitVersion waits for a snapshot of version v or later; v must be committed.
func (c *Catalog) waitVersion(ctx context.Context, v replication.EntryID) (*state.Snapshot, error) {
	late := backoff.NewTicker(followDelay)
	defer late.Stop()
	for {
		now := c.current.Load()
		if now.snapshot.Version() >= v {
			return now.snapshot, nil
		}
		select {
		case <-now.replaced:
		case <-late.C:
			c.followAnew()
		case <-ctx.Done():
			return nil, c.ended(ctx, "read")
		}
	}
}

// followAnew makes the updater restart its scan. The new scan fetches the entries that this node's replica lacks from
// another member. The replica may have missed a change, because the link to the system stream's writer can be cut
// while both nodes still reach a third one.
func (c *Catalog) followAnew() {
	if s := c.scan.Load(); s != nil && !time.Now().Before(*s.may.Load()) {
		s.end()
	}
}

// Stream finds a stream by its name. It looks in the node's Snapshot first, and refreshes the catalog only if the
// name is not there. After a start, it waits until the node has caught up.
func (c *Catalog) Stream(ctx context.Context, name string) (d state.Desc, ok bool, err error) {
	return c.Find(ctx, state.Ref{Name: name})
}

// Find is like Stream, but finds either a stream or a consumer.
func (c *Catalog) Find(ctx context.Context, r state.Ref) (d state.Desc, ok bool, err error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if err := c.awaitCaughtUp(ctx); err != nil {
		return state.Desc{}, false, r.Named(err)
	}
	if d, ok := c.Snapshot().Find(r); ok {
		return d, true, nil
	}
	return c.FindFresh(ctx, r)
}

// Fresh finds a stream by its name, in a snapshot that includes every change made on any node before the call.
func (c *Catalog) Fresh(ctx context.Context, name string) (d state.Desc, ok bool, err error) {
	return c.FindFresh(ctx, state.Ref{Name: name})
}

// FindFresh is like Fresh, but finds either a stream or a consumer.
func (c *Catalog) FindFresh(ctx context.Context, r state.Ref) (d state.Desc, ok bool, err error) {
	s, err := c.Refresh(ctx)
	if err != nil {
		return state.Desc{}, false, r.Named(err)
	}
	d, ok = s.Find(r)
	return d, ok, nil
}
