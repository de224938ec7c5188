package slots

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/replication"
)

// cursor is a replication slot that a session is using, with its position. Its fields do not change after seek.
type cursor struct {
	manager   *Manager
	who       Identity
	slot      logical.Slot // the slot as it was when it was claimed or bound
	plugin    string
	reader    *consumer.Reader // nil for a temporary slot
	temporary *temporarySlot
	created   time.Time
	hasMoved  bool   // when claimed, the slot had confirmed entries or had just been restarted
	startID   uint64 // the StartID of its consumer, when it was claimed or bound

	stream state.Desc
	after  replication.EntryID // sending begins after this entry
	commit replication.EntryID // the stream's last committed entry when the cursor was opened
}

// open claims a slot. The caller must close it.
func (m *Manager) open(ctx context.Context, name string) (*cursor, error) {
	c := &cursor{manager: m, who: m.Session.Identity(), temporary: m.findTemporary(name)}
	if c.temporary != nil {
		c.slot, c.plugin, c.created = c.temporary.Slot, c.temporary.plugin, c.temporary.created
		return c, nil
	}
	if err := m.Session.MayServe(); err != nil {
		return nil, err
	}
	d, err := m.find(ctx, name)
	if err == nil {
		c.reader, err = m.claim(ctx, d, false)
		err = c.who.hideTrim(m.Cluster.Catalog.Snapshot(), d, err)
	}
	if err != nil {
		return nil, describe(name, err)
	}
	log, kept := c.reader.Log(), c.reader.Log().Consumer
	c.plugin, c.created = pluginOf(log), log.CreatedAt
	c.hasMoved = c.reader.Position() != kept.Start.Entry || !c.reader.Acked() && kept.StartID != uint64(log.ID)
	c.slot = logical.Slot{Name: name, Confirmed: c.reader.Position(),
		History: logical.History{Stream: kept.Stream, Recovered: kept.Start.Recovered}}
	c.slot.Unused = !c.reader.Acked() && !logical.IsSyncSlot(name) // see openOrReplace
	c.slot.New, c.startID = c.slot.Unused && !c.hasMoved, kept.StartID
	c.slot.Resends = m.Session.IsSubscription() && !c.reader.Moved()
	return c, nil
}

func (c *cursor) close(ctx context.Context) {
	if c.reader != nil {
		release(ctx, c.reader)
	}
}

// markUsed acknowledges the position of an unused slot, which marks the slot as used. An unused slot refuses a
// subscriber that is ahead of it. Once the slot is used, a subscriber may return with a later position even if none of
// its feedback was stored.
func (c *cursor) markUsed(ctx context.Context) error {
	if c.reader == nil || c.reader.Acked() || logical.IsSyncSlot(c.slot.Name) {
		return nil
	}
	ack := func(ctx context.Context) error { return c.reader.Ack(ctx, c.after) }
	return describe(c.slot.Name, within(ctx, c.reader.Log(), ack))
}

func published(d state.Desc) logical.Stream {
	return logical.Stream{Name: d.Name, History: logical.History{Stream: d.ID, Recovered: d.Config.Recovered}}
}

// streamError converts an error from reading the stream into the one that subscribers expect.
func (c *cursor) streamError(err error) error {
	if lost, ok := errors.AsType[*engine.Error](err); ok && errors.Is(err, engine.ErrAbandoned) && c.reader != nil {
		// PostgreSQL fills a new table through a second slot, whose name the user does not know.
		lost.Hint = strings.Replace(lost.Hint, "CONSUMER …", "CONSUMER "+quote.Name(c.slot.Name), 1)
	}
	switch engine.KindOf(err) {
	case engine.KindNoStream:
		return logical.ErrDropped(c.slot.Name)
	case engine.KindTrimmed:
		return describe(c.slot.Name, err)
	}
	return c.stream.Ref().Named(err)
}

// check returns the stream's description in the given catalog, or an error if the stream must not be sent any more.
func (c *cursor) check(now *state.Snapshot) (state.Desc, error) {
	d, exists := now.StreamByID(c.stream.ID)
	actor, err := c.who.replicator(now)
	switch {
	case err != nil:
		return d, err
	case !exists:
		return d, logical.ErrDropped(c.slot.Name)
	}
	if err := mayRead(actor, d); err != nil {
		return d, err
	}
	if d.Name != c.stream.Name { // a subscriber finds its table by the name
		return d, errNoPublication(c.stream.Name).WithDetail("The stream has been renamed.").
			WithHint("Rename the subscriber's table too, then run ALTER SUBSCRIPTION … SET PUBLICATION %s.",
				quote.Name(d.Name))
	}
	return d, c.slot.Fits(published(d))
}

// Confirm implements logical.Source.
func (c *cursor) Confirm(ctx context.Context, entry replication.EntryID) error {
	return c.advance(ctx, entry, false)
}

// advance moves the slot forward to an entry. The parameter skip means that the subscriber has not received the entries
// in between.
func (c *cursor) advance(ctx context.Context, entry replication.EntryID, skip bool) error {
	if _, err := c.check(c.manager.Cluster.Catalog.Snapshot()); err != nil {
		return err
	}
	if c.reader == nil {
		c.changeTemporary(func(t *logical.Slot) { t.Confirmed = max(t.Confirmed, entry) })
		return nil
	}
	err := cmp.Or(c.reader.Check(), c.reader.Log().Ref().Named(c.reader.Err()))
	switch {
	case err != nil:
	case c.reader.Log().Name != c.slot.Name: // a renamed slot would be in use, but listed as inactive
		return errNoSlot(c.slot.Name).WithDetail("It has been renamed.").
			WithHint("Run ALTER SUBSCRIPTION … SET (slot_name = %s).", quote.Name(c.reader.Log().Name))
	case entry > c.reader.Position():
		ack := c.reader.Ack
		if skip {
			ack = c.reader.Skip
		}
		// Ignore a trimmed next entry. Either it was already sent, or the scan fails on it.
		if err = ack(ctx, entry); engine.KindOf(err) == engine.KindTrimmed {
			err = nil
		}
	case c.reader.Valid() == 0 && c.reader.Renew(ctx) != nil:
		// Without this error, a node that is cut off would stay silent for ever.
		err = c.reader.Log().Ref().Named(&engine.Error{Op: "renew", Kind: engine.KindNoQuorum})
	}
	return cmp.Or(describe(c.slot.Name, err), c.manager.Session.MayServe())
}

func (c *cursor) changeTemporary(change func(*logical.Slot)) {
	c.manager.mu.Lock()
	defer c.manager.mu.Unlock()
	change(&c.temporary.Slot)
}
