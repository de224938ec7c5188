package pgfront

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/wire"
)

// watch detects a disconnect during a long statement, when the session itself reads no messages. After watchAfter, a
// timer starts to read ahead on the connection.
//
// The timer is not stopped when a statement ends, nor restarted if the next statement begins before it fires. Either
// would cost more than a small statement does.
type watch struct {
	conv *conversation

	mu    sync.Mutex // guards what follows
	timer *time.Timer
	armed bool          // the timer will fire
	since time.Time     // when the running statement began; zero if none is running
	done  chan struct{} // closed once the reading for this statement has ended; nil if it has not begun
}

// watchAfter is how long a statement runs before the session reads ahead.
const watchAfter = 20 * time.Millisecond

func (w *watch) start() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Now()
	switch {
	case w.armed:
		return
	case w.timer == nil:
		w.timer = time.AfterFunc(watchAfter, w.look)
	default:
		w.timer.Reset(watchAfter)
	}
	w.armed = true
}

// isOn reports whether a statement is being watched. Only the session's goroutine may call it: no other goroutine
// writes w.since, so the session's goroutine can read that field without a lock.
func (w *watch) isOn() bool { return !w.since.IsZero() }

// look runs when the timer fires.
func (w *watch) look() {
	w.mu.Lock()
	if w.armed = !w.since.IsZero(); !w.armed {
		w.mu.Unlock()
		return
	}
	if left := watchAfter - time.Since(w.since); left > 0 {
		w.timer.Reset(left)
		w.mu.Unlock()
		return
	}
	done := make(chan struct{})
	w.armed, w.done = false, done
	w.mu.Unlock()
	defer close(done)
	w.readAhead()
}

// readAhead reads messages until there is no room for more, the client is gone,
// or the reading is made to stop.
func (w *watch) readAhead() {
	s := w.conv
	for {
		switch err := s.Reader().Fill(); {
		case err == nil:
		case errors.Is(err, wire.ErrFull), errors.Is(err, os.ErrDeadlineExceeded):
			return
		default:
			s.Interrupt(failure.ErrClientGone)
			return
		}
	}
}

// stop ends the watch. Afterwards the session may use the reader again.
func (w *watch) stop() {
	w.mu.Lock()
	done := w.done
	w.since, w.done = time.Time{}, nil
	w.mu.Unlock()
	if done == nil {
		return
	}
	s := w.conv
	_ = s.Life().SetReadDeadline(time.Unix(1, 0)) // if this fails, the next read fails too
	<-done
	_ = s.Life().SetReadDeadline(time.Time{})
}

// interruptReads makes reads from the client fail once ctx ends. The function that it returns lets them work again.
func (s *conversation) interruptReads(ctx context.Context) (end func()) {
	life, interrupted := s.Life(), make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		_ = life.SetReadDeadline(time.Unix(1, 0)) // if this fails, the read fails too
	})
	return func() {
		if !stop() {
			<-interrupted // or the deadline might be set after it was cleared, and end the session
			_ = life.SetReadDeadline(time.Time{})
		}
	}
}

// batchContinues reports whether another statement of the batch has arrived behind the one that is being watched.
func (s *conversation) batchContinues() bool {
	s.watch.stop()
	defer s.watch.start()
	return s.Batch().Continues(s.Reader().Rest())
}
