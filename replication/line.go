package replication

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Waiting claims take turns by numbered tickets, as in Lamport's bakery algorithm:
//
//  1. a claim finds the stream held. It takes a ticket above the last one that the replicas have seen
//  2. it shows that ticket in each of its Probes, and so keeps its place in the line of each replica. While the stream
//     has a writer, it sleeps between rare Probes
//  3. when the stream becomes free, each replica wakes the claims of its line, by sending them a Status
//  4. all but the first see in their Status that a lower ticket is waiting, and yield. They now probe often, so the
//     replica soon knows which claims are dead, and calls the first of the others
//
// This file has the replica's side, and turn.go the claim's. A line only advises claims when to ask for promises. It is
// not stored, no replica refuses anything because of it, and no invariant depends on it.
//
// Ordering claims by their arrival would need no tickets. But each replica hears first from the claims that are near
// it, so three replicas could give the turn to three different claims.

const (
	// absentAfter is how long a waiting claim may be silent before it is passed over, and so the longest delay that
	// dead claims cause. A claim that is awake probes every claimRetry, however long the answers take.
	absentAfter = claimRetry * 7 / 4
	// TicketGrace is how long a program may pause between two claims without losing its place in the line.
	TicketGrace = time.Second
	// lineMax limits a line. Claims with higher tickets enter it as it advances.
	lineMax = 1024
)

// Ticket is a claim's place among the waiting claims. The zero value is no ticket.
type Ticket struct {
	Number uint64 // from 1
	Nonce  uint64 // the nonce of the claim that took the ticket; it breaks ties
}

// IsZero reports whether t is the zero value, which stands for no ticket.
func (t Ticket) IsZero() bool { return t.Number == 0 }

func (t Ticket) compare(u Ticket) int {
	return cmp.Or(cmp.Compare(t.Number, u.Number), cmp.Compare(t.Nonce, u.Nonce))
}

// before reports whether t has its turn before u. A claim without a ticket comes last.
func (t Ticket) before(u Ticket) bool { return !t.IsZero() && (u.IsZero() || t.compare(u) < 0) }

func (t Ticket) String() string { return fmt.Sprintf("%d/%d", t.Number, t.Nonce) }

// LineStatus is what a Status says about the replica's line.
type LineStatus struct {
	Next   Ticket // the lowest ticket of a claim that is present; zero if there is none
	Last   uint64 // the highest ticket number that the replica has seen
	Length int    // the number of claims in the line, including absent ones
}

// Standby describes a waiting claim.
type Standby struct {
	Name string
	Node NodeID
}

// line holds the claims that wait for a replica's stream.
type line struct {
	places []place // in the order of their tickets
	last   uint64  // see LineStatus
	called ClaimID // the claim that was last told that the stream is free; zero while the stream is held
	due    Time    // when callNext has to check the line again
	// The field awake is the time by which every live claim should have answered the wake-up call. Until then a silent
	// claim may just be asleep. It is Never while the stream is held.
	awake Time
}

type place struct {
	ticket   Ticket
	claim    ClaimID
	name     string
	absentAt Time // when the claim is skipped for its silence, unless it may still be asleep
	left     bool // the claim has ended, or has missed its turn
}

func (p place) forgotten(now Time) bool {
	if p.left {
		return now >= p.absentAt.Add(TicketGrace)
	}
	return now >= p.absentAt.Add(standbyPause+TicketGrace)
}

// absentAt returns when the claim at p counts as absent, and is skipped.
func (l *line) absentAt(p place) Time {
	if p.left {
		return p.absentAt
	}
	return max(p.absentAt, l.awake)
}

// enter adds a place, or replaces the one with the same ticket.
func (l *line) enter(p place) {
	l.last = max(l.last, p.ticket.Number)
	i, found := slices.BinarySearchFunc(l.places, p.ticket, func(q place, t Ticket) int { return q.ticket.compare(t) })
	if found {
		l.places[i] = p
		return
	}
	l.places = slices.Insert(l.places, i, p)
	l.places = l.places[:min(len(l.places), lineMax)]
}

