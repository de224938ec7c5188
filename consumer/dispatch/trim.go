package dispatch

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// trimPatience is the total time that rounds wait for the confirmation of one trim, over all attempts.
const trimPatience = 500 * time.Millisecond

// trimCheck confirms trims in the background, one at a time, so that receipts need no majority of the stream. Hearing of
// a trim is not enough:
//
//  1. A trim reaches only C, and fails. The dispatcher on A hears of it.
//  2. The dispatcher parks a delayed job as trimmed, and tells the workers that the consumer is lost.
//  3. C is lost. A and B still have the job, and it never runs.
type trimCheck struct {
	first    replication.EntryID // the first kept entry of the trim that the last attempt tried to confirm
	until    time.Time           // when rounds stop waiting for that trim
	failedAt time.Time

	done chan error // nil unless an attempt is under way
	stop context.CancelFunc
}

// start begins an attempt to confirm a trim, unless an attempt is running or has just failed. A successful attempt
// asks for a round.
func (c *trimCheck) start(ctx context.Context, seat sequencer.Seat, stream engine.Target, first replication.EntryID) {
	if c.done != nil || first == c.first && time.Since(c.failedAt) < readPause {
		return
	}
	if first != c.first {
		c.first, c.until = first, time.Now().Add(seat.Engine.Patience.For(trimPatience))
	}
	done := make(chan error, 1)
	ctx, c.stop = context.WithCancel(ctx)
	c.done = done
	go func() {
		err := seat.Engine.Ends.ConfirmTrim(ctx, stream, first)
		done <- err
		if err == nil {
			seat.Wake()
		}
	}()
}

// collect returns the first entry that an attempt has confirmed since the last call, or 0.
func (c *trimCheck) collect(wait bool) replication.EntryID {
	var err error
	switch {
	case len(c.done) > 0:
		err = <-c.done
	case c.done == nil || !wait || !time.Now().Before(c.until):
		return 0
	default:
		select {
		case err = <-c.done:
		case <-time.After(time.Until(c.until)):
			return 0
		}
	}
	c.stop()
	c.done = nil
	if err != nil {
		c.failedAt = time.Now()
		return 0
	}
	return c.first
}

func (c *trimCheck) close() {
	if c.done != nil {
		c.stop()
		<-c.done
	}
}

// confirmTrim raises s.bounds.First to s.heard once that trim is durable on a majority. It ignores a trim that would
// change nothing in the queue.
func (s *source) confirmTrim(ctx context.Context, wait bool) {
	s.bounds.First = max(s.bounds.First, s.trims.collect(false))
	if s.heard > s.bounds.First && s.queue.IsAffectedByTrim(s.heard) {
		s.trims.start(ctx, s.seat, engine.Target{Stream: s.stream.ID, Config: s.stream.Config}, s.heard)
		s.bounds.First = max(s.bounds.First, s.trims.collect(wait))
	}
}

// dependsOnTrims reports whether the answer to a call is worth a short wait for the confirmation of a trim.
func dependsOnTrims(c call) bool {
	return c.receives() || c.Verb == Unpark || c.Verb == UnparkAll || c.Verb == Hasten || c.Verb == HastenAll
}
