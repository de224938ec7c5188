package outbox

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
)

// Outbox holds the messages to one client in their order. Only the session's goroutine may call Send, Queue, Close
// and SendFarewell; any goroutine may call the other methods.
type Outbox struct {
	conn    net.Conn
	limit   Limits
	running sync.WaitGroup
	failed  atomic.Bool // see Failed. The session reads this flag twice for each append, so mu does not guard it

	mu       sync.Mutex // guards what follows
	work     sync.Cond  // wakes the writer
	notFull  sync.Cond  // wakes a session that has reached its limits
	items    []Reply    // the queue; items before head have been sent
	head     int
	bytes    int               // the total size of items
	urgent   []byte            // messages that are sent ahead of the items
	latest   map[string][]byte // urgent messages by key: a later one replaces one that was not sent
	held     bool              // the messages in latest are held back
	writing  bool              // a goroutine is in conn.Write
	inFlight int               // items that are not resolved
	resolved chan struct{}     // closed when inFlight is 0; nil unless AwaitAppends has asked for it
	closed   bool
	err      error         // the connection's error; once set, it is never cleared
	timeout  time.Duration // how long a write may make no progress; 0 is no limit
	unsent   []byte        // the rest of a write that has timed out
}

// Limits bound an outbox. The session blocks while either limit is exceeded. It reads no messages meanwhile, which
// slows down its client too.
type Limits struct {
	Replies int
	Bytes   int
	// LowMemory reports whether the node is out of memory. The outbox then holds only fewBytes. It may be nil.
	LowMemory func() bool
}

// DefaultLimits allow a deep pipeline of appends.
var DefaultLimits = Limits{Replies: 16384, Bytes: 4 << 20}

// Reply is what the client is sent once the outcome of an append is known. An implementation embeds a Ticket. The outbox
// calls the methods with its mutex held.
type Reply interface {
	// Write adds the messages for an append that has ended with err. The outbox's goroutine calls it, once.
	Write(out *wire.Buffer, err error)
	// Size is about how many bytes Write adds. It must not change after Queue.
	Size() int
	// Abandon is called when the outbox stops waiting for the outcome. It returns the error to send instead.
	Abandon() error

	ticket() *Ticket
}

// Ticket is the state of a Reply in an outbox, whose mutex guards it.
type Ticket struct {
	waits    bool // it is queued, and not resolved
	resolved bool
	err      error
}

func (t *Ticket) ticket() *Ticket { return t }

// ready is a Reply whose messages are final. It waits only for the replies before it.
type ready struct {
	Ticket
	messages []byte
}

func (r *ready) Write(out *wire.Buffer, _ error) { out.Raw(r.messages) }
func (r *ready) Size() int                       { return len(r.messages) }
func (r *ready) Abandon() error                  { return nil }

// New starts the goroutine that writes to conn.
func New(conn net.Conn, limit Limits) *Outbox {
	o := &Outbox{conn: conn, limit: limit}
	o.work.L, o.notFull.L = &o.mu, &o.mu
	o.running.Go(o.write)
	return o
}

// Send adds whole messages. The caller may reuse the slice afterwards.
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
	o.addLocked(&ready{messages: bytes.Clone(messages)})
	return o.err
}

// Queue adds a reply. The caller passes the outcome of its append to Resolve, before this call or after it.
func (o *Outbox) Queue(r Reply) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return o.err
	}
	if t := r.ticket(); !t.resolved {
		t.waits = true
		o.inFlight++
	}
	o.addLocked(r)
	return o.err
}

func (o *Outbox) addLocked(r Reply) {
	if o.head > len(o.items)/2 { // more than half of the slice has already been sent
		o.items = o.items[:copy(o.items, o.items[o.head:])]
		o.head = 0
	}
	o.items = append(o.items, r)
	o.bytes += r.Size()
	if o.lenLocked() == 1 && !r.ticket().waits {
		o.work.Signal()
	}
	for o.err == nil && o.fullLocked() {
		o.notFull.Wait()
	}
}

// fewBytes is how much an outbox may hold even if memory is short.
const fewBytes = 64 << 10

func (o *Outbox) fullLocked() bool {
	return o.lenLocked() > o.limit.Replies || o.bytes > o.limit.Bytes || o.bytes > fewBytes && o.limit.LowMemory != nil && o.limit.LowMemory()
}

func (o *Outbox) lenLocked() int { return len(o.items) - o.head }

