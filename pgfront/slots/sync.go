package slots

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/replication"
)

// checkSync returns an error if a sync slot would start to fill a new table at a later entry than the one at which its
// subscription began. The check may take seconds. It therefore runs after seek, which binds the slot and so keeps its
// entries from being trimmed meanwhile.
func (c *cursor) checkSync(ctx context.Context, asked logical.LSN) error {
	if !logical.IsSyncSlot(c.slot.Name) || asked.Entry() > 0 {
		return nil
	}
	slots := make(map[string]replication.EntryID)
	for d := range c.manager.Cluster.Catalog.Snapshot().ConsumersOf(c.stream.ID) {
		if pluginOf(d) == logical.PgOutput && !logical.IsSyncSlot(d.Name) {
			slots[d.Name] = d.Consumer.Start.Entry + 1
		}
	}
	return logical.Sync{Table: c.stream.Name, First: c.after + 1, Slots: slots, Replies: c.manager.replies}.Check(ctx)
}

// replies returns, for each slot that a session of the same user is streaming, when its subscriber last replied. It
// supplies logical.Sync.Replies.
func (m *Manager) replies(ctx context.Context) map[string]time.Time {
	last := make(map[string]time.Time)
	for slot, s := range streamers(m.Session.OfSameUser(ctx)) {
		last[slot] = s.Sender.RepliedAt
	}
	return last
}
