package sequencer

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine"
)

// A request whose outcome is unknown must not stay possible for ever, or its client could never send the rows again:
//
//  1. Request A waits in a node that hangs, or between two nodes. Its client gives up.
//  2. The client does not find A's rows in the stream, and appends them as B.
//  3. The node wakes up, and A is appended too.
//
// So a sequencer takes no request long after its deadline (S8). Instead it ends the pipe cleanly at that request, which
// tells the sender that the request was not taken. If the sequencer wrongly thinks that a request is late, the sender
// just puts the request into the next pipe. So the sequencer may err in that direction, but it must never overlook a
// request that is late.

// grace is how long after its deadline a request is still taken. Without the grace, a session with a very short
// timeout would repeatedly end the pipe that it shares with all other sessions of its node.
const grace = time.Second

// expired reports whether it is too late to take j.
func (j *job) expired() bool {
	return !j.deadline.IsZero() && time.Since(j.deadline) > grace && !j.inlet.sequencer.transfer.excuses(j.deadline)
}

func tooLate() *engine.Error {
	return refusal(engine.KindNoQuorum, "An append has reached the stream's sequencer too late.")
}

// Nodes share no clock, so a deadline is sent as the time since the pipe's origin, a moment that each end notes by
// its own clock. The sequencer notes its origin before it says ready, and the sender notes its origin after it has
// heard ready. So the sequencer's origin is the earlier one, and the deadline that it computes may be too early, but
// never too late. To allow for clock drift, the sequencer moves deadlines earlier still as the pipe ages. Eventually a
// request seems late, and a new pipe takes over.

// Two clocks are assumed to drift apart by at most 1/driftShare of a pipe's age.
const driftShare = 1000

// sinceOrigin returns a deadline as a sender transmits it: as the time since the origin. The first call sets the
// origin.
func sinceOrigin(origin *time.Time, deadline time.Time) time.Duration {
	if origin.IsZero() {
		*origin = time.Now()
	}
	return deadline.Sub(*origin)
}

// afterOrigin is the inverse of sinceOrigin, on the sequencer's node.
func afterOrigin(origin time.Time, since time.Duration) time.Time {
	return origin.Add(since - since/driftShare)
}

// awaitTaken returns once all requests that a sequencer has taken have their final outcome. Their entries may still
// be on their way to a majority, so awaitTaken sends req, which has no rows. The answer to req either waits for those
// entries (S1), or comes from a newer claim.
func (s *Service) awaitTaken(ctx context.Context, req Request) error {
	_, err := s.ask(ctx, req)
	return err
}

// ask returns the answer to a request without rows. Such a request is safe to repeat, so ask sends it again instead of
// returning an unknown outcome.
func (s *Service) ask(ctx context.Context, req Request) (Result, error) {
	req.DryRun = true
	for giveUp := time.Now().Add(req.Timeout); ctx.Err() == nil; {
		done := make(chan Result, 1)
		if err := s.NewSession().Append(ctx, req, func(r Result) { done <- r }); err != nil {
			return Result{}, err
		}
		select {
		case <-ctx.Done():
		case r := <-done:
			if engine.KindOf(r.Err) != engine.KindUnknown {
				return r, r.Err
			}
			if time.Now().After(giveUp) {
				return Result{}, &engine.Error{Op: "append", Stream: req.Stream, Kind: engine.KindNoQuorum,
					Detail: asError(r.Err).Detail}
			}
		}
	}
	return Result{}, context.Cause(ctx)
}
