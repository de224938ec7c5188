package claiming

import (
	"context"
	"sync/atomic"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// Claim is a stream or a consumer that a session has claimed. Set.Add fills it in. Any goroutine may call its methods,
// except for IsCurrent.
type Claim struct {
	*engine.Claim
	quiet           bool          // see Options.Quiet
	closesToRelease bool          // see Options.ClosesToRelease
	sharing         *sharedLeases // nil unless many writers share its session

	desc    atomic.Pointer[state.Desc]
	counted atomic.Bool           // see IsCounted
	verdict atomic.Int32          // a Verdict
	exit    atomic.Int32          // an Exit
	capped  atomic.Pointer[error] // see Cap

	named uint64 // the lease period in which the stream's name was last confirmed; owned by the session's goroutine
}

// Verdict records what errors have told the client about its claim. Every verdict except Sound tells the client to
// claim again. The verdicts are listed by increasing severity, and an error never lowers the verdict.
type Verdict int32

// The verdicts.
const (
	Sound     Verdict = iota // nothing has failed since the last success
	InDoubt                  // the outcome of an append is unknown
	Restarted                // the consumer was restarted, or its stream recovered, while the claim was held
	Fenced                   // the claim is lost; that is final
)

// Exit is how a claim has left its session.
type Exit int32

// The exits.
const (
	Kept     Exit = iota // the claim is still in its session, although it may be lost
	Removed              // the claim was lost, or a pool has reset the session
	Replaced             // the session has claimed the stream again, and has left the lease running
	Released             // the session has given the lease back, or tried to
)

func (c *Claim) base() *Claim { return c }

// Desc is the stream, as the session last found it. The pointer changes with the stream's name.
func (c *Claim) Desc() *state.Desc { return c.desc.Load() }

func (c *Claim) rename(now state.Desc) { c.desc.Store(&now) }

// IsCounted reports whether the program may rely on the lease's duration. That is so if the claim has a token, or if
// the program renews the lease itself. Any other claim is released as soon as its session ends, so its client must not
// be promised that the lease will last. end.go explains why.
func (c *Claim) IsCounted() bool { return c.counted.Load() }

// Count records that the program relies on the lease, so that IsCounted returns true. Call it before answering a RENEW.
func (c *Claim) Count() { c.counted.Store(true) }

// Verdict returns the verdict that the calls of Note and NoteSuccess have produced.
func (c *Claim) Verdict() Verdict { return Verdict(c.verdict.Load()) }

// Exit returns how the claim has left its session. It is set before the session ends the engine's claim.
func (c *Claim) Exit() Exit { return Exit(c.exit.Load()) }

// Note updates the claim's verdict from an error that the client is about to get. It returns the error with the
// stream's name added.
func (c *Claim) Note(err error) error {
	if err == nil {
		return nil
	}
	switch kind := engine.KindOf(err); {
	case kind == engine.KindUnknown:
		c.worsen(InDoubt)
	case kind == engine.KindFenced && c.Err() == nil: // the error comes from the consumer's reader
		c.worsen(Restarted)
	case kind == engine.KindFenced:
		c.worsen(Fenced)
	}
	return c.Desc().Ref().Named(err)
}

func (c *Claim) worsen(to Verdict) {
	for v := c.Verdict(); v < to; v = c.Verdict() {
		c.verdict.CompareAndSwap(int32(v), int32(to))
	}
}

// NoteSuccess records that an append, an ACK or a renewal has succeeded, so that the client relies on the claim again.
func (c *Claim) NoteSuccess() {
	if v := c.Verdict(); v == InDoubt || v == Restarted {
		c.verdict.CompareAndSwap(int32(v), int32(Sound))
	}
}

// Cap ends all renewals of a lease that has become longer than allowed. The client can still release the lease.
func (c *Claim) Cap(why error) {
	c.capped.Store(&why)
	c.Quieten()
}

// Capped returns the argument of Cap, or nil.
func (c *Claim) Capped() error {
	if why := c.capped.Load(); why != nil {
		return *why
	}
	return nil
}

// isInUse reports whether a client has reason to believe that it holds the claim: no error has told it to claim again,
// and it has not let its lease expire.
func (c *Claim) isInUse() bool {
	expired := c.quiet && c.Valid() == 0
	return c.Err() == nil && c.Verdict() == Sound && c.Capped() == nil && !expired
}

// IsCurrent reports whether Set.Find would return c for its Desc without further work.
func (c *Claim) IsCurrent() bool {
	period, valid := c.Period()
	return valid && period == c.named && c.Exit() == Kept && c.Err() == nil
}

// release gives the lease back. If that fails, the lease runs out.
func (c *Claim) release(ctx context.Context) error {
	c.exit.Store(int32(Released))
	err := c.Release(ctx)
	if err != nil {
		c.Drop()
	}
	return err
}

// drop ends the claim without releasing its lease, and waits until the claim has ended. Without the wait, the session's
// next claim could fence c while c is still active, and the client would be told that it has lost a claim.
func (c *Claim) drop(ctx context.Context) error {
	c.Drop()
	select {
	case <-c.Lost():
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
