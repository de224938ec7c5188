package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/gather"
	"github.com/walle-log/walle/replication"
)

var (
	// ErrFull refuses an append because the node's window is full. See AwaitRoom.
	ErrFull = errors.New("too much is in flight")
	// ErrClosed says that the node or the writer has been closed.
	ErrClosed = errors.New("closed")
	// ErrShed ends a stuck writer whose entries the node has no room to keep. Its lease expires by itself.
	ErrShed = fmt.Errorf("claim was shed: %w", ErrClosed)

	errReleased = fmt.Errorf("claim was released: %w", ErrClosed)
	errDropped  = fmt.Errorf("claim was dropped: %w", ErrClosed)
)

// Writer is the handle of a claim on this node, which Node.Claim returns. The state machine behind it, a
// replication.Writer, belongs to the owner of the stream's shard. So a method such as Append only puts a command into
// the shard's inbox, and Status returns what the owner published after its last round. Any goroutine may call its
// methods.
type Writer struct {
	shard  *shard
	stream replication.StreamID
	id     replication.ClaimID

	flight inFlight // guarded by the node's window

	work writerWork

	ready chan struct{}   // closed when the claim serves or has failed
	known bool            // set before ready is closed: see Known
	held  context.Context // ends with the claim
	lose  context.CancelFunc

	mu      sync.Mutex // guards the next three
	status  WriterStatus
	err     error
	changed chan struct{} // nil while no caller waits

	// Only the owner uses the following fields.
	machine     replication.Writer
	slot        slot
	waiting     waiters
	isReady     bool // ready is closed
	lastCommand int  // the index of its last command in this round
	over        bool
	cause       replication.Cause // why appends are refused after the claim has ended
	answered    bool              // in the round's list of writers with answers
	trace       *Trace            // of the append that is traced now; mostly nil
	kept        int               // bytes counted in Node.kept
	sessions    int               // counted in pacing.sessions
	age         flightAge
	shared      bool // see ClaimRequest
	lease       time.Duration
	unknown     int64 // the part of flight that was answered as unknown and is still in memory

	place       *Place           // see ClaimRequest; may be nil
	elected     func()           // see ClaimRequest; may be nil
	electedTerm replication.Term // the term for which the function elected was last called
	electedAt   replication.Time // when that call was made

	moved   func()           // see Node.Claim
	movedAt replication.Time // the time of the progress for which the function moved was last called
}

// WriterStatus is the state of a writer at the end of its owner's last round.
type WriterStatus struct {
	Phase      replication.Phase
	Term       replication.Term    // the last term that the writer has won, not one that it is asking for
	Next       replication.EntryID // id of the next entry, after everything that the machine has taken
	NextTerm   replication.Term    // term of that entry
	TailAt     int64               // AppendedAt of the entry before Next
	First      replication.EntryID // the entries below it are trimmed
	Commit     replication.EntryID
	Period     uint64           // how often the lease has lapsed and become valid again
	ValidUntil replication.Time // end of the lease, on this node's Clock: no other claim can complete before

	UnanimousUntil replication.Time // end of the lease that every member has granted
	AheadUntil     replication.Time // until then no replica knows a higher Commit: see replication.AheadFor
	RenewalDue     replication.Time // see replication.Writer.RenewalDue
	// LapsedAt is when the lease expired, if that was before the claim ended. It is 0 until the claim has ended.
	LapsedAt replication.Time
}

// AppendOptions holds the settings of an append.
type AppendOptions struct {
	// First, if not 0, is the id that the group's first entry must get. If it would get another
	// one, the answer is NotApplied with CauseMoved.
	First replication.EntryID
	// Term, if not 0, is the term that the group must get. If it would get another one, the
	// answer is NotApplied with CauseRisen.
	Term replication.Term
	// At, if not 0, becomes the group's AppendedAt, unless an earlier entry has a later time. 0
	// means the time at which the owner takes the append.
	At int64
	// Timeout is how long an append may take before it is answered Unknown; 0 means no limit.
	Timeout time.Duration
	// Pause says how soon the caller is likely to append again once it is answered. If that is soon, the next batch may
	// wait for the caller.
	Pause gather.Pause
	// UseReserve is replication.Propose.UseReserve.
	UseReserve bool
	// Trace, if set, records the times of the append. First must then be set too. A writer traces one append at a
	// time, the last one that asks for it.
	Trace *Trace
	// Taken, if set, is called when the writer has put the group into its log: its ids and its term
	// are fixed then. It is not called for a group that is refused, and must not block.
	Taken func()
}

// ID identifies the claim.
func (w *Writer) ID() replication.ClaimID { return w.id }

// ElectionTime is how long a node that asks who holds a stream must also count the claims that have only received
// promises so far. See Writer.Known.
const ElectionTime = 500 * time.Millisecond

// Known reports whether the claim began to serve soon after the last call of ClaimRequest.Elected. If so, every node
// that has asked a majority for the stream's holders since that call hears of this claim, first through its promises
// and later through its lease. Soon means within three quarters of both ElectionTime and the lease, to allow for
// clock drift.
func (w *Writer) Known() bool { return w.known }

// Status returns the state of the writer.
func (w *Writer) Status() WriterStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// Changed is closed when Status changes next. To miss no change, take the channel first, then
// call Status, then wait.
func (w *Writer) Changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changed == nil {
		w.changed = make(chan struct{})
	}
	return w.changed
}

