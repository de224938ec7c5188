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
	overdue            bool   // the lease is long, and no majority has answered a question for informedFor
	first, tail        replication.EntryID
	at                 replication.Time
}

// informedFor is how long reads rely on a majority's answer, if the lease is longer than MaxLeaseWait. A TRIM or a DROP
// stops waiting for an unreachable writer after MaxLeaseWait, so by then its node must have stopped reading without a
// question. A quarter is left for clock drift, as in a lease. A renewal does not count: it tells of no change of the catalog.
const informedFor = MaxLeaseWait / 4 * 3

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
	now := e.cfg.Clock.Now()
	l := ownLease{claim: c, period: w.Period, informed: c.informedIn.Load() == w.Period, first: w.First, tail: w.Next - 1, at: now}
	if c.attempt.IsZero() && now < w.ValidUntil {
		l.Leased = replication.Leased{Term: w.Term, Commit: w.Commit, Ahead: now < w.AheadUntil}
		l.overdue = c.lease > MaxLeaseWait && now.Sub(replication.Time(c.informedAt.Load())) >= informedFor
	}
	return l
}

// suffices reports whether a Fresh read needs no question. Trims and changes of the stream wait for the writer's node
// only while the lease is valid, so the first read after a gap has to ask.
func (l ownLease) suffices() bool { return l.Ahead && l.informed && !l.overdue }

// noteAnswered records that a majority has answered a question that was asked after l was taken.
func (l ownLease) noteAnswered() {
	if l.Term != 0 {
		l.claim.informedIn.Store(l.period)
		l.claim.informedAt.Store(int64(l.at))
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
