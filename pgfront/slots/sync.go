package slots

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/replication"
)

// PostgreSQL fills a new table through a second slot. Until it has a worker for that, it discards what the
// subscription's own slot sends, and confirms it, so retention may take those entries. They cannot be held until the
// second slot comes: with copy_data = false it never does, and a publisher is not told of that option.

// checkSync returns an error if a table would be filled from entry first on, although its subscription began earlier.
//
// Nothing says to which subscription a table belongs, except that it streams now, as the same user. If several do, the
// one that began last is the likely one, and a warning names the earliest.
func (c *cursor) checkSync(ctx context.Context, first replication.EntryID) error {
	if first == 1 {
		return nil
	}
	slots := c.subscriptions(ctx)
	if len(slots) == 0 {
		return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
			"cannot synchronize table \"%s\" while its subscription is not streaming", c.stream.Name).
			WithHint("PostgreSQL tries again. Its log says why the subscription has stopped.")
	}
	begin := func(slot catalog.Desc) replication.EntryID { return slot.Consumer.Start.Entry + 1 }
	slices.SortFunc(slots, func(a, b catalog.Desc) int { return cmp.Compare(begin(a), begin(b)) })
	switch earliest, latest := slots[0], slots[len(slots)-1]; {
	case begin(latest) < first:
		return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState,
			"entries were trimmed before table \"%s\" was synchronized", c.stream.Name).
			WithDetail("Replication slot \"%s\" began with entry %d. The first entry kept is %d.",
				latest.Name, uint64(begin(latest)), uint64(first)).
			WithHint("To go on without them, drop the subscription and create it again. " +
				"With copy_data = false it gets all entries that are kept, and needs no synchronization.")
	case begin(earliest) < first:
		c.manager.Session.Notice("WARNING", pgerror.Newf(pgerrcode.Warning,
			"table \"%s\" begins with entry %d, the first that is kept", c.stream.Name, uint64(first)).
			WithDetail("That is right for the subscription of slot \"%s\". An older one, such as that of slot \"%s\", "+
				"would lack entries.", latest.Name, earliest.Name))
	}
	return nil
}

// subscriptions lists the slots through which the session's user may be subscribing to the stream at the moment.
func (c *cursor) subscriptions(ctx context.Context) (slots []catalog.Desc) {
	streaming := streamers(c.manager.Session.OfSameUser(ctx))
	for d := range c.manager.Cluster.Catalog.Snapshot().ConsumersOf(c.stream.ID) {
		if streaming[d.Name] != 0 && pluginOf(d) == logical.PgOutput && !logical.IsSyncSlot(d.Name) {
			slots = append(slots, d)
		}
	}
	return slots
}
