package slots

import (
	"cmp"
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/logical"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// seek finds the stream, and the entry at which to resume for a subscriber that asks for a position. If no
// publication is given, it uses the slot's stream, or else the stream with the slot's name.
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
	// A slot without a stream does not hold back the retention, so the first entry may be trimmed while place runs. Retry
	// a few times.
	for range 3 {
		if err = c.place(ctx, asked); engine.KindOf(err) != engine.KindTrimmed {
			break
		}
	}
	if err != nil {
		return describe(c.slot.Name, err)
	}
	return nil
}

// place chooses the entry at which to resume, and binds a new slot there. A slot that is already beyond that entry
// stays where it is. If the slot moved back, a trim that is under way could remove entries that the slot then needs.
func (c *cursor) place(ctx context.Context, asked logical.LSN) error {
	stream, err := c.readBounds(ctx)
	if err != nil {
		return err
	}
	if c.slot.History == (logical.History{}) && asked.Entry() == 0 {
		if err := c.checkUnbound(ctx, stream); err != nil {
			return err
		}
	}
	if c.after, err = c.slot.Resume(stream, asked); err != nil {
		return err
	}
	if c.slot.History == stream.History {
		return nil
	}
	if err := c.start(ctx, c.after); err != nil {
		return err
	}
	if c.reader != nil {
		if err := c.reader.Reload(ctx); err != nil {
			return err
		}
	}
	c.slot.History, c.slot.Confirmed = stream.History, c.after
	return nil
}

// readBounds asks a majority which entries the stream has.
func (c *cursor) readBounds(ctx context.Context) (logical.Stream, error) {
	view := c.manager.Cluster
	var kept engine.Bounds
	err := within(ctx, c.stream, func(ctx context.Context) (err error) {
		if c.stream, err = view.Catalog.AwaitRecovered(ctx, c.stream); err != nil {
			return err
		}
		kept, err = view.Engine.Latest(ctx, c.stream.ID, c.stream.Config)
		return err
	})
	if err != nil {
		return logical.Stream{}, c.streamError(err)
	}
	stream := published(c.stream)
	stream.First, stream.Commit, c.commit = max(kept.First, 1), kept.Commit, kept.Commit
	return stream, nil
}

// checkUnbound checks a slot that has no stream yet. It returns an error if entries were appended and trimmed between the
// slot's creation and this first use. In that case it also binds the slot just before the last trimmed entry. The slot is
// then lost like any other whose next entry is trimmed, and ALTER CONSUMER … RESTART can revive it.
func (c *cursor) checkUnbound(ctx context.Context, stream logical.Stream) error {
	if stream.First == 1 || logical.IsSyncSlot(c.slot.Name) { // checkSync checks where a sync slot has to begin
		return nil
	}
	trimmed, err := c.manager.Cluster.Engine.Beginning(ctx, c.stream.ID, c.stream.Config)
	if err != nil {
		return c.streamError(err)
	}
	if trimmed.AppendedAt < c.created.UnixMicro() {
		return nil
	}
	if err := c.confirmTrim(ctx, trimmed.ID+1); err != nil { // this trim may be newer than the bounds from readBounds
		return err
	}
	return cmp.Or(c.start(ctx, trimmed.ID-1), logical.ErrTrimmed(c.slot.Name, trimmed.ID+1))
}

// confirmTrim returns an error unless the entries before the given one are trimmed for good.
func (c *cursor) confirmTrim(ctx context.Context, first replication.EntryID) error {
	target := engine.Target{Stream: c.stream.ID, Config: c.stream.Config}
	return c.streamError(c.manager.Cluster.Engine.Ends.ConfirmTrim(ctx, target, first))
}

// start binds the slot to the stream, at the position after the given entry.
func (c *cursor) start(ctx context.Context, after replication.EntryID) error {
	history := published(c.stream).History
	if c.reader == nil {
		c.changeTemporary(func(t *logical.Slot) { t.History, t.Confirmed = history, after })
		return nil
	}
	known := c.manager.Cluster.Catalog
	if err := mayBind(known.Snapshot(), c.reader.Log(), c.stream); err != nil {
		return err
	}
	at := state.Position{Entry: after, Recovered: history.Recovered}
	bound, err := known.Statements.StartConsumer(ctx, c.reader.Log(), c.stream.ID, at)
	if err != nil {
		return err
	}
	c.startID = bound.Consumer.StartID
	return nil
}

// warnOfNoPosition warns a subscription that asks for no position, if a statement such as ALTER CONSUMER … RESTART has
// moved its slot. The subscription resumes wherever the slot is, which may not be where its table ends.
func (c *cursor) warnOfNoPosition(asked logical.LSN) {
	if asked != 0 || !c.hasMoved || !c.reader.Moved() || !c.manager.Session.IsSubscription() {
		return
	}
	c.manager.Session.Notice("WARNING", pgerror.Newf(pgerrcode.Warning,
		"subscription has no position of its own, and goes on with entry %d of replication slot \"%s\"",
		uint64(c.after+1), c.slot.Name).
		WithDetail("If the slot was moved forward, the table lacks entries. "+
			"If it was moved back, the table gets entries again.").
		WithHint("If the table is ready and does not end with entry %d, run ALTER CONSUMER %s RESTART FROM its next entry.",
			uint64(c.after), quote.Name(c.slot.Name)).
		WithFact("next_entry_id", uint64(c.after+1)))
}
