package dispatch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// A queue is stalled if the workers on this node receive nothing while the same entry stays deliverable. The node
// detects a stall from the consumer's log and the stream. It does not ask the dispatcher, which may be the cause.

const (
	lookEvery = 15 * time.Second
	// askingPause is the longest gap between two calls of Receive during which workers still count as waiting.
	askingPause = 30 * time.Second
)

// debt identifies an entry that a queue should deliver but has not. It changes whenever the queue advances. The zero
// value means that nothing is deliverable.
type debt struct {
	entry      replication.EntryID
	unreadable bool
	finishedAt uint64 // as in state.Backlog
}

// wait tracks how long this node's workers have waited for the entries of one consumer.
type wait struct {
	workers           int
	askedAt, servedAt time.Time
	debt              debt
	owedSince         time.Time
	idle              time.Duration // the time from owedSince to the last check
}

type waits struct {
	mu    sync.Mutex
	byLog map[replication.StreamID]*wait
}

// count notes that a Receive begins or ends.
func (ws *waits) count(log replication.StreamID, change int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.byLog == nil {
		ws.byLog = make(map[replication.StreamID]*wait)
	}
	if ws.byLog[log] == nil {
		ws.byLog[log] = new(wait)
	}
	w := ws.byLog[log]
	w.workers, w.askedAt = w.workers+change, time.Now()
}

func (ws *waits) served(log replication.StreamID) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.byLog[log]; w != nil {
		w.servedAt, w.debt, w.idle = time.Now(), debt{}, 0
	}
}

// unserved returns the consumers whose workers have got nothing lately, and forgets those whose workers are gone.
func (ws *waits) unserved() (logs []replication.StreamID) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for log, w := range ws.byLog {
		if w.workers == 0 && time.Since(w.askedAt) > askingPause {
			delete(ws.byLog, log)
		} else if time.Since(w.servedAt) >= lookEvery {
			logs = append(logs, log)
		}
	}
	slices.Sort(logs)
	return logs
}

func (ws *waits) note(log replication.StreamID, d debt) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w, now := ws.byLog[log], time.Now()
	if d != w.debt || d == (debt{}) {
		w.debt, w.owedSince = d, now
	}
	w.idle = now.Sub(w.owedSince)
}

// Idle returns how long each queue has been stalled, as observed by Watch. The keys are the ids of the consumers'
// logs.
func (s *Service) Idle() map[replication.StreamID]time.Duration {
	s.waits.mu.Lock()
	defer s.waits.mu.Unlock()
	idle := make(map[replication.StreamID]time.Duration)
	for log, w := range s.waits.byLog {
		if w.idle > 0 {
			idle[log] = w.idle
		}
	}
	return idle
}

// Watch looks for stalled queues, until ctx ends. The node runs it once.
func (s *Service) Watch(ctx context.Context) {
	for ctx.Err() == nil {
		for _, log := range s.waits.unserved() {
			d, err := s.debtOf(ctx, log)
			d.unreadable = err != nil
			s.waits.note(log, d)
		}
		backoff.Sleep(ctx, lookEvery)
	}
}

// debtOf returns the debt of a consumer. It returns no debt if the consumer is paused, lost, unconfirmed or at its
// max_in_flight, because those conditions explain why nothing is delivered.
func (s *Service) debtOf(ctx context.Context, id replication.StreamID) (debt, error) {
	ctx, cancel := progress.WithTimeout(ctx, loadTimeout)
	defer cancel()
	snapshot := s.Catalog.Snapshot()
	log, exists := snapshot.StreamByID(id)
	if !exists || log.Consumer.Unconfirmed || log.Consumer.Workers.Flow.Paused == state.On {
		return debt{}, nil
	}
	if _, exists := snapshot.StreamByID(log.Consumer.Stream); !exists {
		return debt{}, nil
	}
	stream, bounds, err := s.streamOf(ctx, Target{Log: log}, engine.Recent)
	if err != nil {
		return debt{}, err
	}
	p, err := s.Catalog.ProgressOf(ctx, log)
	if err != nil || p.Entry >= bounds.Commit {
		return debt{}, err
	}
	q, err := s.Inspect(ctx, log)
	if err != nil || q.Room() == 0 || q.Needed() < bounds.First {
		return debt{}, err
	}
	now := s.Engine.TimeOfDay(time.Now())
	q.Now.Wall = now.UnixMicro()
	q.Trim(bounds.First) // the dispatcher's next round will do the same
	owed := q.OwedItem(now.Sub(p.AckedAt))
	if owed == 0 && !q.Full() {
		owed, err = entryReader{s.Engine, stream, log.Consumer.Workers}.firstOwed(ctx, q, bounds)
	}
	if owed == 0 {
		return debt{}, err
	}
	return debt{entry: owed, finishedAt: p.FinishedAt}, nil
}

// firstOwed samples the scheduled and unread entries, and returns the first one for which Queue.Owes is true, or 0.
// The cursor alone is not enough, because a dispatcher need not record that it has passed entries whose keys are busy.
func (r entryReader) firstOwed(ctx context.Context, q *queue.Queue, b engine.Bounds) (id replication.EntryID, err error) {
	var s sample
	for _, span := range append(q.Spans(), queue.Span{From: q.Cursor() + 1, To: b.Commit}) {
		from := max(span.From, b.First)
		if span.Due > q.Now.Wall || from > span.To {
			continue
		}
		err = r.read(ctx, from, span.To, func(e queue.Entry, stored *replication.Entry) bool {
			if q.Owes(e) {
				id = e.ID
			}
			s.bytes += stored.Size()
			return id == 0 && !s.isFull()
		})
		if id != 0 || err != nil || s.isFull() {
			break
		}
	}
	return id, err
}
