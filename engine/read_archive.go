package engine

import (
	"context"
	"slices"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
)

// ArchiveScan reads archived entries of one stream, and reads ahead. One goroutine at a time uses it.
type ArchiveScan interface {
	// Read returns at least one entry from the start of run, always consecutive and in ascending order, and with their
	// data. The caller must not change them.
	Read(ctx context.Context, run ArchiveRun) ([]replication.Entry, error)
	Close()
}

// ArchiveRun is what an ArchiveScan has yet to read.
type ArchiveRun struct {
	From, To   replication.EntryID
	Descending bool
	Only       []replication.EntryID // if not nil, only these entries are needed, in this order
}

// Start returns the entry that is read first.
func (r *ArchiveRun) Start() replication.EntryID {
	if r.Descending {
		return r.To
	}
	return r.From
}

// Scan begins a scan of a stream that has archived entries.
func (t *Tiers) Scan(id replication.StreamID) ArchiveScan { return t.of(id).Scan(id) }

// next returns the entry at the cursor.
func (s *scanner) next(ctx context.Context) (*replication.Entry, error) {
	if e := s.page.pop(s.cursor()); e != nil {
		return e, nil
	}
	s.dropConsumed()
	if s.req.Memory != nil && s.begun && s.cursor() <= s.commit {
		turn.Step(ctx)
	}
	if s.req.Pin != nil {
		return s.nextPinned(ctx)
	}
	return s.nextKept(ctx)
}

// nextKept returns the entry at the cursor, which must not be trimmed. It fills the page from the members if they
// have the entry, and otherwise from the archive.
func (s *scanner) nextKept(ctx context.Context) (*replication.Entry, error) {
	if s.cursor() >= s.evicted {
		s.closeArchived() // a follower may go on for days
		e, err := s.nextReplicated(ctx)
		if err == nil || s.here {
			return e, err
		}
		if err := s.turnToArchive(ctx, s.engine.failure("read", s.req.Stream, err)); err != nil {
			return nil, err
		}
	}
	return s.nextArchived(ctx, s.evicted-1)
}

// turnToArchive handles an entry that the members have failed to return. It returns nil if the archive should have it.
func (s *scanner) turnToArchive(ctx context.Context, failed *Error) error {
	tiers := &s.engine.Tiers
	switch failed.Kind {
	case KindTrimmed:
		archived, err := tiers.resolve(ctx, s.req.Stream, failed.First)
		if err != nil {
			return err
		}
		if s.cursor() < archived.First || s.cursor() >= failed.First {
			return trimmed("read", s.req.Stream, archived.First)
		}
		s.evicted = failed.First
	case KindCorrupt, KindNoQuorum, KindNoStream, KindIO:
		archived := tiers.known(s.req.Stream, 1)
		if !archived.has(s.cursor()) {
			return failed
		}
		s.evicted = archived.Last.ID + 1
	default:
		return failed
	}
	return s.closeRemote()
}

// nextArchived fills the page with archived entries up to last, and returns the entry at the cursor.
func (s *scanner) nextArchived(ctx context.Context, last replication.EntryID) (*replication.Entry, error) {
	e := s.engine
	if s.archived == nil {
		s.archived, s.throttle.Since = e.Tiers.Scan(s.req.Stream), e.cfg.Clock.Now()
	} else {
		s.throttle.Wait(ctx, e.cfg.Clock, 0, e.node.Headroom(maxPageBytes))
	}
	run := ArchiveRun{From: s.low, To: min(s.high, last), Descending: s.req.Descending}
	turn.Of(ctx).Pause()
	entries, err := s.readArchive(ctx, run)
	if ctx.Err() != nil || e.closing.Err() != nil {
		return nil, e.ended(ctx, "read", s.req.Stream)
	}
	if err != nil {
		return nil, err
	}
	s.page.share(entries, s.req)
	return s.page.pop(s.cursor()), nil
}

func (s *scanner) closeArchived() {
	if s.archived != nil {
		s.closePending()
		s.archived.Close()
		s.archived, s.inPast = nil, false
	}
}

// share fills p with entries in ascending order, without copying their data.
func (p *page) share(entries []replication.Entry, req ReadRequest) {
	p.Reset()
	p.at, p.Entries = 0, append(p.Entries, entries...)
	if req.Descending {
		slices.Reverse(p.Entries)
	}
	if req.NoData {
		for i := range p.Entries {
			p.Entries[i].Data = nil
		}
	}
}
