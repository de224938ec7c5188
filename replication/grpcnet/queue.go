package grpcnet

import (
	"sync"

	"github.com/walle-log/walle/replication"
)

// class says in which list of which queue a message waits.
type class uint8

const (
	classControl class = iota // small, and another node waits for it
	classLog                  // large, and in order: Begin, Append, entries for a recovery
	classBulk                 // back-fill
)

// classOf returns the class of a message. Control messages may overtake log messages; at worst
// that costs a repeated message. Begin and Append never overtake each other. A Fetch without a
// term, and an answer that goes to no claim, belong to back-fill.
func classOf(e *replication.Envelope) class {
	switch m := e.Msg.(type) {
	case replication.Begin, replication.Append:
		return classLog
	case replication.Fetch:
		if m.Term == 0 {
			return classBulk
		}
	case replication.Fetched:
		if e.Claim.IsZero() {
			return classBulk
		}
		return classLog
	}
	return classControl
}

// queue holds the messages that wait for one lane. Each list has a limit in bytes. Above it new
// messages are dropped, so that the queued ones have no holes. While the lane is down nothing
// is queued.
type queue struct {
	ready chan struct{} // has a token when there is something to take, or the queue was stopped

	mu      sync.Mutex // guards what follows
	open    bool
	control list // empty in a bulk lane
	data    list // log or bulk
	dropped uint64
	sent    uint64 // bytes
}

func newQueue(control, data int) *queue {
	return &queue{ready: make(chan struct{}, 1), control: list{limit: control}, data: list{limit: data}}
}

// put queues e, or drops it.
func (q *queue) put(e *replication.Envelope) {
	size, urgent := sizeOf(e), classOf(e) == classControl
	q.mu.Lock()
	l := &q.data
	if urgent {
		l = &q.control
	}
	// An empty list takes one message of any size. Otherwise a group above the limit
	// could never be sent. Messages that the other side would not read are dropped.
	ok := q.open && size <= maxFrame-markSize && (l.bytes == 0 || l.bytes+size <= l.limit)
	if ok {
		l.push(item{*e, size})
	} else {
		q.dropped++
	}
	q.mu.Unlock()
	if ok {
		q.wake()
	}
}

// take moves messages to the end of list, up to about max bytes and at least one. It returns
// false when the queue is stopped.
func (q *queue) take(list []replication.Envelope, max int) (_ []replication.Envelope, open bool) {
	for {
		<-q.ready
		q.mu.Lock()
		n := 0
		list, n = q.control.take(list, n, max)
		list, n = q.data.take(list, n, max)
		q.sent += uint64(n)
		open = q.open
		left := q.control.bytes+q.data.bytes > 0
		q.mu.Unlock()
		if left || !open {
			q.wake()
		}
		if len(list) > 0 || !open {
			return list, open
		}
	}
}

// start opens the queue for a new stream.
func (q *queue) start() {
	q.mu.Lock()
	q.open = true
	q.mu.Unlock()
}

// stop closes the queue and drops its messages.
func (q *queue) stop() {
	q.mu.Lock()
	q.open = false
	q.dropped += uint64(q.control.reset() + q.data.reset())
	q.mu.Unlock()
	q.wake()
}

// sentBytes returns the size of all messages that were taken.
func (q *queue) sentBytes() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sent
}

// stats returns how many bytes wait, and how many messages have been dropped.
func (q *queue) stats() (bytes int, dropped uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.control.bytes + q.data.bytes, q.dropped
}

func (q *queue) wake() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

type item struct {
	envelope replication.Envelope
	size     int
}

// keptItems is the largest capacity that an empty list keeps for reuse.
const keptItems = 4096

// list is a first-in first-out list of messages: items[head:].
type list struct {
	items []item
	head  int
	bytes int
	limit int
}

func (l *list) push(i item) {
	if len(l.items) == cap(l.items) && l.head > len(l.items)/2 {
		n := copy(l.items, l.items[l.head:])
		clear(l.items[n:])
		l.items, l.head = l.items[:n], 0
	}
	l.items = append(l.items, i)
	l.bytes += i.size
}

// take moves messages to the end of to, which holds n bytes. It stops before a message that
// would exceed max, unless that is the first one.
func (l *list) take(to []replication.Envelope, n, max int) ([]replication.Envelope, int) {
	for l.head < len(l.items) {
		i := &l.items[l.head]
		if n > 0 && n+i.size > max {
			return to, n
		}
		to = append(to, i.envelope)
		n += i.size
		l.bytes -= i.size
		*i = item{}
		l.head++
	}
	l.items, l.head = l.items[:0], 0
	if cap(l.items) > keptItems {
		l.items = nil // frees the memory of a long backlog
	}
	return to, n
}

// reset empties l and returns how many messages were in it.
func (l *list) reset() int {
	n := len(l.items) - l.head
	*l = list{limit: l.limit}
	return n
}
