package slots

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/logical"
)

// A PostgreSQL subscriber fills a new table with a sync worker, which has a slot of its own. This is a table sync. The
// sync worker then hands the table over to the subscription's apply worker. An apply worker that reconnects without its
// position must interrupt the table syncs: logical/handover.go says why.
//
// The two workers may be on different nodes, so the interruption goes through the catalog. The sync's slot is restarted at
// its current position, which changes its StartID. If that slot has no stream yet, it is dropped instead. A sync may
// complete only if no other session has changed its slot since the sync worker connected.

// Connected records the catalog at the time when a subscriber connects, so that Stream can detect a later interruption.
// The node's catalog should be fresh.
func (m *Manager) Connected() { m.atConnect = m.Cluster.Catalog.Snapshot() }

// interruptSyncs interrupts the table syncs that may belong to the cursor's subscription, if its apply worker has
// lost its position.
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

// mayBeOwnSync reports whether a consumer is a sync slot that could be filling a table from the cursor's stream. No
// check of rights is needed: any role that reads the stream through a slot may move or drop such a slot (see mayUse).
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

// isInterrupted reports whether the cursor is a table sync, and its slot is missing or has a different StartID in the
// given catalog.
func (c *cursor) isInterrupted(other *state.Snapshot) bool {
	d, exists := other.Consumer(c.slot.Name)
	return c.isSync() && (!exists || d.Consumer.StartID != c.startID)
}

// finishSync returns the final result of START_REPLICATION: an error if the cursor is a table sync that was interrupted,
// and otherwise the given result. After a result of nil, a sync worker hands its table over to the apply worker.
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
