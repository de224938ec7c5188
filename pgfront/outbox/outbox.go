package outbox

import (
	"bytes"
	"context"
	"net"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/replication"
)

// Outbox holds the messages to one client in their order. Only the session's goroutine may call Send, Queue, Close
// and SendFarewell; any goroutine may call the other methods.
type Outbox struct {
	conn    net.Conn
	limit   Limits
	failure func(error) []byte // makes what is sent for an append that has failed
	running sync.WaitGroup

	mu        sync.Mutex // guards what follows
	work      sync.Cond  // wakes the writer
	room      sync.Cond  // wakes a session that waits for room
	items     []*Answer  // in order; those before head are gone
	head      int
	bytes     int               // of items
	urgent    []byte            // messages that are sent ahead of the items
	latest    map[string][]byte // urgent messages by key: a later one replaces one that was not sent
	held      bool              // latest waits
	writing   bool              // a goroutine is in conn.Write
	inFlight  int               // items that are not answered
	settled   chan struct{}     // closed when inFlight is 0; nil unless Settle has asked for it
	failed    bool              // see Failed
	closed    bool
	err       error         // of the connection; it sticks
	timeout   time.Duration // how long a write may make no progress; 0 is no limit
	unsent    []byte        // the rest of a write that has timed out
	completed wire.Buffer   // scratch space for Answer.Complete
}

// Limits bound an outbox: the session waits while either is exceeded. Its client
// waits, too, since the session reads no messages.
type Limits struct {
	Answers int
	Bytes   int
	// LowMemory reports whether the node has no memory left. Then a few answers are enough. It may be nil.
	LowMemory func() bool
}

// DefaultLimits leave room for a deep pipeline of appends.
var DefaultLimits = Limits{Answers: 16384, Bytes: 4 << 20}

// Answer is what the client is sent once the outcome of an append is known. The outbox's mutex guards waits,
// answered and err.
type Answer struct {
	Stream replication.StreamID // that is appended to
	Keep   int                  // how many bytes of the messages are sent even if the append fails
	// Complete, if it is set, writes the answer to an append that has succeeded, in place of its messages. The outbox's
	// goroutine calls it. Growth is about how many bytes it adds to them.
	Complete func(out *wire.Buffer, messages []byte)
	Growth   int
	// Series, if it is set, is told before the client is that the outcome will not be waited for.
	Series interface{ Abandon() }

	bytes    []byte
	waits    bool // for Resolve
	answered bool
	err      error
	inline   [32]byte // for bytes: as much as an INSERT is answered with
}

// New starts the goroutine that writes to conn. failure makes the messages that replace the answer to a failed append.
func New(conn net.Conn, limit Limits, failure func(error) []byte) *Outbox {
	o := &Outbox{conn: conn, limit: limit, failure: failure}
	o.work.L, o.room.L = &o.mu, &o.mu
	o.running.Go(o.write)
	return o
}

// Send adds whole messages. The caller may use the slice again.
func (o *Outbox) Send(messages []byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(messages) == 0 || o.err != nil {
		return o.err
	}
	if o.lenLocked() == 0 && !o.writing && len(o.urgent) == 0 {
		o.writeLocked(messages)
		if o.lenLocked() > 0 || len(o.urgent) > 0 || len(o.latest) > 0 || o.err != nil {
			o.work.Signal()
		}
		return o.err
	}
	o.addLocked(&Answer{bytes: append([]byte(nil), messages...)})
	return o.err
}

// Queue adds an answer with a copy of its messages. The caller passes the outcome of the append to Resolve, before
// this call or after it.
func (o *Outbox) Queue(it *Answer, messages []byte) error {
	it.bytes = append(it.inline[:0], messages...)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	if it.waits = !it.answered; it.waits {
		o.inFlight++
	}
	o.addLocked(it)
	return o.err
}

func (o *Outbox) addLocked(it *Answer) {
	if o.head > len(o.items)/2 { // what is gone takes more room than what is there
		o.items = o.items[:copy(o.items, o.items[o.head:])]
		o.head = 0
	}
	o.items = append(o.items, it)
	o.bytes += len(it.bytes) + it.Growth
	if o.lenLocked() == 1 && !it.waits {
		o.work.Signal()
	}
	for o.err == nil && o.fullLocked() {
		o.room.Wait()
	}
}

// fewBytes is how much an outbox may hold even if memory is short.
const fewBytes = 64 << 10

func (o *Outbox) fullLocked() bool {
	return o.lenLocked() > o.limit.Answers || o.bytes > o.limit.Bytes || o.bytes > fewBytes && o.limit.LowMemory != nil && o.limit.LowMemory()
}

func (o *Outbox) lenLocked() int { return len(o.items) - o.head }

// Resolve records the outcome of an append. Only the first call for an answer counts.
func (o *Outbox) Resolve(it *Answer, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resolveLocked(it, err)
}

func (o *Outbox) resolveLocked(it *Answer, err error) {
	if it.answered {
		return
	}
	it.answered, it.err = true, err
	o.failed = o.failed || err != nil
	if !it.waits { // it has no place yet
		return
	}
	it.waits = false
	if o.inFlight--; o.inFlight == 0 && o.settled != nil {
		close(o.settled)
		o.settled = nil
	}
	if o.lenLocked() > 0 && o.items[o.head] == it {
		o.work.Signal()
	}
}

// Failed reports whether an answer has been an error, or SetFailed has said so, since SetFailed(false).
func (o *Outbox) Failed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.failed
}