// remove drops the places for which the function gone returns true.
func (l *line) remove(gone func(place) bool) {
	l.places = slices.DeleteFunc(l.places, gone)
	if len(l.places) == 0 {
		*l = line{last: l.last}
	}
}

// next returns the first place whose claim is present, or the zero place.
func (l *line) next(now Time) place {
	for _, p := range l.places {
		if now < l.absentAt(p) && !p.forgotten(now) {
			return p
		}
	}
	return place{}
}

func (l *line) status(now Time) LineStatus {
	return LineStatus{Next: l.next(now).ticket, Last: l.last, Length: len(l.places)}
}

func (l *line) deadline() Time {
	if len(l.places) == 0 {
		return Never
	}
	return l.due
}

// Standbys lists the waiting claims in the order of their turns.
func (r *Replica) Standbys(now Time) (list []Standby) {
	for _, p := range r.line.places {
		if !p.forgotten(now) {
			list = append(list, Standby{Name: p.name, Node: p.claim.Node})
		}
	}
	return list
}

func (r *Replica) probe(now Time, env Envelope, m Probe, out *Output) {
	if m.Leaving {
		r.passOver(now, env.Claim)
		return
	}
	if !m.Ticket.IsZero() {
		r.line.enter(place{ticket: m.Ticket, claim: env.Claim, name: m.Name, absentAt: r.absentAt(now)})
	}
	r.answer(env, r.status(now), out)
}

// absentAt returns when a claim that is heard from or called now will count as absent, if it stays silent.
func (r *Replica) absentAt(now Time) Time { return now.Add(absentAfter + r.pace.Trips(1)) }

// passOver keeps a claim that has ended from delaying other claims. Its place stays in the line for now: its program
// may be about to claim again, and should not disappear from Standbys in between.
func (r *Replica) passOver(now Time, c ClaimID) {
	for i := range r.line.places {
		if p := &r.line.places[i]; p.claim == c {
			p.absentAt, p.left = now, true
		}
	}
	if c == r.state.Claim {
		// Answering the Prepare would restart the hold-off (testdata/turns/gives_up_unsynced).
		r.holdOff, r.openPrepare = 0, nil
	}
}

// callNext tells the next claim in the line that the stream is free, but only once. If that message is lost, the
// claim's next Probe finds out.
func (r *Replica) callNext(now Time, out *Output) {
	l := &r.line
	if len(l.places) == 0 {
		return
	}
	if now >= l.due {
		l.due = now.Add(TicketGrace)
		l.remove(func(p place) bool { return p.forgotten(now) })
	}
	if left := r.remaining(now); left > 0 {
		l.called, l.due, l.awake = ClaimID{}, min(l.due, now.Add(left)), Never
		return
	}
	if l.awake == Never {
		r.wakeLine(now, out)
	}
	next := l.next(now)
	for i := 0; i < len(l.places) && l.places[i].ticket.before(next.ticket); i++ {
		l.places[i].left = true // so that it does not delay the next turn too
	}
	if next.ticket.IsZero() {
		return
	}
	l.due = min(l.due, l.absentAt(next))
	if l.called != next.claim {
		l.called = next.claim
		r.answer(Envelope{From: next.claim.Node, Claim: next.claim}, r.status(now), out)
	}
}

// wakeLine tells all claims behind the next one that the stream is free. Waking them one by one would cost
// absentAfter for each dead claim.
func (r *Replica) wakeLine(now Time, out *Output) {
	r.line.awake = r.absentAt(now)
	next, status := r.line.next(now), r.status(now)
	for _, p := range r.line.places {
		if !p.left && p.claim != next.claim {
			r.answer(Envelope{From: p.claim.Node, Claim: p.claim}, status, out)
		}
	}
}
