package store

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/internal/backoff"
)

// compactor compacts spans of keys in the background, one after the other. That drops the keys that were deleted or
// overwritten, and so frees their values.
type compactor struct {
	db      *pebble.DB
	failure *failure
	room    *compactionRoom
	ctx     context.Context // ends when the store is closed
	cancel  context.CancelFunc
	runs    sync.WaitGroup
	rushing atomic.Bool
	hurried chan struct{} // the method run receives from this channel during a backoff: see hurry
	// withdraw cancels the compaction of the first span, and waits until it has left Pebble's queue.
	withdraw atomic.Pointer[func()]

	mu    sync.Mutex
	spans []pebble.KeyRange // the first one is being compacted
	later []pebble.KeyRange // spans that were put off for lack of room, until retry is called
}

func newCompactor(db *pebble.DB, failure *failure, room *compactionRoom) *compactor {
	ctx, cancel := context.WithCancel(context.Background())
	return &compactor{db: db, failure: failure, room: room, ctx: ctx, cancel: cancel, hurried: make(chan struct{})}
}

// add queues a span for compaction. The caller must be a registered user of the store (see Store.enter), or the
// merger.
func (c *compactor) add(span pebble.KeyRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, waiting := range slices.Concat(c.spans[min(1, len(c.spans)):], c.later) {
		if covers(waiting, span) {
			return
		}
	}
	if c.spans = append(c.spans, span); len(c.spans) == 1 {
		c.runs.Go(func() { c.run(span) })
	}
}

// rush compacts a small span at once, even while larger compactions are waiting for room. Pebble may start one of the
// larger ones at the same time. If that one fails before the span's compaction has begun, the span waits for the next
// call of rush. The caller must be a registered user of the store.
//
// Pebble starts manual compactions in order, and only after its automatic ones. If an automatic compaction has no
// room, a queued span that shares its tables never starts, and would block the rush. So if the previous rush is still
// waiting and an automatic compaction is next, rush puts off all queued spans.
func (c *compactor) rush(span pebble.KeyRange) {
	if withdraw := c.withdraw.Load(); withdraw != nil && c.rushing.Load() {
		c.room.scheduler.ifPebbleIsFirst(*withdraw)
	}
	c.room.scheduler.waive(true)
	if c.rushing.Swap(true) {
		return
	}
	c.runs.Go(func() {
		defer c.room.scheduler.waive(false)
		defer c.rushing.Store(false)
		_ = c.db.Compact(c.ctx, span.Start, span.End, false) // Pebble has reported the error
	})
}

// hurry ends the pauses that the compactor and the scheduler make after a failed compaction. A write calls it while
// it waits for a compaction. The pauses grow to a minute, and nothing else would notice that the disk works again.
func (c *compactor) hurry() {
	c.room.scheduler.resume()
	select {
	case c.hurried <- struct{}{}:
	default:
	}
}

// idle reports whether no span is being compacted.
func (c *compactor) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.spans) == 0
}

func (c *compactor) stop() {
	c.room.scheduler.Unregister() // Pebble (v2.1.7) panics if it may start a compaction that was cancelled
	c.cancel()
	c.runs.Wait()
}

// run compacts until no span is left. A span that fails is tried again after the others, and after a backoff. Each
// failure makes the scheduler pause all compactions. So without the backoff, one damaged span would keep Pebble's
// automatic compactions from running.
func (c *compactor) run(span pebble.KeyRange) {
	delay := backoff.Delay{Min: time.Second, Max: time.Minute}
	for more := true; more && c.failure.first() == nil; {
		err := c.compact(span)
		switch {
		case err == nil:
			delay.Reset()
		case isFull(err) && c.room.reserve > 0, errors.Is(err, context.Canceled):
			c.putOff()
			c.room.yield()
			return
		case !c.backOff(delay.Next()): // Pebble has reported the error
			return
		}
		span, more = c.next(err != nil)
	}
}

// backOff waits for a time, or until hurry is called. It returns false if the store is closed first.
func (c *compactor) backOff(pause time.Duration) bool {
	select {
	case <-time.After(pause):
	case <-c.hurried:
	case <-c.ctx.Done():
		return false
	}
	return true
}

// compact compacts a span. It returns context.Canceled if the span was withdrawn, or the store closed.
func (c *compactor) compact(span pebble.KeyRange) error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	ended := make(chan struct{})
	defer close(ended)
	c.withdraw.Store(new(func() { cancel(); <-ended }))
	return c.db.Compact(ctx, span.Start, span.End, false)
}

// putOff postpones all spans after the first one has found no room or was withdrawn, and moves that span to the end.
// The other spans would mostly fail too, since they share its tables in level 0.
func (c *compactor) putOff() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.later, c.spans = slices.Concat(c.later, c.spans[1:], c.spans[:1]), nil
}

// retry lets the compactions that had no room try again.
func (c *compactor) retry() {
	c.room.release()
	c.mu.Lock()
	spans := c.later
	c.later = nil
	c.mu.Unlock()
	for _, span := range spans {
		c.add(span)
	}
}

func (c *compactor) next(again bool) (span pebble.KeyRange, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if again {
		c.spans = append(c.spans, c.spans[0])
	}
	if c.spans = c.spans[1:]; len(c.spans) == 0 {
		return span, false
	}
	return c.spans[0], true
}
