package dispatch

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

const (
	// A round passes so many bytes of entries that do not become Ready, and reads so many in all. Then it answers with
	// what it has.
	passedPerRound = 1 << 20
	readPerRound   = 64 << 20
	// readTimeout is how long a read may stand still. After a failure reads pause, so that receipts are still settled quickly.
	readTimeout = 3 * time.Second
	readPause   = 250 * time.Millisecond
)

// source feeds a queue from its stream. Unless the queue is ordered or selective, it needs only the stream's bounds.
type source struct {
	seat      sequencer.Seat
	queue     *queue.Queue
	options   *state.Workers // of which it uses those that never change
	readAhead int
	stream    state.Desc          // as of this round
	bounds    engine.Bounds       // First is confirmed, and may lack trims that do not affect the queue
	heard     replication.EntryID // the first entry by the news of this round, which may be that of a failed trim
	trims     trimCheck
	failed    *failure // of the last read; nil if that has succeeded
	failedAt  time.Time
	surveyor  surveyor

	// One goroutine at a time waits for the stream's next entry.
	watcher  sync.WaitGroup
	watching atomic.Bool
	stop     context.CancelFunc // nil before the first
}

// learn takes note of what some node knows of the stream.
func (s *source) learn(b engine.Bounds) {
	s.heard, s.bounds.Commit = max(s.heard, b.First), max(s.bounds.Commit, b.Commit)
}

func (s *source) reader() entryReader { return entryReader{s.seat.Engine, s.stream, s.options} }

// lost reports whether an entry is trimmed that has yet to be delivered.
func (s *source) lost() bool { return s.queue.Needed() < s.bounds.First }

func (s *source) canAdmit() bool { return s.queue.Cursor() < s.bounds.Commit && !s.queue.Full() }

// hasMore reports whether fill could make further entries Ready.
func (s *source) hasMore() bool {
	return s.queue.Count(queue.Seeking) > 0 || s.canAdmit() || s.queue.MayRelease()
}

// fill tries to make as many entries Ready as workers demand, and one more, which tells whether to ring.
func (s *source) fill(ctx context.Context, demand int) {
	wanted := demand + 1
	s.skipAbandoned()
	defer s.skipAbandoned()
	if !s.options.Ordered && !s.options.IsSelective() {
		for s.queue.Supply() < wanted && s.canAdmit() {
			s.queue.Admit(nil)
			s.skipAbandoned()
		}
		return
	}
	if s.lost() || time.Since(s.failedAt) < readPause {
		return
	}
	// Entries that are due do not wait for those that the cursor has read ahead.
	s.release(ctx, max(demand, wanted-s.queue.Supply()))
	err := cmp.Or(searcher{s.seat.Keys, s.reader()}.serve(ctx, s.queue), s.scan(ctx, wanted))
	if err != nil {
		s.failedAt = time.Now()
	}
	s.release(ctx, wanted-s.queue.Supply())
	if err == nil && s.queue.MayRelease() {
		err = s.surveyor.failure
	}
	s.note(err)
}

// skipAbandoned keeps abandoned entries from the workers. Their only other way past them would be a RESTART, which
// forgets all delayed, parked and scheduled entries.
func (s *source) skipAbandoned() {
	for _, lost := range s.stream.Lost() {
		s.learn(engine.Bounds{Commit: lost.Last})
		s.queue.SkipAbandoned(lost.First, lost.Last)
	}
}

// surveyPatience is how long a round waits for surveys while it has nothing else to deliver.
const surveyPatience = 5 * time.Millisecond

// release makes up to n entries Ready that are due, and starts the survey that the next one needs.
func (s *source) release(ctx context.Context, n int) {
	if s.options.Due == 0 {
		return
	}
	q, idle := s.queue, s.queue.Count(queue.Ready) == 0
	for until := time.Now().Add(surveyPatience); ; {
		s.surveyor.collect(q)
		n -= q.Release(n)
		s.surveyor.start(ctx, q, s.reader().read, s.seat.Wake)
		if n <= 0 || !idle || !q.MayRelease() || !s.surveyor.await(until) {
			return
		}
	}
}

// note keeps the outcome of a read.
func (s *source) note(err error) {
	e, _ := errors.AsType[*engine.Error](err)
	switch kind := engine.KindOf(err); {
	case err == nil:
		s.failed = nil
	case kind == engine.KindTrimmed:
		s.learn(engine.Bounds{First: e.First}) // once that is confirmed, workers hear that the consumer is lost
		s.failed = &failure{kind: engine.KindNoQuorum}
	case kind == engine.KindCorrupt, kind == engine.KindIO:
		s.failed = &failure{kind: kind, entry: e.Entry}
	case kind == engine.KindInternal:
		s.failed = &failure{kind: engine.KindIO}
	case kind == engine.KindCancelled: // no replica has returned that entry within readTimeout
		s.failed = &failure{kind: engine.KindNoQuorum, entry: e.Entry}
	default: // the members do not answer, or the stream is being moved, recovered or dropped. Workers try again
		s.failed = &failure{kind: engine.KindNoQuorum}
	}
}

// scan moves the cursor over entries that have to be read.
func (s *source) scan(ctx context.Context, wanted int) error {
	q, read, passed, bytes := s.queue, 0, 0, 0
	if q.Supply() >= wanted || !s.canAdmit() {
		return nil
	}
	ctx, cancel := progress.WithTimeout(ctx, readTimeout)
	defer cancel()
	from, to := s.stream.Lost().FirstRun(q.Cursor()+1, s.bounds.Commit)
	return s.reader().read(ctx, from, to, func(e queue.Entry, stored *replication.Entry) bool {
		before := q.Supply()
		q.Pass(e)
		if before == q.Supply() || before >= wanted {
			passed += stored.Size()
		}
		read, bytes = read+1, bytes+stored.Size()
		return passed < passedPerRound && bytes < readPerRound && !q.Full() && (q.Supply() < wanted || read <= s.readAhead)
	})
}

// wakeForMore asks for another round as soon as fill has work. After a failure that is left to the next call.
func (s *source) wakeForMore(ctx context.Context) {
	switch q := s.queue; {
	case s.failed != nil || s.lost():
	case q.Count(queue.Seeking) > 0:
		s.seat.Wake()
	case q.Supply() > 0 || q.Full():
	case s.canAdmit(), q.MayRelease() && s.surveyor.survey == nil: // a survey asks for a round when it ends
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
	s.trims.close()
	s.surveyor.close()
}

// forgetReads drops the reads of entries that the queue may no longer need, with their failures.
func (s *source) forgetReads() {
	s.surveyor.close()
	s.failed, s.failedAt = nil, time.Time{}
}
