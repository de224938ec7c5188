package engine

import (
	"time"

	"github.com/walle-log/walle/internal/backoff"
)

// idleWait tracks the wait of a follower (a read with Follow) for the next entry, across interruptions.
//
// A replica that the writer does not reach catches up only about every ten seconds. So WaitCommit asks a majority
// after a second, and then at growing intervals. But a follower interrupts WaitCommit for each heartbeat, or at the
// timeout of each FETCH. If that happens more than once a second, WaitCommit never asks, and a busy stream looks idle.
type idleWait struct {
	delay backoff.Delay
	askAt time.Time // zero before the first interruption
}

// interrupted notes an interruption, and reports whether it is time to ask a majority.
func (w *idleWait) interrupted(now time.Time) (ask bool) {
	if now.Before(w.askAt) {
		return false
	}
	ask = !w.askAt.IsZero()
	w.delay.Min, w.delay.Max = freshFor, maxAskInterval
	w.askAt = now.Add(w.delay.Next())
	return ask
}

// askInBackground asks a majority what is committed. The next interruption does not end the question, and the scan
// finds the answer in the engine's cache.
func (s *scanner) askInBackground() {
	e, id, config := s.engine, s.req.Stream, s.req.Config
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closing.Err() == nil {
		e.renewals.Go(func() { _ = e.refresh(e.closing, id, config) }) // without a majority, the follower keeps waiting
	}
}
