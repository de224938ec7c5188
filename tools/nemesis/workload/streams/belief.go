package streams

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/history"
)

// A belief is a program's in-memory state of the stream that it has claimed. While its lease lasts, the program may
// answer reads from that state without asking the cluster.
type belief struct {
	stream *stream
	who    string
	now    clock

	mu    sync.Mutex // guards what follows
	lease history.Lease
	sure  bool // nothing is in flight, and all outcomes are known
	tail  int64
	hash  uint64
}

// claimed begins a lease and ends the one before it.
func (b *belief) claimed(term int64, from, until time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked()
	b.lease = history.Lease{Who: b.who, Term: term, From: from, Until: until}
	b.sure = false
}

// renewed moves the end of the lease.
func (b *belief) renewed(until time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lease.Until = max(b.lease.Until, until)
}

// belief.is records the known state of the stream. Its counterpart, belief.unsure, records that the state is not known
// at present.
func (b *belief) is(c cursor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sure, b.tail, b.hash = true, c.tail, c.hash
}

func (b *belief) unsure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sure = false
}

// giveUp ends the lease early. A program must do so before it releases the stream.
func (b *belief) giveUp() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lease.Until = min(b.lease.Until, b.now())
	b.endLocked()
}

func (b *belief) endLocked() {
	if b.lease.Term != 0 {
		b.stream.Leased(b.lease)
	}
	b.lease, b.sure = history.Lease{}, false
}

// serve answers reads from the program's memory while that is allowed, until ctx ends.
func (b *belief) serve(ctx context.Context) {
	const often = 20 * time.Millisecond
	for backoff.Sleep(ctx, often) {
		b.answer()
	}
}

// close records the last lease, after its program has ended.
func (b *belief) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked()
}

func (b *belief) answer() {
	b.mu.Lock()
	defer b.mu.Unlock()
	span := history.Span{Call: b.now()}
	if !b.sure {
		return
	}
	tail, hash := b.tail, b.hash
	if span.Return = b.now(); span.Return >= b.lease.Until {
		return
	}
	b.stream.View(history.View{Span: span, Who: b.who + " under its lease", Tail: tail, Hash: hash, Recent: true})
	b.stream.run.Count("reads under a lease", 1)
}
