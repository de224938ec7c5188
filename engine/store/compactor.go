package store

import (
	"context"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/internal/backoff"
)

// compactor compacts spans of keys in the background, one after the other. That drops the keys that were deleted or
// overwritten, and so frees their values.
type compactor struct {
	ctx  context.Context // ends when the store is closed
	stop context.CancelFunc

	mu    sync.Mutex
	spans []pebble.KeyRange // the first one is being compacted
}

// compactLater adds a span for the compactor. The caller must be a user of the store.
func (s *Store) compactLater(span pebble.KeyRange) {
	c := &s.compactor
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, waiting := range c.spans[min(1, len(c.spans)):] {
		if covers(waiting, span) {
			return
		}
	}
	if c.spans = append(c.spans, span); len(c.spans) == 1 && s.enter() == nil {
		go s.compactSpans(span)
	}
}

// compactSpans runs until no span is left. It repeats a compaction that fails, since the disk may have room later.
func (s *Store) compactSpans(span pebble.KeyRange) {
	defer s.users.leave()
	c, retry := &s.compactor, backoff.Delay{Min: time.Second, Max: time.Minute}
	for more := true; more && s.failure.first() == nil; {
		if err := s.db.Compact(c.ctx, span.Start, span.End, false); err == nil {
			retry.Reset()
			span, more = c.next()
		} else {
			more = retry.Wait(c.ctx) // Pebble has reported the error
		}
	}
}

func (c *compactor) next() (span pebble.KeyRange, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spans = c.spans[1:]; len(c.spans) == 0 {
		return span, false
	}
	return c.spans[0], true
}