// SetFailed sets what Failed reports.
func (o *Outbox) SetFailed(failed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failed = failed
}

// Abandon answers all that waits: its outcome will not be waited for.
func (o *Outbox) Abandon() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, it := range o.items[o.head:] {
		if !it.waits {
			continue
		}
		if it.Series != nil {
			it.Series.Abandon()
		}
		o.resolveLocked(it, ErrAbandoned(it.Stream))
	}
}

// ErrAbandoned is the answer to a client that does not wait for its append.
func ErrAbandoned(stream replication.StreamID) error {
	return &engine.Error{Op: "append", Stream: stream, Kind: engine.KindUnknown,
		Detail: "The statement was cancelled while it waited for its quorum."}
}

// Settle waits until everything in flight has been answered.
func (o *Outbox) Settle(ctx context.Context) error {
	o.mu.Lock()
	if o.inFlight > 0 && o.settled == nil {
		o.settled = make(chan struct{})
	}
	settled := o.settled
	o.mu.Unlock()
	if settled == nil {
		return nil
	}
	select {
	case <-settled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Notify sends whole messages as soon as possible, ahead of what waits. Any
// goroutine may call it.
func (o *Outbox) Notify(messages []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return
	}
	o.urgent = append(o.urgent, messages...)
	o.work.Signal()
}

// NotifyLatest is Notify for a message that replaces an earlier one with the same key, if that was not
// sent. So a client that does not read costs one message a key.
func (o *Outbox) NotifyLatest(key string, message []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return
	}
	if o.latest == nil {
		o.latest = make(map[string][]byte)
	}
	o.latest[key] = message
	o.work.Signal()
}

// ForgetLatest takes back what was not sent yet.
func (o *Outbox) ForgetLatest(key string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.latest, key)
}

// HoldLatest keeps the messages of NotifyLatest back, or lets them go again.
func (o *Outbox) HoldLatest(held bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held != held {
		o.held = held
		o.work.Signal()
	}
}

// Close sends what is left, after all that waits has been answered, and ends
// the writer. With broken set nothing more is sent.
func (o *Outbox) Close(broken error) {
	o.mu.Lock()
	o.closed = true
	if o.err == nil {
		o.err = broken
	}
	o.work.Signal()
	o.mu.Unlock()
	o.running.Wait()
}

// Err is the connection's error, if it has one.
func (o *Outbox) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}

// write is the writer's goroutine.
func (o *Outbox) write() {
	o.mu.Lock()
	defer o.mu.Unlock()
	var buf []byte
	for o.err == nil {
		buf = o.takeLocked(buf[:0])
		switch {
		case len(buf) > 0:
			o.room.Broadcast()
			o.writeLocked(buf)
		case o.closed && o.lenLocked() == 0 && !o.writing:
			return
		default:
			o.work.Wait()
		}
		if cap(buf) > o.limit.Bytes {
			buf = nil
		}
	}
	o.items, o.head, o.bytes, o.urgent = nil, 0, 0, nil
	o.room.Broadcast()
}

// takeLocked appends to buf what can be sent now, unless a write is under way.
func (o *Outbox) takeLocked(buf []byte) []byte {
	if o.writing {
		return buf
	}
	buf = append(buf, o.urgent...)
	o.urgent = o.urgent[:0]
	if !o.held {
		for _, message := range o.latest {
			buf = append(buf, message...)
		}
		clear(o.latest)
	}
	for o.lenLocked() > 0 && !o.items[o.head].waits {
		it := o.items[o.head]
		switch {
		case it.err != nil:
			buf = append(buf, it.bytes[:it.Keep]...)
			buf = append(buf, o.failure(it.err)...)
		case it.Complete != nil:
			it.Complete(&o.completed, it.bytes)
			buf = append(buf, o.completed.Bytes()...)
			o.completed.Reset()
		default:
			buf = append(buf, it.bytes...)
		}
		o.bytes -= len(it.bytes) + it.Growth
		o.items[o.head] = nil
		o.head++
	}
	if o.head == len(o.items) {
		o.items, o.head = o.items[:0], 0
	}
	return buf
}

// SetWriteTimeout makes the client read: one that reads nothing for this long is disconnected.
func (o *Outbox) SetWriteTimeout(timeout time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.timeout = timeout
}

// writeLocked writes with mu released.
func (o *Outbox) writeLocked(messages []byte) {
	o.writing = true
	timeout := o.timeout
	o.mu.Unlock()
	rest, err := socket.WriteWithin(o.conn, messages, timeout)
	o.mu.Lock()
	o.writing = false
	if o.err == nil && err != nil {
		o.err, o.unsent = err, bytes.Clone(rest)
	}
}

// farewellTimeout is how long a client that was too slow may take to read the reason
// of its disconnection. That costs no more than the connection.
const farewellTimeout = 30 * time.Second

// SendFarewell sends a client that was too slow the rest of the unfinished message, and then the reason of
// its disconnection.
func (o *Outbox) SendFarewell(why []byte) {
	if o.conn.SetWriteDeadline(time.Now().Add(farewellTimeout)) == nil {
		_, _ = o.conn.Write(append(o.unsent, why...)) // it is about to be closed
	}
}

// Empty reports whether all answers have been written, or are being written.
func (o *Outbox) Empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lenLocked() == 0
}

// InFlight is how many answers wait for their append.
func (o *Outbox) InFlight() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.inFlight
}
