package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/walle-log/walle/replication"
)

// pinned is the state of a scanner that reads through a Pin.
type pinned struct {
	hiddenBelow replication.EntryID // the entries below it have turned out to be trimmed
	erasedBelow replication.EntryID // this node's replica no longer has those below it
	inPast      bool                // scanner.archived is a scan of the pin's archive
	last        replication.Entry   // the last entry of the previous page, without its data
}

func (s *scanner) isHidden() bool { return s.cursor() < s.hiddenBelow }

// nextPinned is like nextKept, but for a read with a pin.
func (s *scanner) nextPinned(ctx context.Context) (e *replication.Entry, err error) {
	pin := s.req.Pin
	if err := pin.Check(); err != nil {
		return nil, err
	}
	if s.begun && !s.here && pin.has(s.cursor()) {
		s.engine.Pins.announce(pin)
	}
	e, err = s.nextOfEither(ctx)
	if err := cmp.Or(pin.Check(), err); err != nil {
		return nil, err
	}
	if !s.req.Local && !s.continues(e) {
		return nil, pin.errRecovered()
	}
	s.last = s.page.Entries[len(s.page.Entries)-1]
	s.last.Data = nil
	return e, nil
}

// continues reports whether e continues the chain of the previous page. If not, the stream was recovered in between.
// A node whose catalog is behind has not heard of the recovery, but may still get entries from a survivor.
func (s *scanner) continues(e *replication.Entry) bool {
	before, after := &s.last, e
	if s.req.Descending {
		before, after = after, before
	}
	return s.last.ID == 0 || before.ID+1 != after.ID || before.Chain.Next(after.Sum) == after.Chain
}

// nextOfEither returns the entry at the cursor, even if it was trimmed after the pin was taken.
func (s *scanner) nextOfEither(ctx context.Context) (*replication.Entry, error) {
	if s.isHidden() {
		return s.nextHidden(ctx)
	}
	if s.inPast {
		s.closeArchived()
	}
	e, err := s.nextKept(ctx)
	trim, ok := errors.AsType[*Error](err)
	if !ok || trim.Kind != KindTrimmed {
		return e, err
	}
	s.hiddenBelow = trim.First
	s.closeArchived()
	_ = s.closeRemote() // it would not send hidden entries
	return s.nextHidden(ctx)
}

// nextHidden returns a trimmed entry from a replica that has not erased it yet, or else from the archive.
func (s *scanner) nextHidden(ctx context.Context) (e *replication.Entry, err error) {
	pin, gone := s.req.Pin, trimmed("read", s.req.Stream, s.hiddenBelow)
	if !pin.has(s.cursor()) {
		return nil, gone
	}
	var past Archived
	if pin.archive != nil {
		past = pin.archive.Archived(pin.Stream)
	}
	if !s.inPast || !past.has(s.cursor()) {
		s.closeArchived()
		if e, err = s.nextReplicated(ctx); !isLacking(err) {
			return e, err
		}
		if !past.has(s.cursor()) {
			return nil, gone
		}
		s.archived, s.inPast = pin.archive.Scan(pin.Stream), true
	}
	if e, err = s.nextArchived(ctx, min(past.Last.ID, s.hiddenBelow-1)); isLacking(err) {
		return nil, gone
	}
	return e, err
}

// isLacking reports whether an error says that a source does not have an entry.
func isLacking(err error) bool {
	return slices.Contains([]Kind{KindTrimmed, KindNoQuorum, KindNotHere, KindCorrupt, KindIO}, KindOf(err))
}
