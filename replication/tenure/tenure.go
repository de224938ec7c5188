// Package tenure checks the three promises about leaders, for the simulators. docs/operations/leaders.md states them:
//
//	stays   a program that renews in time keeps its claim
//	comes   a free stream with candidates gets a leader
//	goes    a program that stops renewing loses its claim
//
// The check knows nothing of the protocol. It is told what programs see, and what the simulated world does to them.
// All times are true times since the start of the run.
//
// To test it: go test ./replication/tenure
package tenure

import (
	"fmt"
	"time"
)

// The promises hold while a lease lasts at least this many steps. A step is a sync and a round trip.
const (
	StepsPerLease       = 4
	StepsPerLeaseMoving = 20 // while the stream's members or the leader's session move
)

// ElectionSteps is how many steps a free stream may be without a leader, beyond one second.
const ElectionSteps = 20

// Cause is a valid reason for a leader to lose its claim. A loss without one breaks the promise "stays".
type Cause string

const (
	Released   Cause = "it has released the stream"
	Forced     Cause = "another program uses FORCE"
	Hung       Cause = "it has stopped renewing"
	NodeFailed Cause = "its node has stopped, and it has no token"
)

// Watch follows the leaders of one stream, which always has candidates. Programs are numbered from 1.
type Watch struct {
	lease, step time.Duration

	writer     int           // 0 if there is none
	validUntil time.Duration // the end of the leader's lease, as its program counts it
	former     int           // the last leader, until its program has noticed the loss
	cause      Cause         // of the last loss
	freeAt     time.Duration // while there is no leader: the latest time at which the last lease ends
	broken     error
}

// NewWatch begins to watch a stream that is free.
func NewWatch(now, lease, step time.Duration) *Watch {
	return &Watch{lease: lease, step: step, cause: Released, freeAt: now}
}

// Writer returns the program that leads; 0 if none does.
func (w *Watch) Writer() int { return w.writer }

// Leads records that a program has been told, in the answer to a claim or a renewal, that it leads until validUntil.
func (w *Watch) Leads(now time.Duration, program int, validUntil time.Duration) {
	if w.Check(now) != nil || program == w.former {
		return
	}
	if w.writer != 0 && w.writer != program {
		w.broken = fmt.Errorf("stays: at %v program %d takes the stream from program %d", now, program, w.writer)
	}
	w.writer, w.validUntil = program, max(w.validUntil, validUntil)
}

// Lost records that a program has been told that its claim has ended, or has given the claim up.
func (w *Watch) Lost(now time.Duration, program int, told any) {
	if program == w.former {
		w.former = 0
	}
	if program == w.writer && w.broken == nil {
		w.broken = fmt.Errorf("stays: at %v program %d loses its claim without a cause: %v", now, program, told)
	}
}

// Depose records a valid cause for the leader to lose its claim.
func (w *Watch) Depose(now time.Duration, cause Cause) {
	_ = w.Check(now) // the cause does not excuse a lease that has already lapsed
	w.former, w.writer, w.validUntil, w.cause, w.freeAt = w.writer, 0, 0, cause, now
	if cause != Released {
		w.Prolong(now)
	}
}

// Prolong records a member's restart or a new configuration, either of which may restart the last lease.
func (w *Watch) Prolong(now time.Duration) { w.freeAt = max(w.freeAt, now+w.lease) }

// Check returns the first promise that was broken up to now.
func (w *Watch) Check(now time.Duration) error {
	switch {
	case w.broken != nil:
	case w.writer != 0 && now > w.validUntil:
		w.broken = fmt.Errorf("stays: at %v the lease of program %d has lapsed without a cause", w.validUntil, w.writer)
	case w.writer == 0 && now > w.freeAt+ElectionSteps*w.step+time.Second:
		promise := "comes"
		if w.cause == Hung {
			promise = "goes"
		}
		w.broken = fmt.Errorf("%s: at %v no program leads, and the stream should be free since %v (last leader: %s)",
			promise, now, w.freeAt, w.cause)
	}
	return w.broken
}
