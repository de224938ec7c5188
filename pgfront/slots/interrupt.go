package slots

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/logical"
)

// An apply worker that comes back without its position interrupts syncs: logical/handover.go says why. The two
// workers may use different nodes, so the interruption is a change of the catalog. The sync's slot is restarted where
// it is, which gives it another StartID, or dropped if it has no stream yet. A sync may end only if no other session
// has changed its slot since its worker connected.

// Connected records that a subscriber has connected. The node's catalog should be fresh.
func (m *Manager) Connected() { m.atConnect = m.Cluster.Catalog.Snapshot() }

// interruptSyncs interrupts the syncs that may be a subscription's own, if it has to.
func (c *cursor) interruptSyncs(ctx context.Context, asked logical.LSN) error {
	m := c.manager
	if !m.Session.IsSubscription() || logical.IsSyncSlot(c.slot.Name) || !c.slot.InterruptsSyncs(asked, c.after) {
		return nil
	}
	now, _, err := m.fresh(ctx)
	if err != nil {
		return err
	}
	for d := range now.Consumers() {
		if !c.mayBeOwnSync(d) {
			continue
		}
		err := within(ctx, d, func(ctx context.Context) error { return c.interrupt(ctx, d) })
		if err != nil && engine.KindOf(err) != engine.KindNoStream {
			return err
		}
	}
	return nil
}

// mayBeOwnSync reports whether a consumer is a slot that could fill a table from the cursor's stream. Any role that
// reads the stream through a slot may move or drop such a one: see mayUse.
func (c *cursor) mayBeOwnSync(d state.Desc) bool {
	slot := d.Consumer
	history := logical.History{Stream: slot.Stream, Recovered: slot.Start.Recovered}
	fits := slot.Stream == 0 || history == c.slot.History
	return fits && slot.Plugin == logical.PgOutput && !slot.Unconfirmed && logical.IsSyncSlot(d.Name)
}

func (c *cursor) interrupt(ctx context.Context, sync state.Desc) error {
	known := c.manager.Cluster.Catalog
	if sync.Consumer.Stream == 0 {
		return known.Statements.DropConsumer(ctx, sync.Name, nil)
	}
	progress, err := known.ProgressOf(ctx, sync)
	if err != nil {
		return err
	}
	at := state.Position{Entry: progress.Entry, Recovered: sync.Consumer.Start.Recovered}
	_, err = known.Statements.StartConsumer(ctx, sync, c.stream.ID, at)
	return err
}

// isSync reports whether PostgreSQL fills a table through the cursor.
func (c *cursor) isSync() bool {
	return c.reader != nil && logical.IsSyncSlot(c.slot.Name) && c.manager.Session.IsSubscription()
}

// isInterrupted reports whether the cursor is a sync whose slot has another start in an earlier or later catalog.
func (c *cursor) isInterrupted(other *state.Snapshot) bool {
	d, exists := other.Consumer(c.slot.Name)
	return c.isSync() && (!exists || d.Consumer.StartID != c.startID)
}

// finishSync returns the result of START_REPLICATION, given its result so far. After nil, a sync worker hands its
// table over.
func (c *cursor) finishSync(ctx context.Context, result error) error {
	if result == nil && c.isSync() {
		if _, _, err := c.manager.fresh(ctx); err != nil {
			return err
		}
	}
	if c.isInterrupted(c.manager.Cluster.Catalog.Snapshot()) {
		return logical.ErrInterrupted()
	}
	return result
}
