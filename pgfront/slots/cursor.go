package slots

import (
	"cmp"
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/quote"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/replication"
)

// cursor is a slot in use. Its fields do not change after seek.
type cursor struct {
	manager   *Manager
	who       Identity
	slot      logical.Slot // as it was claimed or bound
	plugin    string
	reader    *consumer.Reader // nil for a temporary slot
	temporary *temporarySlot

	stream catalog.Desc
	after  replication.EntryID // the last entry that is not to be sent
	commit replication.EntryID // of the stream, when it was opened
}

// open claims a slot. The caller must close it.
func (m *Manager) open(ctx context.Context, name string) (*cursor, error) {
	c := &cursor{manager: m, who: m.Session.Identity(), temporary: m.findTemporary(name)}
	if c.temporary != nil {
		c.slot, c.plugin = c.temporary.Slot, c.temporary.plugin
		return c, nil
	}
	if err := m.Session.MayServe(); err != nil {
		return nil, err
	}
	d, err := m.find(ctx, name)
	if err == nil {
		c.reader, err = m.claim(ctx, d, false)
	}
	if err != nil {
		return nil, describe(name, err)
	}
	kept := c.reader.Log().Consumer
	c.plugin = pluginOf(c.reader.Log())
	c.slot = logical.Slot{Name: name, Confirmed: c.reader.Position(),
		History: logical.History{Stream: kept.Stream, Recovered: kept.Start.Recovered}}
	c.slot.Unused = !c.reader.Acked() && !logical.IsSyncSlot(name) // see openOrReplace
	return c, nil
}

func (c *cursor) close(ctx context.Context) {
	if c.reader != nil {
		release(ctx, c.reader)
	}
}

// seek finds the stream, and the entry to go on with for a subscriber that asks for a position. Without a publication,
// the stream is that of the slot, or else the one with the slot's name.
func (c *cursor) seek(ctx context.Context, publication string, asked logical.LSN) (err error) {
	own, bound := c.manager.Cluster.Catalog.Snapshot().StreamByID(c.slot.History.Stream)
	switch {
	case !bound && c.slot.History.Stream != 0:
		return logical.ErrDropped(c.slot.Name)
	case bound:
		publication = cmp.Or(publication, own.Name)
	}
	if c.stream, err = c.manager.publication(ctx, cmp.Or(publication, c.slot.Name)); err != nil {
		return err
	}
	// Retention does not wait for a slot before it is bound, so it may take the first entry meanwhile.
	for range 3 {
		if err = c.place(ctx, asked); engine.KindOf(err) != engine.KindTrimmed {
			break
		}
	}
	if err == nil && asked > logical.Origin && asked.Entry() < c.after {
		c.manager.Session.Notice("WARNING", pgerror.Newf(pgerrcode.Warning,
			"replication slot \"%s\" is at %v already, so it goes on there and not at %v",
			c.slot.Name, logical.EndOf(c.after), asked))
	}
	return describe(c.slot.Name, err)
}

// place chooses the entry to go on with, and binds a new slot there.
func (c *cursor) place(ctx context.Context, asked logical.LSN) error {
	view := c.manager.Cluster
	var kept engine.Bounds
	err := within(ctx, c.stream, func(ctx context.Context) (err error) {
		if c.stream, err = view.Catalog.Gathered(ctx, c.stream); err != nil {
			return err
		}
		if c.commit, err = view.Engine.ReadPoint(ctx, c.stream.ID, c.stream.Config); err == nil {
			kept, err = view.Engine.Bounds(ctx, c.stream.ID, c.stream.Config)
		}
		return err
	})
	if err != nil {
		return c.streamError(err)
	}
	stream := published(c.stream)
	stream.First, stream.Commit = max(kept.First, 1), max(c.commit, kept.Commit)
	if c.after, err = c.slot.Resume(stream, asked); err != nil || c.slot.History == stream.History {
		return err
	}
	if c.reader != nil {
		if err = mayBind(view.Catalog.Snapshot(), c.reader.Log(), c.stream); err != nil {
			return err
		}
		at := catalog.Position{Entry: c.after, Recovered: stream.History.Recovered}
		if _, err = view.Catalog.StartConsumer(ctx, c.reader.Log(), c.stream.ID, at); err != nil {
			return err
		}
		if err = c.reader.Reload(ctx); err != nil {
			return err
		}
	}
	c.slot.History, c.slot.Confirmed = stream.History, c.after
	c.noteTemporary(c.after)
	return nil
}

// markUsed acknowledges the position of an unused slot, so that a subscriber may come back with a later one even if
// none of its feedback was stored.
func (c *cursor) markUsed(ctx context.Context) error {
	if !c.slot.Unused {
		return nil
	}
	ack := func(ctx context.Context) error { return c.reader.Ack(ctx, c.after) }
	return describe(c.slot.Name, within(ctx, c.reader.Log(), ack))
}

func published(d catalog.Desc) logical.Stream {
	return logical.Stream{Name: d.Name, History: logical.History{Stream: d.ID, Recovered: d.Config.Recovered}}
}

// streamError says an error of reading the stream as subscribers expect it.
func (c *cursor) streamError(err error) error {
	switch engine.KindOf(err) {
	case engine.KindNoStream:
		return logical.ErrDropped(c.slot.Name)
	case engine.KindTrimmed:
		return describe(c.slot.Name, err)
	}
	return c.stream.Ref().Named(err)
}

// check returns the stream as a catalog has it, or an error if it must not be sent any more.
func (c *cursor) check(now *catalog.Snapshot) (catalog.Desc, error) {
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

// Confirm is logical.Source's.
func (c *cursor) Confirm(ctx context.Context, entry replication.EntryID) error {
	if _, err := c.check(c.manager.Cluster.Catalog.Snapshot()); err != nil {
		return err
	}
	if c.reader == nil {
		c.noteTemporary(entry)
		return nil
	}
	err := cmp.Or(c.reader.Check(), c.reader.Log().Ref().Named(c.reader.Err()))
	switch {
	case err != nil:
	case c.reader.Log().Name != c.slot.Name: // it would be in use, and show as inactive
		return errNoSlot(c.slot.Name).WithDetail("It has been renamed.").
			WithHint("Run ALTER SUBSCRIPTION … SET (slot_name = %s).", quote.Name(c.reader.Log().Name))
	case entry > c.reader.Position():
		// If the next entry is trimmed, it may have been sent before. Otherwise the scan fails.
		if err = c.reader.Ack(ctx, entry); engine.KindOf(err) == engine.KindTrimmed {
			err = nil
		}
	case c.reader.Valid() == 0 && c.reader.Renew(ctx) != nil: // a node that is cut off would be silent for ever
		err = c.reader.Log().Ref().Named(&engine.Error{Op: "renew", Kind: engine.KindNoQuorum})
	}
	return cmp.Or(describe(c.slot.Name, err), c.manager.Session.MayServe())
}

func (c *cursor) noteTemporary(confirmed replication.EntryID) {
	if c.temporary == nil {
		return
	}
	c.manager.mu.Lock()
	defer c.manager.mu.Unlock()
	c.temporary.History, c.temporary.Confirmed = c.slot.History, max(c.temporary.Confirmed, confirmed)
}
