package client

import (
	"context"
	"time"
)

// inquiry is a probe or a scout. It runs beside the Read of a silent connection, so that it never delays an answer. The
// goroutine of that Read owns it, and the zero value is none.
type inquiry struct {
	cancel context.CancelFunc
	found  chan finding
}

// finding is the result of an inquiry.
type finding struct {
	verdict error // why the connection should be given up; nil if it should not
	next    *conn // that a scout has opened, or nil
}

func (f finding) discard() {
	if f.next != nil {
		f.next.terminate()
	}
}

// start replaces the running inquiry.
func (q *inquiry) start(silent *conn, inquire func(context.Context) finding) {
	q.stop()
	ctx, cancel := context.WithCancel(context.Background())
	found := make(chan finding, 1)
	q.cancel, q.found = cancel, found
	go func() {
		f := inquire(ctx)
		found <- f
		if f.verdict != nil && ctx.Err() == nil {
			_ = silent.socket.SetReadDeadline(time.Now()) // wakes the Read, which also polls
		}
	}()
}

func (q *inquiry) isRunning() bool { return q.found != nil }

// maybeFinding ends the inquiry if it has a result.
func (q *inquiry) maybeFinding() (f finding, ok bool) {
	select {
	case f = <-q.found:
		q.cancel()
		*q = inquiry{}
		return f, true
	default:
		return f, false
	}
}

// stop does not wait.
func (q *inquiry) stop() {
	if found := q.found; found != nil {
		q.cancel()
		*q = inquiry{}
		go func() { (<-found).discard() }()
	}
}
