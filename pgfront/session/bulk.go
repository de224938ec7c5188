package session

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// A COPY that is alone in an implicit transaction may have more rows than fit in one group. It then collects its rows
// in a temporary file (the spool), and appends them as a series of separate groups.

// AddRowForSpool is AddRow for a COPY that may use a spool. It skips the memory check, because the COPY accounts for
// these rows itself and spools them when necessary.
func (s *Session) AddRowForSpool(g *Group, payload []byte) error {
	s.batch.complete = false
	return g.add(payload)
}

// NoteSpooled empties the transaction's group after the COPY has written the group's rows to its spool. The parameter
// rows is the total number of rows in the spool. The group keeps its witness (see Group.witness). All rows of a COPY
// have the same kind of generated value, so the first row of any chunk can serve as the witness.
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

// Spooled returns how many earlier rows a running COPY has moved from the group to its spool.
func (g *Group) Spooled() int { return g.spooled }

// ForgetSpooled resets the count of spooled rows, because they were discarded or are about to be added again.
func (g *Group) ForgetSpooled() { g.spooled = 0 }

// Bulk appends the rows of a spool. The session's goroutine owns it.
type Bulk struct {
	session *Session
	next    Group // an empty group for the stream, from which each appended group is copied
}

// BeginBulk starts to append a spool that holds all of the transaction's rows for a stream. It takes the stream and
// the next id from g, the transaction's group, and leaves g empty.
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

// Try asks the sequencer of a shared stream how it would answer if these rows were appended as a group.
func (b *Bulk) Try(ctx context.Context, payloads [][]byte) (sequencer.Result, error) {
	shared, trial := &b.session.shared, b.next
	trial.payloads = payloads
	req := shared.request(&trial)
	req.DryRun = true
	b.session.life.Turns().Pause()
	return runningTrial{shared.submit(ctx, &trial, req)}.verdict(ctx)
}

// OutliveClient sets whether the following groups are appended even if the client disconnects. That is required once
// the first group has been appended.
func (b *Bulk) OutliveClient(on bool) { b.session.shared.outlivesClient = on }

// NoteDone says that all groups are durable.
func (b *Bulk) NoteDone() { b.session.batch.noteAppend() }

// Start starts to append a group. Unless it returns an error, it calls the callback done exactly once.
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
