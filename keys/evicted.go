package keys

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// The index keeps covering entries that were evicted to the archive. A member that lacks that part of the index,
// typically a new member, copies it from another member (copy.go), or else builds it from the archive. Either may
// take long, so it happens in a separate goroutine, outside the builder's rounds.

const (
	// fetchesAtOnce is how many indexes of one builder fetch their evicted part at the same time.
	fetchesAtOnce = 2
	// fetchTimeout limits how long the work for one segment may go without progress.
	fetchTimeout = 5 * time.Minute
)

// fetch starts a goroutine that indexes the evicted entries in the span next. The parameter first is the lowest entry
// that the stream keeps.
func (s *stream) fetch(next span, first replication.EntryID) {
	x, b := s.index, s.builder()
	s.fetching.Store(true)
	x.running.Go(func() {
		defer s.wake()
		defer s.fetching.Store(false)
		b.fetches <- struct{}{}
		defer func() { <-b.fetches }()
		ctx, cancel := progress.WithTimeout(x.closing, fetchTimeout)
		defer cancel()
		if s.copySegment(ctx, next.low) {
			s.purgeBelow.Store(uint64(first)) // the copy may cover entries that this node has already purged
		} else {
			s.note(s.build(ctx, next, first, func(run node.ScanRequest) node.Scanner { return s.scanEvicted(ctx, run) }))
		}
		if x.stream(s.id, s.fingerprint) != s { // the index was removed from this node meanwhile
			s.retain(func(segment.Segment) bool { return false })
		}
	})
}

func (s *stream) scanEvicted(ctx context.Context, run node.ScanRequest) node.Scanner {
	req := engine.ReadRequest{Stream: s.id, From: run.From, To: run.To}
	return boundScanner{s.index.cfg.Engine.ReadWithin(req, engine.Bounds{Commit: run.To}), ctx}
}

// boundScanner adapts an engine.Scanner to node.Scanner, by binding it to a context.
type boundScanner struct {
	engine.Scanner
	ctx context.Context
}

func (b boundScanner) Next() bool { return b.Scanner.Next(b.ctx) }

// evictedPosition returns the stream's position at the last entry of a segment, when that entry has been evicted. It
// seldom has to read the archive. The archive's last position is known without a read. And unless the stream has been
// recovered, an id has never meant another entry, so the segment's own position must be right.
func (s *stream) evictedPosition(ctx context.Context, end replication.Position, archived engine.Archived) (replication.Position, error) {
	switch lost, abandoned := s.index.lost(s.id).At(end.ID); {
	case end.ID == archived.Last.ID:
		return archived.Last.Position, nil
	case abandoned && end.ID == lost.Last:
		return lost.End().Position, nil
	case s.index.cfg.Engine.Recovered(s.id) == 0:
		return end, nil
	}
	return firstPosition(s.scanEvicted(ctx, node.ScanRequest{From: end.ID, To: end.ID}))
}

func firstPosition(scan node.Scanner) (replication.Position, error) {
	at, ok, err := node.FirstPosition(scan)
	if !ok {
		return at, errors.Join(errors.New("the last entry of the index cannot be read"), err)
	}
	return at, nil
}
