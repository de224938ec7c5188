package pgfront

import (
	"context"
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// SERIALIZABLE needs the transaction's reads to be current when its rows are appended. Only the writer of a stream
// can tell that, and only for its own stream. Checking another stream just before the append would not do:
//
//  1. Transaction A has read stream x and B has read y. Each finds that its stream has not grown.
//  2. A appends to y, and B to x. Neither has seen the other's rows, which no serial order allows.

// keptPin is a pin that lasts for a transaction, with what the transaction has read through it. Statements read
// through copies, because a CLAIM may move it.
type keptPin struct {
	*engine.Pin
	pinKey
	name   string
	open   bool                // a read would have found later entries too
	seen   replication.EntryID // if open, where that read has ended. It is below Commit after a CLAIM
	paused int                 // how many tails have paused at the end of the stream: see pinnedTail
}

// pinKey keeps local reads apart, since they also see entries that are not committed.
type pinKey struct {
	stream replication.StreamID
	local  bool
	tail   bool // the pin fixes no read: it only notes how far the tails of a SERIALIZABLE transaction have come
}

// noteRead notes a read of entries that ends at commit. After a CLAIM has moved the pin, a read may catch up. One that
// includes the old end may be the repetition of an earlier read, and cannot be both repeatable and complete.
func (p *keptPin) noteRead(entries relation.Span, commit replication.EntryID) error {
	if seen := int64(p.seen); p.open && entries.From <= seen && min(entries.To, int64(commit)) > seen {
		return p.errGrown(commit)
	}
	if entries.To > int64(commit) && (!p.open || commit < p.seen) {
		p.open, p.seen = true, commit
	}
	return nil
}

// check returns an error if the transaction's view of the stream no longer fits together: the pinned entries may be
// lost, or the rows that it has buffered do not follow them.
func (p *keptPin) check(s *session) error {
	if err := p.Check(); err != nil {
		return err
	}
	if g := &s.tx.group; !g.empty() && g.shared == nil && g.desc().ID == p.stream && g.first > p.Commit+1 {
		return p.errGrown(g.first - 1)
	}
	return nil
}

// explain turns the error for pinned entries that are erased into one that has the transaction repeated. p may be nil.
func (p *keptPin) explain(err error) error {
	if trim, ok := errors.AsType[*engine.Error](err); ok && p != nil && trim.Kind == engine.KindTrimmed && trim.First > p.First {
		return errChanged(p.name, "was trimmed")
	}
	return err
}

func (p *keptPin) errGrown(tail replication.EntryID) error {
	return &engine.Error{Op: "append", Stream: p.stream, Name: p.name, Kind: engine.KindChanged, Tail: tail}
}

func errChanged(stream, how string) error {
	return pgerror.Newf(pgerrcode.SerializationFailure, "could not serialize access due to concurrent update").
		WithDetail("Stream \"%s\" %s after the transaction had read it.", stream, how).
		WithHint("Repeat the transaction.")
}

// checkReads is called before the transaction's group is appended, which ends the transaction. It returns an error if
// the level of isolation forbids the append, and leaves to a sequencer what only that can check.
func (s *session) checkReads() error {
	g, read := &s.tx.group, s.tx.pins
	s.tx.pins = nil
	if read == nil || g.empty() {
		return nil
	}
	serializable := s.settings.Isolation() == settings.Serializable
	for _, p := range read.list {
		target := p.stream == g.desc().ID
		switch {
		case !p.open:
		case p.seen < p.Commit && (serializable || target && g.shared == nil):
			return p.errGrown(p.Commit)
		case target && g.shared == nil:
			// At REPEATABLE READ too: a writer that reads after its CLAIM relies on knowing all entries.
			if err := p.check(s); err != nil {
				return err
			}
		case !serializable, p.isHeld(s):
		case target && !p.local:
			if err := p.check(s); err != nil {
				return err
			}
			if g.unchanged == nil || p.Commit < *g.unchanged {
				g.unchanged = new(p.Commit)
			}
		case g.shared != nil && !p.tail: // most tails are read in batches, whose results cannot change
			return p.errUnchecked(pgerrcode.FeatureNotSupported, g).WithHint(nothingAppended +
				"Use READ COMMITTED, and give each row the version that its key must get.")
		default:
			warning := p.errUnchecked(pgerrcode.Warning, g).WithHint(
				"Claim that stream too, read it only up to a known entry_id, or use REPEATABLE READ.")
			if err := s.hazards.Check(hazard.UncheckedRead, warning); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkOnNode stands in for a sequencer of an older release. It returns an error unless a shared stream still ends at an
// entry, and warns of the appends that may come between this check and the transaction's own.
func checkOnNode(ctx context.Context, s *session, desc *state.Desc, end replication.EntryID) error {
	ctx, cancel := s.server.bounded(ctx, s.settings.AppendTimeout(), "append", *desc)
	defer cancel()
	tail, err := s.server.cfg.Engine.ReadPoint(ctx, desc.ID, desc.Config)
	if err != nil {
		return ended(ctx, err)
	}
	if tail > end {
		return &engine.Error{Op: "append", Stream: desc.ID, Kind: engine.KindChanged, Tail: tail}
	}
	return s.hazards.Check(hazard.UncheckedRead, pgerror.Newf(pgerrcode.Warning,
		"cannot fully serialize an append to stream \"%s\" before all nodes are upgraded", desc.Name).
		WithDetail("The stream has not grown since the transaction read it, but a concurrent append is not detected.").
		WithHint("Upgrade all nodes, or give each row the version that its key must get."))
}

// isHeld reports whether the session's own claim keeps the stream from growing beyond p.
func (p *keptPin) isHeld(s *session) bool {
	c := s.claims.byStream[p.stream]
	return c != nil && c.Valid() > 0 && c.Next() == p.Commit+1
}

func (p *keptPin) errUnchecked(code string, g *group) *pgerror.Error {
	return pgerror.Newf(code, "cannot serialize an append to stream \"%s\" with a read of stream \"%s\"",
		g.desc().Name, p.name).
		WithDetail("The writer of \"%s\" cannot tell whether the entries that were read are still the last ones.",
			g.desc().Name)
}
