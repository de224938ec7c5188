package engine

import (
	"math"

	"github.com/walle-log/walle/replication"
)

// ownLease is what this node's writer of a stream can say about the stream's end, at one moment.
type ownLease struct {
	replication.Leased        // zero unless the lease is valid
	claim              *Claim // nil if there is none
	period             uint64 // of the lease
	informed           bool   // the claim has begun in this period, or a majority has answered a question in it
	first, tail        replication.EntryID
}

// leaseOf describes this node's writer. The lease of an attempt does not count: its successor does not wait for it.
func (s *Ends) leaseOf(id replication.StreamID) ownLease {
	e := s.engine
	e.mu.Lock()
	c := e.claims[id]
	e.mu.Unlock()
	if c == nil || !c.isCurrent() {
		return ownLease{}
	}
	w := c.writer.Status()
	l := ownLease{claim: c, period: w.Period, informed: c.informedIn.Load() == w.Period, first: w.First, tail: w.Next - 1}
	if now := e.cfg.Clock.Now(); c.attempt.IsZero() && now < w.ValidUntil {
		l.Leased = replication.Leased{Term: w.Term, Commit: w.Commit, Ahead: now < w.AheadUntil}
	}
	return l
}

// suffices reports whether a Fresh read needs no question. Trims and changes of the stream wait for the writer's node
// only while the lease is valid, so the first read after a gap has to ask.
func (l ownLease) suffices() bool { return l.Ahead && l.informed }

// noteAnswered records that a majority has answered a question that was asked after l was taken.
func (l ownLease) noteAnswered() {
	if l.Term != 0 {
		l.claim.informedIn.Store(l.period)
	}
}

// neverInformed is no period of any lease.
const neverInformed = math.MaxUint64

// NoteInformed records that this node has looked the stream up afresh since the claim began. Until then it may have
// missed a change that found no writer to wait for.
func (c *Claim) NoteInformed() { c.informedIn.CompareAndSwap(neverInformed, 0) }

// isCurrent reports whether the stream has not been recovered or dropped since the claim began.
func (c *Claim) isCurrent() bool {
	c.engine.mu.Lock()
	defer c.engine.mu.Unlock()
	return c.engine.acked[c.stream] == c.acked
}

// Reads has a value once a read on this node has had a use for the claim's lease.
func (c *Claim) Reads() <-chan struct{} { return c.reads }

func (c *Claim) noteRead() {
	select {
	case c.reads <- struct{}{}:
	default:
	}
}