// Lost is closed when the claim has ended: it was fenced, released or dropped, or the node has
// closed or failed. Err says why.
func (w *Writer) Lost() <-chan struct{} { return w.held.Done() }

// AfterLost runs f in a goroutine of its own once Lost is closed.
func (w *Writer) AfterLost(f func()) { context.AfterFunc(w.held, f) }

// Err is nil until Lost is closed. After that, it is either a *ClaimError that has CauseFenced and names the claim
// that fenced this one, or an error that wraps ErrClosed.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// Append appends payloads, one entry each, as one group after all earlier appends. It never blocks. If it returns an
// error (ErrFull, ErrClosed), nothing is appended, and done is not called. Otherwise done is called exactly once, in
// the order of the appends, by the goroutine that owns the stream. The function done must not block, and may call
// Append. The writer keeps payloads.
func (w *Writer) Append(payloads [][]byte, opts AppendOptions, done func(replication.Reply)) error {
	size := sizeOfGroup(payloads)
	if !w.window().acquire(&w.flight, size) {
		return ErrFull
	}
	if !w.shard.inbox.putCommand(command{writer: w, payloads: payloads, size: size, opts: opts, done: done}) {
		w.window().release(&w.flight, size)
		return w.shard.node.stopCause()
	}
	return nil
}

// AwaitRoom waits after ErrFull. It returns when there may be room for an append, when the
// writer has ended, or when ctx has ended.
func (w *Writer) AwaitRoom(ctx context.Context) error {
	w.window().await(ctx, &w.flight, w.Lost())
	return ctx.Err()
}

// Stuck reports whether the entries in flight have stood still for seconds: see replication.Writer.Stuck.
func (w *Writer) Stuck() bool { return w.window().isStuck(&w.flight) }

func (w *Writer) window() *window { return &w.shard.node.window }

// releaseUnknown gives back the window space of the appends that were answered as unknown, once they are no longer in
// flight. Only the owner calls it.
func (w *Writer) releaseUnknown() {
	w.window().release(&w.flight, w.unknown)
	w.unknown = 0
}

// settled reports whether everything appended is committed. Only the owner calls it.
func (w *Writer) settled() bool { return w.machine.Commit()+1 >= w.machine.Next() }

// TrimTo tells the replicas to drop the entries below first, as far as they are committed.
func (w *Writer) TrimTo(first replication.EntryID) {
	w.shard.inbox.putCommand(command{writer: w, kind: commandTrim, first: first})
}

// Renew starts to renew the lease. It does not wait for the renewal, whose success shows in WriterStatus.ValidUntil.
func (w *Writer) Renew() {
	w.shard.inbox.putCommand(command{writer: w, kind: commandRenew})
}

// Awaited says that a read on a node waits for the commit: see replication.Awaited.
func (w *Writer) Awaited(by replication.NodeID) {
	w.shard.inbox.putCommand(command{writer: w, kind: commandAwaited, reader: by})
}

// Quieten stops the heartbeats, as if the claim had been Quiet.
func (w *Writer) Quieten() {
	w.shard.inbox.putCommand(command{writer: w, kind: commandQuieten})
}

// Release finishes what is in flight and gives the lease back, so that the next claim need not
// wait. If ctx ends first, the writer is dropped.
func (w *Writer) Release(ctx context.Context) error {
	w.StartRelease()
	select {
	case <-w.Lost():
	case <-ctx.Done():
		w.Drop()
		return context.Cause(ctx)
	}
	if err := w.Err(); !errors.Is(err, errReleased) {
		return err
	}
	return nil
}

// StartRelease is like Release, but does not wait. Without a majority, the writer ends after some seconds.
func (w *Writer) StartRelease() {
	w.shard.inbox.putCommand(command{writer: w, kind: commandRelease})
}

// Drop stops the writer at once, without a release. The outcome of what is in flight is
// unknown, and the lease expires by itself.
func (w *Writer) Drop() {
	w.shard.inbox.putCommand(command{writer: w, kind: commandDrop})
}

// due is when the owner has to step the machine next.
func (w *Writer) due() replication.Time {
	if w.over {
		return replication.Never
	}
	return w.machine.Deadline()
}

// publish updates the status that callers see. Only the owner calls it.
func (w *Writer) publish() {
	w.work.stepped(&w.machine)
	if at := w.machine.Moved(); at > w.movedAt {
		w.movedAt = at
		w.moved()
	}
	w.setStatus(WriterStatus{
		Phase:      w.machine.Phase(),
		Term:       w.machine.WonTerm(),
		Next:       w.machine.Next(),
		NextTerm:   w.machine.NextTerm(),
		TailAt:     w.machine.TailAt(),
		First:      w.machine.First(),
		Commit:     w.machine.Commit(),
		Period:     w.machine.Period(),
		ValidUntil: w.machine.ValidUntil(),

		UnanimousUntil: w.machine.UnanimousUntil(),
		AheadUntil:     w.age.aheadUntil(w.shard.now, w.machine.Commit(), w.machine.Next()-1),
		RenewalDue:     w.machine.RenewalDue(),
	}, nil)
}

func (w *Writer) setStatus(s WriterStatus, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s == w.status && err == nil {
		return
	}
	w.status, w.err = s, err
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
}
