package client

import (
	"context"
	"time"
)

// inquiry runs a check in the background while a Read waits on a silent connection, so that the check never delays an
// answer. The check is a probe, which tests whether the node is frozen, or a scout, which looks for a better
// connection. The goroutine of that Read owns it. The zero value means that no inquiry is running.
type inquiry struct {
	cancel context.CancelFunc
	found  chan finding
}

// finding is the result of an inquiry.
type finding struct {
	verdict error // why the connection should be given up; nil if it should not
	next    *conn // a connection that a scout has opened, or nil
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

// stop cancels the running inquiry without waiting for it.
func (q *inquiry) stop() {
	if found := q.found; found != nil {
		q.cancel()
		*q = inquiry{}
		go func() { (<-found).discard() }()
	}
}
