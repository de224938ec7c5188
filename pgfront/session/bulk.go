package session

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// A COPY that is alone in an implicit transaction may have more rows than a group. It then keeps them in a spool, and
// appends them as a series of groups, which are not the transaction's.

// AddRowForSpool is AddRow for such a COPY. It needs no admission: the COPY counts these rows, and spools them if need be.
func (s *Session) AddRowForSpool(g *Group, payload []byte) error {
	s.batch.complete = false
	return g.add(payload)
}

// NoteSpooled empties the transaction's group, whose rows the COPY has written to its spool. That has so many rows now. The
// group's witness stays, since the first row of any chunk can be one.
func (s *Session) NoteSpooled(g *Group, rows int) {
	s.tx.rowsKept.Release()
	clear(g.payloads)
	g.payloads, g.bytes, g.spooled = g.payloads[:0], 0, rows
}

// FreeList frees the list that an empty group keeps for its next rows.
func (g *Group) FreeList() {
	if g.Empty() {
		g.payloads = nil
	}
}

// Spooled returns how many rows before its own a running COPY has in its spool.
func (g *Group) Spooled() int { return g.spooled }

// ForgetSpooled says that those rows are given up, or are about to be added again.
func (g *Group) ForgetSpooled() { g.spooled = 0 }

// Bulk appends the rows of a spool. The session's goroutine owns it.
type Bulk struct {
	session *Session
	next    Group // empty, and opened for the stream
}

// BeginBulk takes over from the transaction's group, whose rows for a stream are all in a spool. It leaves that group empty.
func (s *Session) BeginBulk(g *Group, stream replication.StreamID) *Bulk {
	b := &Bulk{session: s, next: *g}
	*g, b.next.payloads, b.next.spooled = Group{}, nil, 0
	if now, exists := s.node.cfg.Catalog.Snapshot().StreamByID(stream); exists {
		b.next.learnKeys(&now)
	}
	return b
}

// Desc returns the stream, with the keys that it had at BeginBulk.
func (b *Bulk) Desc() *state.Desc { return b.next.desc() }

// Try asks the sequencer of a shared stream what it would answer to a group of these rows.
func (b *Bulk) Try(ctx context.Context, payloads [][]byte) (sequencer.Result, error) {
	shared, trial := &b.session.shared, b.next
	trial.payloads = payloads
	req := shared.request(&trial)
	req.DryRun = true
	b.session.life.Turns().Pause()
	return runningTrial{shared.submit(ctx, &trial, req)}.verdict(ctx)
}

// OutliveClient says whether the next groups are appended even if the client has gone, as they must be after the first.
func (b *Bulk) OutliveClient(on bool) { b.session.shared.outlivesClient = on }

// NoteDone says that all groups are durable.
func (b *Bulk) NoteDone() { b.session.batch.noteAppend() }

// Start starts to append a group. Unless it returns an error, it calls done once.
func (b *Bulk) Start(ctx context.Context, payloads [][]byte, done func(error)) error {
	s, g := b.session, b.next
	g.payloads = payloads
	for _, p := range payloads {
		g.bytes += len(p)
	}
	b.next.first += replication.EntryID(len(payloads))
	s.meter.CountGroup(&g)
	if g.shared != nil {
		return s.shared.start(ctx, &g, s.shared.request(&g), func(r sequencer.Result) { done(r.Err) })
	}
	c := g.claim
	g.promised = true // groups in flight keep their order, or fail
	req := g.request(s.settings.AppendTimeout())
	return c.Note(c.Append(ctx, req, func(r engine.AppendResult) { done(s.claims.answered(c, r)) }))
}
