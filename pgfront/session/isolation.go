package session

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query/pgerror"
)

// SERIALIZABLE needs the transaction's reads to be current when its rows are appended. Only the writer of a stream
// can tell that, and only for its own stream. Checking another stream just before the append would not do:
//
//  1. Transaction A has read stream x and B has read y. Each finds that its stream has not grown.
//  2. A appends to y, and B to x. Neither has seen the other's rows, which no serial order allows.

// checkReads is called before the transaction's group is appended, which ends the transaction. It returns an error if
// the isolation level forbids the append. For a shared stream, it passes the check of the target stream on to the
// sequencer.
func (s *Session) checkReads() error {
	g, read := &s.tx.group, s.tx.reads.Pins()
	s.tx.reads.Unpin()
	if read == nil || g.Empty() {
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
			// This applies at REPEATABLE READ too: a writer that reads after its CLAIM relies on seeing all entries.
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
		default:
			return errUnchecked(p, g)
		}
	}
	return nil
}

// isHeld reports whether the session's own claim keeps the stream from growing beyond p.
func isHeld(s *Session, p *reading.KeptPin) bool {
	c := s.claims.Get(p.Stream)
	return c != nil && c.Valid() > 0 && c.Next() == p.Commit+1
}

func errUnchecked(p *reading.KeptPin, g *Group) error {
	hint := "Claim that stream too, read it only up to a known entry_id, or use REPEATABLE READ."
	if g.shared != nil {
		hint = "Use READ COMMITTED, and give each row the version that its key must get."
	}
	return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot serialize an append to stream \"%s\" with a read of stream \"%s\"",
		g.desc().Name, p.Name).
		WithDetail("The writer of \"%s\" cannot tell whether the entries that were read are still the last ones.", g.desc().Name).
		WithHint("%s", failure.NothingAppended+hint)
}
