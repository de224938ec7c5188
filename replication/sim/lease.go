package sim

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// The type leases checks, on the true time of the world, that no writer trusts its lease while a later writer serves.
// A program's later attempt may serve while an earlier attempt still trusts its lease, but other programs may not.
type leases struct {
	world *world
	begun []beginning      // in the order of terms
	past  replication.Term // all leases up to this term have ended, as a Release said
}

// A value of type beginning records when a claim began to serve at a term.
type beginning struct {
	session *session
	term    replication.Term
	at      instant
}

// began records that s serves from now on, and checks that no earlier writer still trusts its
// lease.
func (l *leases) began(s *session, term replication.Term) {
	w := l.world
	for _, b := range l.begun {
		other := b.session
		if other == s || b.term > term {
			continue
		}
		if s.attempt.Succeeds(other.attempt) {
			if other.trusted > w.now {
				w.covered(pathSucceeded)
			}
			continue
		}
		if other.alive() && !other.closed {
			w.covered(pathTwoWriters)
		}
		if l.checked() && other.trusted > w.now && !other.closed {
			w.fail(CheckLease, "%v serves at term %d; the lease of %v at term %d is trusted for another %v",
				s.claim, term, other.claim, b.term, time.Duration(other.trusted-w.now))
		}
	}
	l.begun = append(l.begun, beginning{session: s, term: term, at: w.now})
}

// trust records how long s says that it may trust its lease. That time must end before a later
// writer begins.
func (l *leases) trust(s *session) {
	w := l.world
	until := s.host.clock.when(s.writer.ValidUntil())
	if s.closed || until <= s.trusted {
		return
	}
	s.trusted, s.trustOf = until, s.writer.Term()
	if s.trustOf <= l.past && until > w.now && l.checked() && !l.succeeded(s) {
		w.fail(CheckLease, "%v trusts its lease of term %d; all up to %d had ended", s.claim, s.trustOf, l.past)
	}
	for i := len(l.begun) - 1; i >= 0; i-- {
		b := &l.begun[i]
		if b.term <= s.writer.Term() {
			break
		}
		if b.session != s && b.at < until && l.checked() && !b.session.attempt.Succeeds(s.attempt) {
			w.fail(CheckLease, "%v trusts its lease of term %d until %v; %v serves at term %d since %v",
				s.claim, s.writer.Term(), time.Duration(until), b.session.claim, b.term, time.Duration(b.at))
		}
	}
}

// ended checks that a Release is true: no writer trusts a lease of t or an earlier term.
func (l *leases) ended(env *replication.Envelope, t replication.Term) {
	l.past = max(l.past, t)
	for _, b := range l.begun {
		if s := b.session; l.checked() && s.trustOf <= t && s.trusted > l.world.now && !s.closed && !l.succeeded(s) {
			l.world.fail(CheckLease, "%v, but %v trusts its lease of term %d for another %v", *env, s.claim, s.trustOf, time.Duration(s.trusted-l.world.now))
		}
	}
}

// succeeded reports whether a later attempt of s's program has served. That attempt's lease then replaces the lease
// of s.
func (l *leases) succeeded(s *session) bool {
	return slices.ContainsFunc(l.begun, func(b beginning) bool { return b.session.attempt.Succeeds(s.attempt) })
}

// checked reports whether leases are checked in this run. They are not if the clocks drift more than the protocol
// assumes.
func (l *leases) checked() bool { return !l.world.wild }

// read is a read by the owner of s under its lease. It must see every acknowledged entry.
func (l *leases) read(s *session) {
	w := l.world
	if s.closed || s.host.now() >= s.writer.ValidUntil() {
		return
	}
	w.covered(pathLeaseRead)
	if l.checked() && s.writer.Commit() < w.ledger.acked {
		w.fail(CheckRead, "%v reads up to %d under its lease; %d was acknowledged", s.claim, s.writer.Commit(), w.ledger.acked)
	}
}
