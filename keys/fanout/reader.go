package fanout

import (
	"context"
	"sync"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// reader follows one stream on behalf of its subscriptions. When its last subscription ends, the reader ends too, and
// accepts no new ones.
type reader struct {
	topic Topic
	stop  context.CancelFunc
	done  chan struct{} // closed when the goroutine has ended

	mu     sync.Mutex          // guards what follows, and the queues of the subscriptions
	passed replication.EntryID // the last entry that has been offered to all subscriptions
	active set
	byKey  lookup[string]
	byLast lookup[replication.EntryID]
}

// startReader starts a reader with its first subscription. The reader's goroutine calls ended before it exits.
func startReader(first *Subscription, ended func(*reader)) *reader {
	scan := first.req.Open()
	ctx, stop := context.WithCancel(context.Background())
	r := &reader{topic: first.req.Topic, stop: stop, done: make(chan struct{}), passed: scan.Commit(),
		active: make(set), byKey: make(lookup[string]), byLast: make(lookup[replication.EntryID])}
	r.addLocked(first) // no other goroutine knows r yet
	go func() {
		defer close(r.done)
		r.run(ctx, scan)
		ended(r)
	}()
	return r
}

func (r *reader) run(ctx context.Context, scan engine.Scanner) {
	for scan.Next(ctx) {
		r.offerPage(scan.Entry(), scan.Ahead())
	}
	_ = scan.Close() // F4: the followers find the errors of the scan themselves
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.active {
		r.endLocked(s)
	}
}

func (r *reader) offerPage(first *replication.Entry, rest []replication.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.offerLocked(first)
	for i := range rest {
		r.offerLocked(&rest[i])
	}
}

func (r *reader) offerLocked(e *replication.Entry) {
	key, _ := row.Field(e.Data, r.topic.Column) // a malformed row has no key, as in a look-up
	wanting := r.byKey[string(key)]
	for s := range wanting {
		r.enqueueLocked(s, e.ID)
	}
	for s := range r.byLast[e.ID] {
		if !wanting[s] {
			r.enqueueLocked(s, e.ID)
		}
	}
	r.passed = e.ID
}

func (r *reader) enqueueLocked(s *Subscription, id replication.EntryID) {
	if len(s.queue) >= s.req.Queue { // F3
		r.endLocked(s)
		return
	}
	s.queue = append(s.queue, id)
	s.wake()
}

// join adds a subscription. It returns false if the reader has ended.
func (r *reader) join(s *Subscription) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.active) == 0 {
		return false
	}
	r.addLocked(s)
	return true
}

func (r *reader) addLocked(s *Subscription) {
	s.reader, s.first = r, r.passed+1
	r.active[s] = true
	r.byLast.add(s.req.Last, s)
	for _, key := range s.req.Keys {
		r.byKey.add(string(key), s)
	}
}

// leave ends a subscription, and reports whether the reader has none left.
func (r *reader) leave(s *Subscription) (deserted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.active[s] {
		r.endLocked(s)
	}
	return len(r.active) == 0
}

// endLocked ends an active subscription after the entries that have been offered to it.
func (r *reader) endLocked(s *Subscription) {
	delete(r.active, s)
	r.byLast.remove(s.req.Last, s)
	for _, key := range s.req.Keys {
		r.byKey.remove(string(key), s)
	}
	s.endedAfter = r.passed
	s.wake()
	if len(r.active) == 0 {
		r.stop()
	}
}

type set map[*Subscription]bool

// lookup maps a key or an entry to the subscriptions that wait for it. It holds no empty sets.
type lookup[K comparable] map[K]set

func (l lookup[K]) add(key K, s *Subscription) {
	if l[key] == nil {
		l[key] = make(set)
	}
	l[key][s] = true
}

func (l lookup[K]) remove(key K, s *Subscription) {
	delete(l[key], s)
	if len(l[key]) == 0 {
		delete(l, key)
	}
}
