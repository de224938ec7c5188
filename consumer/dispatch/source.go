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
	// A round stops reading after passedPerRound bytes of entries that do not become Ready, or after readPerRound
	// bytes in total. It then answers with the entries that it has.
	passedPerRound = 1 << 20
	readPerRound   = 64 << 20
	// readTimeout is how long a read may make no progress. After a failed read, reading stops for readPause, so that
	// receipts are still settled quickly.
	readTimeout = 3 * time.Second
	readPause   = 250 * time.Millisecond
)

// source feeds a queue from its stream. It reads entries only if the queue is ordered by key, or has a filter or due
// times. Otherwise it needs only the stream's bounds.
type source struct {
	seat      sequencer.Seat
	queue     *queue.Queue
	options   *state.Workers // source uses only the options that never change
	readAhead int
	stream    state.Desc    // as of this round
	bounds    engine.Bounds // First counts only confirmed trims, and may omit trims that do not affect the queue
	// The highest first entry reported in this round; it may come from a trim that failed.
	heard    replication.EntryID
	trims    trimCheck
	failed   *failure // the failure of the last read; nil if it succeeded
	failedAt time.Time
	surveyor surveyor

	// One goroutine at a time waits for the stream's next entry.
	watcher  sync.WaitGroup
	watching atomic.Bool
	stop     context.CancelFunc // cancels the watcher; nil until one has started
}

// learn records the bounds of the stream that some node has reported.
func (s *source) learn(b engine.Bounds) {
	s.heard, s.bounds.Commit = max(s.heard, b.First), max(s.bounds.Commit, b.Commit)
}

func (s *source) reader() entryReader { return entryReader{s.seat.Engine, s.stream, s.options} }

// lost reports whether an entry that still awaits delivery has been trimmed.
func (s *source) lost() bool { return s.queue.Needed() < s.bounds.First }

func (s *source) canAdmit() bool { return s.queue.Cursor() < s.bounds.Commit && !s.queue.Full() }

// hasMore reports whether fill could make further entries Ready.
func (s *source) hasMore() bool {
	return s.queue.Count(queue.Seeking) > 0 || s.canAdmit() || s.queue.MayRelease()
}

// fill tries to make demand+1 entries Ready. The extra entry shows whether other waiting workers should be notified.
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
	// Release scheduled entries first, so that due entries do not wait behind those that the cursor has read ahead.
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

// skipAbandoned moves the queue past abandoned entries, which are archived entries that an operator has given up as
// lost. Otherwise workers could pass them only by a RESTART, which forgets all delayed, parked and scheduled entries.
func (s *source) skipAbandoned() {
	for _, lost := range s.stream.Lost() {
		s.learn(engine.Bounds{Commit: lost.Last})
		s.queue.SkipAbandoned(lost.First, lost.Last)
	}
}

// surveyPatience is how long a round that has nothing else to deliver waits for surveys. A survey reads scheduled
// entries again, to find those that are due first.
const surveyPatience = 5 * time.Millisecond

// release makes up to n due entries Ready, and starts a survey if the next release needs one.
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

// note records the outcome of a read.
func (s *source) note(err error) {
	e, _ := errors.AsType[*engine.Error](err)
	switch kind := engine.KindOf(err); {
	case err == nil:
		s.failed = nil
	case kind == engine.KindTrimmed:
		// Once the trim is confirmed, workers are told that the consumer is lost.
		s.learn(engine.Bounds{First: e.First})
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

// wakeForMore asks for another round as soon as fill has work to do. After a failed read it does nothing, and the next
// call of a worker starts the round.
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
