package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// SERIALIZABLE needs the transaction's reads to be current when its rows are appended. Only the writer of a stream
// can tell that, and only for its own stream. Checking another stream just before the append would not do:
//
//  1. Transaction A has read stream x and B has read y. Each finds that its stream has not grown.
//  2. A appends to y, and B to x. Neither has seen the other's rows, which no serial order allows.

// checkReads is called before the transaction's group is appended, which ends the transaction. It returns an error if
// the level of isolation forbids the append, and leaves to a sequencer what only that can check.
func (s *session) checkReads() error {
	g, read := &s.tx.group, s.tx.reads.Pins()
	s.tx.reads.Unpin()
	if read == nil || g.empty() {
		return nil
	}
	serializable := s.settings.Isolation() == settings.Serializable
	for _, p := range read.All() {
		target := p.Stream == g.desc().ID
		switch {
		case !p.Open:
		case p.Seen < p.Commit && (serializable || target && g.shared == nil):
			return p.ErrGrown(p.Commit)
		case target && g.shared == nil:
			// At REPEATABLE READ too: a writer that reads after its CLAIM relies on knowing all entries.
			if err := p.Fits(readingBuffer{s}.Appends()); err != nil {
				return err
			}
		case !serializable, isHeld(s, p):
		case target && !p.Local:
			if err := p.Fits(readingBuffer{s}.Appends()); err != nil {
				return err
			}
			if g.unchanged == nil || p.Commit < *g.unchanged {
				g.unchanged = new(p.Commit)
			}
		case g.shared != nil && !p.Tail: // most tails are read in batches, whose results cannot change
			return errUnchecked(p, pgerrcode.FeatureNotSupported, g).WithHint(nothingAppended +
				"Use READ COMMITTED, and give each row the version that its key must get.")
		default:
			warning := errUnchecked(p, pgerrcode.Warning, g).WithHint(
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
func isHeld(s *session, p *reading.KeptPin) bool {
	c := s.claims.Get(p.Stream)
	return c != nil && c.Valid() > 0 && c.Next() == p.Commit+1
}

func errUnchecked(p *reading.KeptPin, code string, g *group) *pgerror.Error {
	return pgerror.Newf(code, "cannot serialize an append to stream \"%s\" with a read of stream \"%s\"",
		g.desc().Name, p.Name).
		WithDetail("The writer of \"%s\" cannot tell whether the entries that were read are still the last ones.",
			g.desc().Name)
}
