package engine

import (
	"context"
	"slices"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// next returns the entry at the cursor, from the members if they have it, and otherwise from the archive.
func (s *scanner) next(ctx context.Context) (*replication.Entry, error) {
	if e := s.page.pop(s.cursor()); e != nil {
		return e, nil
	}
	if s.cursor() >= s.evicted {
		e, err := s.nextReplicated(ctx)
		if err == nil || s.here {
			return e, err
		}
		if err := s.turnToArchive(ctx, s.engine.failure("read", s.req.Stream, err)); err != nil {
			return nil, err
		}
	}
	return s.nextArchived(ctx)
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

// nextArchived fills the page from the archive, and returns the entry at the cursor.
func (s *scanner) nextArchived(ctx context.Context) (*replication.Entry, error) {
	e := s.engine
	if s.archivedPages == 0 {
		s.throttle.Since = e.cfg.Clock.Now()
	} else {
		s.throttle.Wait(ctx, e.cfg.Clock, 0, e.node.Headroom(maxPageBytes))
	}
	run := node.ScanRequest{Stream: s.req.Stream, From: s.low, To: min(s.high, s.evicted-1), Descending: s.req.Descending}
	entries, err := s.readArchive(ctx, run)
	if ctx.Err() != nil || e.closing.Err() != nil {
		return nil, e.ended(ctx, "read", run.Stream)
	}
	if err != nil {
		return nil, err
	}
	s.archivedPages++
	s.page.share(entries, s.req)
	return s.page.pop(s.cursor()), nil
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
