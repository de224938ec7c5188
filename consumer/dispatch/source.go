package dispatch

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

const (
	// A round makes so many searches at most, and passes so many bytes of entries that wait behind their keys. Then it
	// answers with what it has.
	searchesPerRound = 32
	passedPerRound   = 1 << 20
	// readTimeout limits the reads of a round. After a failure they pause, so that receipts are still settled quickly.
	readTimeout = 3 * time.Second
	readPause   = 250 * time.Millisecond
)

// source feeds a queue from its stream. Unless the queue is ordered, it needs only the stream's bounds.
type source struct {
	seat      sequencer.Seat
	queue     *queue.Queue
	ordered   bool
	readAhead int
	stream    state.Desc // as of this round
	bounds    engine.Bounds
	failed    *failure // of the last read; nil if that has succeeded
	failedAt  time.Time

	// One goroutine at a time waits for the stream's next entry.
	watcher  sync.WaitGroup
	watching atomic.Bool
	stop     context.CancelFunc // nil before the first
}

// learn takes note of a commit that another node knows.
func (s *source) learn(commit state.Position) {
	if commit.Recovered == s.stream.Config.Recovered {
		s.bounds.Commit = max(s.bounds.Commit, commit.Entry)
	}
}

// lost reports whether an entry is trimmed that has yet to be delivered.
func (s *source) lost() bool { return s.queue.Needed() < s.bounds.First }

func (s *source) canAdmit() bool { return s.queue.Cursor() < s.bounds.Commit && !s.queue.Full() }

// hasMore reports whether fill could make further entries Ready.
func (s *source) hasMore() bool { return s.queue.Count(queue.Seeking) > 0 || s.canAdmit() }

// fill tries to make so many entries Ready.
func (s *source) fill(ctx context.Context, wanted int) {
	known, _ := s.seat.Engine.Known(s.stream.ID)
	s.bounds = engine.Bounds{First: max(s.bounds.First, known.First), Commit: max(s.bounds.Commit, known.Commit)}
	if !s.ordered {
		for s.queue.Count(queue.Ready) < wanted && s.canAdmit() {
			s.queue.Admit(nil)
		}
		return
	}
	if s.lost() || s.failed != nil && time.Since(s.failedAt) < readPause {
		return
	}
	ctx, cancel := progress.WithTimeout(ctx, readTimeout)
	defer cancel()
	s.note(errors.Join(s.searchAll(ctx), s.scan(ctx, wanted)))
}

// note keeps the outcome of a read.
func (s *source) note(err error) {
	s.failed = nil
	if err == nil {
		return
	}
	s.failed, s.failedAt = &failure{kind: engine.KindNoQuorum}, time.Now()
	switch e, _ := errors.AsType[*engine.Error](err); engine.KindOf(err) {
	case engine.KindTrimmed:
		s.bounds.First = max(s.bounds.First, e.First)
	case engine.KindCorrupt, engine.KindIO:
		s.failed = &failure{kind: e.Kind, entry: e.Entry}
	}
}

// scan moves the cursor of an ordered queue.
func (s *source) scan(ctx context.Context, wanted int) error {
	q := s.queue
	if q.Count(queue.Ready) >= wanted || !s.canAdmit() {
		return nil
	}
	req := engine.ReadRequest{Stream: s.stream.ID, Config: s.stream.Config, From: q.Cursor() + 1}
	scan := s.seat.Engine.ReadWithin(req, s.bounds)
	defer scan.Close()
	column, _ := s.stream.Schema.KeyIndex()
	for read, bytes := 0, 0; bytes < passedPerRound && !q.Full() && scan.Next(ctx); read++ {
		e, before := scan.Entry(), q.Count(queue.Ready)
		key, _ := row.Field(e.Data, column) // as in the index, an entry that is no row has the empty key
		q.Admit(key)
		if before == q.Count(queue.Ready) || before >= wanted {
			bytes += e.Size()
		}
		if q.Count(queue.Ready) >= wanted && read >= s.readAhead {
			break
		}
	}
	return s.readError(scan, q.Cursor()+1)
}

// readError returns the error of a scan that was about to read entry next. The archive may take longer than readTimeout
// to fail.
func (s *source) readError(scan engine.Scanner, next replication.EntryID) error {
	if engine.KindOf(scan.Err()) == engine.KindCancelled && isArchived(&s.stream, next) {
		return errArchiveSlow(s.stream.ID, next)
	}
	return scan.Err()
}

// searchAll finds the next entries of the keys that the queue has not remembered.
func (s *source) searchAll(ctx context.Context) error {
	for range searchesPerRound {
		search, ok := s.queue.NextSearch()
		if !ok {
			break
		}
		ids, err := s.search(ctx, search)
		if err != nil {
			return err
		}
		s.queue.Found(search, ids)
	}
	return nil
}

func (s *source) search(ctx context.Context, search queue.Search) (ids []replication.EntryID, err error) {
	req := keys.Request{Keys: [][]byte{[]byte(search.Key)},
		ReadRequest: engine.ReadRequest{Stream: s.stream.ID, Config: s.stream.Config, From: search.From, Few: search.Limit}}
	req.Column, _ = s.stream.Schema.KeyIndex()
	scan := s.seat.Keys.ReadWithin(req, engine.Bounds{Commit: search.To})
	defer scan.Close()
	for len(ids) < search.Limit && scan.Next(ctx) {
		ids = append(ids, scan.Entry().ID)
	}
	return ids, s.readError(scan, search.From)
}

// wakeForMore asks for another round as soon as fill has work. After a failure that is left to the next call.
func (s *source) wakeForMore(ctx context.Context) {
	switch q := s.queue; {
	case s.failed != nil || s.lost():
	case q.Count(queue.Seeking) > 0:
		s.seat.Wake()
	case q.Count(queue.Ready) > 0 || q.Full():
	case s.canAdmit():
		s.seat.Wake()
	case !s.watching.Swap(true):
		s.watch(ctx, s.stream, q.Cursor())
	}
}

// watch asks for a round once the stream has an entry after the given one.
func (s *source) watch(ctx context.Context, stream state.Desc, after replication.EntryID) {
	ctx, stop := context.WithCancel(ctx)
	s.stop = stop
	s.watcher.Go(func() {
		defer stop()
		_, err := s.seat.Engine.WaitCommit(ctx, stream.ID, stream.Config, after)
		s.watching.Store(false)
		if err == nil {
			s.seat.Wake()
		}
	})
}

func (s *source) close() {
	if s.stop != nil {
		s.stop()
	}
	s.watcher.Wait()
}
