package replication

import (
	"slices"
	"time"
)

// This file has the claim's side of taking turns: see line.go.

const (
	// ticketShown is how long a claim keeps sending its ticket after the members last told it to wait. Without this
	// limit, a claim that can send but not receive would stay first in line for ever, and never take its turn
	// (testdata/turns/deaf).
	ticketShown = 500 * time.Millisecond
	// standbyPause is how often a sleeping claim probes. That keeps its place, and makes up for lost messages with
	// which the replicas call the claim.
	standbyPause = time.Second
	// A ClaimNoWait claim yields at most yieldsMax times. The pause doubles from yieldPause, and all pauses together
	// outlast absentAfter.
	yieldsMax  = 6
	yieldPause = 3 * time.Millisecond
)

// turn is what a claim knows of its place among the waiting claims.
type turn struct {
	ticket    Ticket
	showUntil Time // see ticketShown
	yields    int  // ClaimNoWait: how often it has yielded
	probedAt  Time // when it last probed the members
	shown     bool // the last Probes carried the claim's ticket
	near      bool // the members have answered its first Probes within claimRetry
}

// Ticket is the ticket of a waiting claim; zero if it has none.
func (w *Writer) Ticket() Ticket { return w.turn.ticket }

// nextProbe returns the Probe that the claim sends now.
func (w *Writer) nextProbe(now Time) Message {
	if w.turn.ticket.IsZero() || now >= w.turn.showUntil {
		return Probe{}
	}
	return Probe{Ticket: w.turn.ticket, Name: w.cfg.Holder.String()}
}

// The method yields reports whether a replica with status s is free, but it is another claim's turn. A claim that may
// pass a running lease or hold-off does not yield, since the waiting claims cannot use the stream anyway.
func (w *Writer) yields(s *Status) bool {
	return s != nil && !w.reserved(s) && s.Line.Next.before(w.turn.ticket) &&
		w.cfg.Mode != ClaimForce && w.turn.yields < yieldsMax && !w.holdsAny()
}

// holdsAny reports whether a replica reserves the stream for this claim, or for an earlier attempt of its program.
// While the members change, the new members are free all the same, and call a standby. If this claim yielded to that
// standby, both would wait for this claim's own lease to expire (testdata/turns/own_lease).
func (w *Writer) holdsAny() bool {
	return slices.ContainsFunc(w.peers, func(p peer) bool {
		s := p.status
		return s != nil && w.reserved(s) && (s.Claim == w.cfg.Claim || w.cfg.Holder.Succeeds(s.Holder))
	})
}

// waitInLine makes a ClaimWait claim wait. It stays at stepProbing, so that a replica can call it at any moment. The
// shortest lease that holds it back ends after the duration in the parameter remaining. That duration is 0 if the
// claim only yields to another waiting claim.
func (w *Writer) waitInLine(now Time, remaining time.Duration) {
	if w.turn.ticket.IsZero() {
		w.turn.ticket = Ticket{Number: w.lastTicket() + 1, Nonce: w.cfg.Claim.Nonce}
	}
	if w.majority(func(p *peer) bool { return p.status != nil && p.status.Follows() }) {
		w.round.attempt = 0 // an earlier conflict is decided, and gives no right to outrank the next claim
	}
	w.turn.near = w.turn.near || w.round.probes == 1
	shownFor := w.pace.Stretch(ticketShown)
	if w.maySleep() {
		w.round.at, shownFor = max(now, w.turn.probedAt.Add(standbyPause)), standbyPause+shownFor
	}
	switch {
	case now >= w.turn.showUntil:
		w.round.at = now // probe at once, to enter the replicas' lines
	case remaining > 0: // in case no replica calls this claim
		w.round.at = min(w.round.at, now.Add(remaining+w.jitter(heldJitter)))
	}
	w.turn.showUntil = now.Add(shownFor)
}

// maySleep reports whether the claim can stop probing often, and rely on the replicas to call it when its turn comes.
// It can if it is in their lines, and all replicas that have answered follow a writer. A distant claim stays awake,
// since it could not answer a call within absentAfter. On slow nodes it sleeps all the same: the replicas then wait
// longer, and frequent probes would slow them down further.
func (w *Writer) maySleep() bool {
	unsettled := func(p peer) bool { return p.status != nil && !(w.heldBy(p.status) && p.status.Follows()) }
	return (w.turn.near || w.pace > 0) && w.turn.shown && !slices.ContainsFunc(w.peers, unsettled)
}

// wake ends a claim's sleep when a Status arrives. If the Status shows no change, waitInLine puts the claim back to
// sleep.
func (w *Writer) wake(now Time) {
	w.round.at = min(w.round.at, max(now, w.retryAt(w.turn.probedAt)))
}

func (w *Writer) lastTicket() (number uint64) {
	for i := range w.peers {
		if s := w.peers[i].status; s != nil {
			number = max(number, s.Line.Last)
		}
	}
	return number
}

// yieldBriefly lets a ClaimNoWait claim find out whether the called claim takes the stream. Going ahead would starve the
// line if programs try ClaimNoWait before they wait. Failing at once would be wrong if the called claim is dead.
func (w *Writer) yieldBriefly(now Time) {
	w.round.step, w.round.at = stepBackOff, now.Add(yieldPause<<w.turn.yields)
	w.turn.yields++
}

// withdraw tells the replicas that a claim ends before it has served. What it tells depends on the mode.
//
// A ClaimWait claim leaves the lines and ends its hold-off. The first claim of a line is also the closest to its
// timeout, so it may well end in the middle of its turn.
//
// A ClaimNoWait claim ends its hold-off only if it has won a term. Otherwise it has lost a contest, and its hold-off
// keeps the other losers from disturbing the winner.
//
// A claim with force never ends its hold-off: see Statuses.FencedLease.
//
// If the parameter release is true, the claim gives back the lease that its last Begin has asked for, even if it is
// trying another term by now (testdata/turns/leave_in_move). A majority had promised the term of that Begin, so all
// earlier leases have ended, except those of its program's earlier attempts (I8).
func (w *Writer) withdraw(release bool, out *Output) {
	unknown := w.turn.ticket.IsZero() && w.term == 0 // no replica knows of this claim yet
	if w.phase != Claiming || unknown {
		return
	}
	for i := range w.peers {
		if w.cfg.Mode == ClaimWait || (w.cfg.Mode == ClaimNoWait && w.wonTerm > 0) {
			w.send(&w.peers[i], Probe{Leaving: true}, out)
		}
		if release && w.wonTerm > 0 && w.cfg.Holder.Attempt().IsZero() {
			w.send(&w.peers[i], w.releaseOf(w.wonTerm), out)
		}
	}
}