// Resolve records the outcome of an append. Only the first call for a reply counts.
func (o *Outbox) Resolve(r Reply, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resolveLocked(r.ticket(), err)
}

func (o *Outbox) resolveLocked(t *Ticket, err error) {
	if t.resolved {
		return
	}
	t.resolved, t.err = true, err
	if err != nil {
		o.failed.Store(true)
	}
	if !t.waits { // the reply has not been queued yet
		return
	}
	t.waits = false
	o.inFlight--
	if o.inFlight == 0 && o.resolved != nil {
		close(o.resolved)
		o.resolved = nil
	}
	if o.lenLocked() > 0 && o.items[o.head].ticket() == t {
		o.work.Signal()
	}
}

// Failed reports whether an append has failed, or SetFailed(true) was called, since the last call of SetFailed(false).
func (o *Outbox) Failed() bool { return o.failed.Load() }

// SetFailed sets what Failed reports.
func (o *Outbox) SetFailed(failed bool) { o.failed.Store(failed) }

// Abandon resolves all waiting replies, although the outcomes of their appends are not known.
func (o *Outbox) Abandon() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.items[o.head:] {
		if t := r.ticket(); t.waits {
			o.resolveLocked(t, r.Abandon())
		}
	}
}

// AwaitAppends waits until all queued replies are resolved.
func (o *Outbox) AwaitAppends(ctx context.Context) error {
	o.mu.Lock()
	if o.inFlight > 0 && o.resolved == nil {
		o.resolved = make(chan struct{})
	}
	resolved := o.resolved
	o.mu.Unlock()
	if resolved == nil {
		return nil
	}
	select {
	case <-resolved:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Notify sends whole messages as soon as possible, ahead of the queued messages. Any goroutine may call it.
func (o *Outbox) Notify(messages []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return
	}
	o.urgent = append(o.urgent, messages...)
	o.work.Signal()
}

// NotifyLatest is like Notify, but the message replaces an earlier unsent message with the same key. So for a client
// that does not read, the outbox holds at most one message for each key.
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

// ForgetLatest drops the unsent message of NotifyLatest for a key.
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

// Close waits until all replies are resolved, sends them, and stops the writer. If the given error is not nil, nothing
// more is sent.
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
	var out wire.Buffer
	for o.err == nil {
		o.collectLocked(&out)
		switch {
		case out.Len() > 0:
			o.notFull.Broadcast()
			o.writeLocked(out.Bytes())
			out.Reset()
		case o.closed && o.lenLocked() == 0 && !o.writing:
			return
		default:
			o.work.Wait()
		}
	}
	o.items, o.head, o.bytes, o.urgent = nil, 0, 0, nil
	o.notFull.Broadcast()
}

// collectLocked moves the messages that can be sent now into the given buffer, unless a write is under way.
func (o *Outbox) collectLocked(out *wire.Buffer) {
	if o.writing {
		return
	}
	if len(o.urgent) > 0 { // without this check, Raw would make an idle writer take its large buffer back
		out.Raw(o.urgent)
		o.urgent = o.urgent[:0]
	}
	if !o.held {
		for _, message := range o.latest {
			out.Raw(message)
		}
		clear(o.latest)
	}
	for ; o.lenLocked() > 0; o.head++ {
		r := o.items[o.head]
		t := r.ticket()
		if t.waits {
			return
		}
		r.Write(out, t.err)
		o.bytes -= r.Size()
		o.items[o.head] = nil
	}
	o.items, o.head = o.items[:0], 0
}

// SetWriteTimeout sets how long a client may read nothing before it is disconnected.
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

// farewellTimeout is how long a client that was too slow may take to read why it is disconnected. It can be generous,
// because the wait costs only the connection.
const farewellTimeout = 30 * time.Second

// SendFarewell is for a client that was too slow. It sends the rest of the unfinished message, and then the reason for
// the disconnection. It reports whether the socket has taken both.
func (o *Outbox) SendFarewell(why []byte) bool {
	if o.conn.SetWriteDeadline(time.Now().Add(farewellTimeout)) != nil {
		return false
	}
	_, err := (&net.Buffers{o.unsent, why}).WriteTo(o.conn)
	return err == nil
}

// Unsent returns how many bytes a closed outbox keeps for SendFarewell.
func (o *Outbox) Unsent() int64 { return int64(len(o.unsent)) }

// Empty reports whether all messages have been written, or are being written.
func (o *Outbox) Empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lenLocked() == 0
}

// InFlight is how many replies wait for their append.
func (o *Outbox) InFlight() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.inFlight
}
