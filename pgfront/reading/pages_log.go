package reading

import (
	"cmp"
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/paging"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// pageLog is the paging.Log of one call of walle.read().
type pageLog struct {
	reader     *Reader
	node       *Node
	stream     *Stream
	permit     access.Permit
	keys       [][]byte // the wanted keys in their stored form; nil selects all entries
	continuous bool     // the call keeps the columns with which it began, as a tail does

	// confirmed is the statement's confirmation; nil if the page continues without one, or has begun to wait.
	confirmed *confirmedStream
	waitBegan time.Time
	nextBatch time.Time // see follower
	fetch     fetchEnd
}

func newPageLog(rd *Reader, d state.Desc, confirmed *confirmedStream) *pageLog {
	stream := rd.Stream(d)
	return &pageLog{reader: rd, node: rd.Node, stream: stream, permit: stream.permit(), confirmed: confirmed, waitBegan: time.Now()}
}

// Confirm implements paging.Log.
func (l *pageLog) Confirm(ctx context.Context) (engine.Bounds, error) {
	if l.confirmed != nil {
		return l.confirmed.pin.Bounds, nil
	}
	b, err := latestBounds(ctx, l.reader, &l.stream.desc)
	if err != nil {
		return b, err
	}
	return b, l.confirmUnchanged(ctx, l.waitBegan)
}

// confirmUnchanged is like checkUnchanged, but uses a catalog that includes every change that any node made before the
// given time. All idle readers of this node share one request to the catalog.
func (l *pageLog) confirmUnchanged(ctx context.Context, since time.Time) error {
	shared := &l.reader.pagesAsked
	if last := shared.Load(); last != nil && last.After(since) {
		return l.checkUnchanged()
	}
	asked, find := time.Now(), l.node.Catalog.Fresh
	known, _ := l.node.Catalog.Snapshot().StreamByID(l.stream.desc.ID)
	if known.Independent == state.On {
		find = l.node.Catalog.Names.Stream
	}
	ctx, cancel := l.node.forLookup(ctx)
	defer cancel()
	if _, _, err := find(ctx, l.stream.desc.Name); err != nil {
		return err
	}
	if known.Independent != state.On {
		shared.Store(&asked)
	}
	return l.checkUnchanged()
}

// checkUnchanged returns paging.ErrChanged if, as far as this node knows, the stream has been dropped, renamed or
// recovered, or its columns have changed.
func (l *pageLog) checkUnchanged() error {
	began := &l.stream.desc
	now, exists := l.node.Catalog.Snapshot().Stream(began.Name)
	if !exists || !sameHistory(&now, began) || (!l.continuous && !now.Schema.Equal(began.Schema)) {
		return paging.ErrChanged
	}
	return nil
}

// Await implements paging.Log.
func (l *pageLog) Await(ctx context.Context, after replication.EntryID, deadline time.Time) (replication.EntryID, error) {
	l.confirmed, l.waitBegan = nil, time.Now()
	if l.continuous && l.fetch.isPassed(ctx, l.stream, after) {
		return after, relation.ErrPaused
	}
	l.reader.Turns.Rest()
	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	commit := after
	err := l.reader.Client.AwaitEntries(waiting, Place{l.stream, after}, l.continuous, func(ctx context.Context) (err error) {
		commit, err = l.awaitCommit(ctx, after)
		return err
	})
	switch {
	case WaitEnded(err) && waiting.Err() != nil && ctx.Err() == nil:
		return after, l.checkUnchanged()
	case err != nil:
		return after, err
	case !l.continuous && l.stream.desc.Schema != nil && l.stream.linearizable(): // the new entries may have a new column
		return commit, l.confirmUnchanged(ctx, time.Now())
	}
	l.nextBatch = time.Now().Add(l.reader.Settings.Timeouts.Batch)
	return commit, l.checkUnchanged()
}

// awaitCommit waits for an entry after the given one to commit. It fails if the role loses the right to read the
// stream.
func (l *pageLog) awaitCommit(ctx context.Context, after replication.EntryID) (replication.EntryID, error) {
	if pause := time.Until(l.nextBatch); pause > 0 && !backoff.Sleep(ctx, pause) {
		return 0, ErrWaitEnded(ctx)
	}
	defer l.permit.Close()
	for {
		held, err := l.permit.Hold(ctx)
		if err != nil {
			return 0, err
		}
		commit, err := l.node.Engine.WatchCommit(held, l.stream.desc.ID, l.stream.desc.Config, after)
		if rightsChanged := held.Err() != nil && ctx.Err() == nil; !rightsChanged || !WaitEnded(err) {
			return commit, err
		}
	}
}

// Scan implements paging.Log.
func (l *pageLog) Scan(from, to replication.EntryID) (engine.Scanner, error) {
	req := l.request(from, to)
	known, _ := l.node.Engine.Known(req.Stream)
	if req.Pin != nil {
		known = req.Pin.Bounds
	}
	bounds := engine.Bounds{First: max(known.First, 1), Commit: to}
	switch {
	case from < bounds.First:
		return nil, &engine.Error{Op: "read", Stream: req.Stream, Kind: engine.KindTrimmed, First: bounds.First}
	case l.keys != nil:
		return l.node.Keys.ReadWithin(keys.Request{ReadRequest: req, Column: l.stream.desc.Schema.Key - 1, Keys: l.keys}, bounds), nil
	}
	req.Follow = l.continuous // a following read gets the smaller pages of a tail
	return l.node.Engine.ReadWithin(req, bounds), nil
}

// TermAt implements paging.Log. It caches the term of the last entry, so that all pages of a statement read that
// entry only once.
func (l *pageLog) TermAt(ctx context.Context, id replication.EntryID) (term replication.Term, err error) {
	if c := l.confirmed; c != nil && id == c.pin.Commit {
		if c.lastTerm == 0 {
			c.lastTerm, err = l.readTerm(ctx, id)
		}
		return c.lastTerm, err
	}
	return l.readTerm(ctx, id)
}

func (l *pageLog) readTerm(ctx context.Context, id replication.EntryID) (term replication.Term, err error) {
	req := l.request(id, id)
	req.NoData = true
	scan := l.node.Engine.ReadWithin(req, engine.Bounds{Commit: id})
	if scan.Next(ctx) {
		term = scan.Entry().Term
	}
	return term, cmp.Or(scan.Err(), scan.Close())
}

func (l *pageLog) request(from, to replication.EntryID) engine.ReadRequest {
	var pin *engine.Pin
	if l.confirmed != nil {
		pin = l.confirmed.pin
	}
	return l.stream.request(relation.ScanSpec{Entries: relation.Span{From: int64(from), To: int64(to)}}, pin)
}

// explain adds the stream's name to an error of package paging.
func (l *pageLog) explain(err error) error {
	if failure, ok := err.(*engine.Error); ok && failure.Kind == engine.KindTrimmed {
		named := *failure
		named.Stream, named.Name = l.stream.desc.ID, l.stream.desc.Name
		return &named
	}
	return err
}

// latestBounds returns bounds that include every entry acknowledged on any node before the call.
func latestBounds(ctx context.Context, rd *Reader, d *state.Desc) (engine.Bounds, error) {
	rd.Turns.Pause()
	if err := rd.gathered(ctx, d.ID); err != nil {
		return engine.Bounds{}, err
	}
	return rd.Engine.Latest(ctx, d.ID, d.Config)
}
