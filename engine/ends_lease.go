package engine

import (
	"math"

	"github.com/walle-log/walle/replication"
)

// ownLease is what this node's writer of a stream can say about the stream's end, at one moment.
type ownLease struct {
	replication.Leased        // zero unless the lease is valid
	claim              *Claim // nil if there is none
	period             uint64 // how often the lease has lapsed and become valid again
	// The field informed says that this node cannot have missed a trim or a catalog change during a lapse of the lease.
	// Either the lease has not lapsed since the claim began, or a majority has answered a question since the last
	// lapse.
	informed    bool
	overdue     bool // the lease is long, and no majority has answered a question for informedFor
	first, tail replication.EntryID
	at          replication.Time
}

// informedFor is how long reads rely on a majority's answer, if the lease is longer than MaxLeaseWait. A TRIM or a DROP
// stops waiting for an unreachable writer after MaxLeaseWait. By then, reads on the writer's node must be asking the
// members again, or they would miss that change. A quarter of the time is left for clock drift, as in a lease. A
// renewal of the lease does not count as an answer, because it says nothing about the catalog.
const informedFor = MaxLeaseWait / 4 * 3

// leaseOf describes this node's writer. The lease of a claim with a token does not count, because a later claim with
// the same token does not wait for that lease.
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

// suffices reports whether a Fresh read needs no question. Trims and catalog changes wait for the writer's node only
// while its lease is valid. So the first read after the lease has lapsed has to ask.
func (l ownLease) suffices() bool { return l.Ahead && l.informed && !l.overdue }

// noteAnswered records that a majority has answered a question that was asked after l was taken.
func (l ownLease) noteAnswered() {
	if l.Term != 0 {
		l.claim.informedIn.Store(l.period)
		l.claim.informedAt.Store(int64(l.at))
	}
}

// neverInformed is a value of Claim.informedIn that matches no period of the lease.
const neverInformed = math.MaxUint64

// NoteInformed records that this node has looked up the stream's current definition since the claim began. Until
// then, the node may have missed a change that was made when there was no writer to wait for.
func (c *Claim) NoteInformed() { c.informedIn.CompareAndSwap(neverInformed, 0) }

// isCurrent reports whether the stream has not been recovered or dropped since the claim began.
func (c *Claim) isCurrent() bool {
	c.engine.mu.Lock()
	defer c.engine.mu.Unlock()
	return c.engine.acked[c.stream] == c.acked
}

// Reads returns a channel that receives a value when a read on this node could use the claim's lease.
func (c *Claim) Reads() <-chan struct{} { return c.reads }

func (c *Claim) noteRead() {
	select {
	case c.reads <- struct{}{}:
	default:
	}
}
