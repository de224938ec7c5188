package replication

import (
	"slices"
	"time"
)

const (
	// claimRetry is how often a claim repeats unanswered questions.
	claimRetry = 100 * time.Millisecond
	// heldJitter spreads the probes of claims that wait for the end of the same lease.
	heldJitter = 5 * time.Millisecond
	// recoverTimeout is how long a round waits for the next piece of the log's tail.
	recoverTimeout = 2 * time.Second
	// backOffMin and backOffMax limit the pause after two claims have blocked each other.
	backOffMin = 10 * time.Millisecond
	backOffMax = 8 * time.Second
)

// step is the current step of a round.
type step uint8

const (
	stepIdle       step = iota // no round under way
	stepBackOff                // waiting before the next round
	stepProbing                // asking which claim holds the stream, and which terms are taken
	stepPreparing              // collecting promises
	stepRecovering             // reading the end of the chosen log
	stepBeginning              // making the logs of a majority equal to the chosen one
)

func (s step) String() string {
	return [...]string{"idle", "backing off", "probing", "preparing", "recovering", "beginning"}[s]
}

// round is one attempt of a claim to win a term. It goes through the steps above in order: it probes the members,
// collects promises, reads the tail of the chosen log, and sends Begin. A round that fails is followed by a pause and
// a new round with a greater term. Some fields count across rounds, until completeRound resets them.
type round struct {
	step  step
	at    Time // when to continue without further answers
	asked Time // when the members were asked for their promises
	// giveUp is when the current step times out. After a timeout in stepPreparing, the round tries the unreadable logs
	// again, or starts over if a replica has refused. After a timeout in a later step, the round starts over.
	giveUp  Time
	attempt int
	probes  int  // how often the members were probed
	seen    Term // the greatest term seen
	chosen  Promise
	tail    tailRead // while recovering: the progress of reading the chosen log's tail

	awaitsOwner bool // a Quiet writer puts off its rise until its owner's next request: see Writer.rise
	answered    bool // a majority has answered a Probe
	// The field prepares counts how often the members were asked for a term. Unlike the field attempt, it is not reset
	// by waitInLine.
	prepares int
	workedAt Time // when a majority last made progress on the claim: see storing.go
	// behindNode counts how often a ClaimNoWait claim has waited for a claim that a node made for its own purposes.
	behindNode int
}

// continueRound does the next step of the round when its time has come.
func (w *Writer) continueRound(now Time, out *Output) {
	switch w.round.step {
	case stepIdle, stepBackOff:
		if w.phase == Claiming {
			w.probe(now, out)
		} else {
			w.rise(now, out)
		}
	case stepProbing:
		w.probe(now, out)
	case stepPreparing:
		w.prepareAgain(now, out)
	case stepRecovering:
		w.awaitRest(now, out)
	case stepBeginning: // serve keeps sending Begin
		w.awaitBegin(now, out)
	}
}

// retryAt returns when a round should repeat the requests that it sends now. Slow nodes are asked less often.
func (w *Writer) retryAt(now Time) Time { return now.Add(max(claimRetry, w.pace.Trips(1)/4)) }

// giveUpAt returns when a round should stop waiting for the answers to requests that it sends now.
func (w *Writer) giveUpAt(now Time) Time { return now.Add(w.pace.Stretch(recoverTimeout)) }

// noWaitRounds is how often a ClaimNoWait claim probes the members before it fails for lack of
// an answer or of agreement.
const noWaitRounds = 10

// behindNodeMax is how many rounds a ClaimNoWait claim waits for a claim that a node made for its own purposes.
// Together these rounds last longer than such a claim's lease, which is one second.
const behindNodeMax = 12

// probe asks all members for their status. It does not disturb a live writer.
func (w *Writer) probe(now Time, out *Output) {
	w.round.probes++
	if w.cfg.Mode == ClaimNoWait && w.round.probes > noWaitRounds+w.turn.yields+w.round.behindNode {
		if !w.majority(func(p *peer) bool { return p.status != nil }) {
			w.refusal = Refused{} // a lease that only a minority knows of is not the reason
		}
		w.fail(out)
		return
	}
	w.round.step, w.round.at = stepProbing, w.retryAt(now)
	w.turn.probedAt, w.turn.shown = now, w.nextProbe(now) != Probe{}
	w.adoptConfig()
	for i := range w.peers {
		p := &w.peers[i]
		if now >= p.statusEnd {
			p.status = nil
		}
		w.send(p, w.nextProbe(now), out)
	}
}

// probed counts the answers to a Probe. The round continues once a majority is free to promise. A replica is not free
// if another claim holds it, or if it has told a waiting claim that its turn has come. When no free majority is
// possible, the claim waits or fails.
//
// One answer is enough if it says that every lease has ended, or if the claim uses force. That answer usually comes
// from the replica on this node, which saves a round trip. If that replica is behind, the other replicas refuse the
// term that the claim derives from it, and the next round tries a greater one.
func (w *Writer) probed(now Time, p *peer, m Status, out *Output) {
	if m.leasesEnded() {
		w.expired = max(w.expired, m.Promised)
	}
	if w.round.step != stepProbing || !w.weighAttempt(m, out) {
		return
	}
	p.status = &m
	if w.pace > 0 { // the answers of slow nodes do not arrive between the same two probes
		p.statusEnd = now.Add(w.pace.Trips(1))
	}
	w.wake(now)
	w.round.answered = w.round.answered || w.majority(func(p *peer) bool { return p.status != nil })
	w.round.seen = max(w.round.seen, m.Promised)
	var shortest time.Duration
	for i := range w.peers {
		if s := w.peers[i].status; w.heldBy(s) && w.reserved(s) {
			if shortest == 0 || s.Remaining < shortest {
				shortest = s.Remaining
			}
			w.refusal = leaseRefusal(s)
		}
	}
	open := func(p *peer) bool { return !w.heldBy(p.status) && !w.yields(p.status) }
	switch {
	case m.Promised == w.round.seen && m.Promised > 0 && (w.expired == m.Promised || w.forcesAtOnce()) && open(p),
		// Only the newest answer is checked for a waiting claim with an earlier turn. The other answers may date from
		// before a release, so their lines may be out of date (testdata/turns/continue).
		!w.yields(&m) && w.majority(func(p *peer) bool { return p.status != nil && open(p) }):
		w.prepare(now, out)
	case w.majority(open): // a free majority is still possible, so wait for the missing answers
	case w.cfg.Mode == ClaimWait:
		w.waitInLine(now, shortest)
	case w.majority(func(p *peer) bool { return !w.heldBy(p.status) }):
		w.yieldBriefly(now)
	default:
		w.heldBack(now, min(shortest, claimRetry), out)
	}
}

// leaseRefusal is what a replica with status s answers to other claims while its lease runs.
func leaseRefusal(s *Status) Refused {
	return Refused{Reason: RefusedLease, Promised: s.Promised, Claim: s.Claim, Holder: s.Holder, Remaining: s.Remaining}
}

// reserved reports whether a lease or a hold-off is running at the replica with status s. A lease that this claim
// knows to have ended does not count.
func (w *Writer) reserved(s *Status) bool { return s.Remaining > 0 && s.Promised > w.expired }

// heldBy reports whether this claim has to wait for another claim at a replica with status s.
func (w *Writer) heldBy(s *Status) bool {
	return s != nil && (w.reserved(s) || w.awaitsRival(s)) && s.Claim != w.cfg.Claim &&
		!w.passes(s) && !w.cfg.Holder.Succeeds(s.Holder)
}

// awaitsRival reports whether a claim with force should treat a free replica as reserved. It should if the replica
// has promised its term to a rival claim that has reserved another replica.
//
// A replica whose disk hangs never begins the rival's term, and so grants no lease and seems free. Together with a
// replica that already has the whole tail, it would form a majority that lets this claim interrupt the rival again:
// see passes.
func (w *Writer) awaitsRival(s *Status) bool {
	return w.cfg.Mode == ClaimForce && slices.ContainsFunc(w.peers, func(other peer) bool {
		return other.status != nil && other.status.Claim == s.Claim && w.reserved(other.status)
	})
}

// passes reports whether this claim may take a replica with status s from another claim.
//
// If a claim with force was itself interrupted on a slow link, it lets the rival finish its claim, and only then
// fences it. Otherwise the two claims would interrupt each other for ever whenever reading the tail takes longer than
// their pauses.
func (w *Writer) passes(s *Status) bool {
	if w.cfg.Mode == ClaimForce {
		return w.forcesAtOnce() || s.Last == s.Promised
	}
	return w.outranks(s)
}

func (w *Writer) forcesAtOnce() bool { return w.cfg.Mode == ClaimForce && !w.round.tail.slow }

// outranks reports whether this claim may take a replica that has promised its term to a rival. This breaks a tie:
// when claims have split the promises among them, the one with the lowest id proceeds at once. Without this rule, all
// would wait, and then collide again. There is no tie if the rival has a majority. That rival has won, and is left
// alone however long it takes to read the log's tail.
func (w *Writer) outranks(s *Status) bool {
	blocked, begun := w.round.attempt > 0, s.Last == s.Promised
	return blocked && !begun && w.cfg.Claim.before(s.Claim) && !w.fencedBy(s.Claim) &&
		!w.majority(func(p *peer) bool { return p.status != nil && p.status.Claim == s.Claim })
}

// heldBack ends a round because another claim holds the stream. A ClaimNoWait claim normally fails then. But a claim
// that a node made for its own purposes will be released soon, so a client's ClaimNoWait claim waits and tries again.
func (w *Writer) heldBack(now Time, wait time.Duration, out *Output) {
	if w.cfg.Mode == ClaimNoWait {
		if !w.refusal.Holder.IsNode() || w.cfg.Holder.IsNode() || w.round.behindNode == behindNodeMax {
			w.fail(out)
			return
		}
		w.round.behindNode++
	}
	w.round.step = stepBackOff
	w.round.at = now.Add(wait + w.jitter(heldJitter))
}

// prepare asks for promises of a new term, greater than any term seen.
func (w *Writer) prepare(now Time, out *Output) {
	w.adoptConfig()
	w.term = max(w.term, w.round.seen, w.cfg.Config.leastTerm()) + 1
	w.round.step, w.round.at, w.round.asked = stepPreparing, w.retryAt(now), now
	w.round.giveUp, w.round.awaitsOwner = w.giveUpAt(now), false
	w.round.prepares++
	if w.round.answered || w.round.attempt > 0 || w.pace > 0 { // a single answer does not show that a majority works
		w.worked(now)
	}
	w.round.tail.slow = false
	for i := range w.peers {
		p := &w.peers[i]
		*p = peer{node: p.node, unreadable: p.unreadable}
		w.sendPrepare(now, p, out)
	}
}

// Elected reports whether a majority has promised the term that this claim tries to get.
func (w *Writer) Elected() bool {
	return w.phase == Claiming && (w.round.step == stepRecovering || w.round.step == stepBeginning)
}

// sendPrepare asks p for its promise. If a majority already follows this writer, the Prepare uses force. Otherwise an
// old, fenced writer that still reaches p could keep renewing its lease there for ever.
func (w *Writer) sendPrepare(now Time, p *peer, out *Output) {
	if w.expired > 0 {
		w.send(p, Release{Term: w.expired}, out)
	}
	force := w.cfg.Mode == ClaimForce && w.phase == Claiming || w.serving() && w.opened()
	w.send(p, Prepare{Term: w.term, Holder: w.cfg.Holder, Lease: w.cfg.Lease, Force: force || w.mayOverrule(now, p)}, out)
}

// promised counts promises. A majority decides the round; later promises join it.
func (w *Writer) promised(now Time, p *peer, m Promise, out *Output) {
	if m.Term != w.term || p.promise != nil || w.round.step != stepPreparing && w.round.step != stepRecovering && !w.opened() {
		return
	}
	if w.serving() {
		m.Reigns = ReignReport{} // only a claim needs the report, and the promise stays in memory for the whole term
	}
	p.promise, p.owing = &m, owing{}
	if m.Base.ID >= w.base.ID {
		w.base = mark{m.Base, m.BaseAt}
		w.first = max(w.first, m.Base.ID+1)
	}
	p.refused, p.refusedBy = 0, ClaimID{}
	if w.round.step != stepPreparing {
		p.retryAt, w.dirty = 0, true // the next Tick sends Begin
		return
	}
	w.count(now, out)
}

// count continues the round when a majority has promised. A replica whose log could not be read
// does not count, because the contents of that log are unknown.
func (w *Writer) count(now Time, out *Output) {
	switch {
	case !w.majority(func(p *peer) bool { return p.promise != nil && !p.unreadable }):
	case w.phase == Claiming:
		w.turn = turn{} // if the claim fails from here on, it has had its turn
		w.worked(now)
		w.choose(now, out)
	case w.overtaken():
		w.fence(out)
	default:
		w.begin(now) // the chosen log is this writer's own
	}
}

// prepareAgain repeats Prepare to the members that have not answered. If no majority forms in time, it also counts
// the promises of replicas whose logs could not be read, so that those logs are tried again.
func (w *Writer) prepareAgain(now Time, out *Output) {
	w.round.at = w.retryAt(now)
	for i := range w.peers {
		// Each Prepare makes the replica hold off other claims. So stop repeating it to a replica whose answers do
		// not arrive.
		if p := &w.peers[i]; p.promise == nil && w.hopes(now, p) {
			w.sendPrepare(now, p, out)
		}
	}
	w.probeOwing(now, out)
	if w.isStoring(now) {
		w.holdOthersOff(now, out)
	}
	if now < w.round.giveUp {
		return
	}
	w.round.giveUp = w.giveUpAt(now)
	for i := range w.peers {
		w.peers[i].unreadable = false
	}
	w.count(now, out)
	if w.round.step == stepPreparing {
		w.startOver(now)
	}
	if w.round.step == stepPreparing && w.cfg.Mode == ClaimNoWait && w.phase == Claiming && !w.isStoring(now) {
		w.fail(out)
	}
}

// startOver ends a round that has waited long enough, if some replica has promised this term or
// a greater one to another claim. That replica will never follow this term, and the silent ones
// may be gone for good (testdata/claim/halves_and_dead).
func (w *Writer) startOver(now Time) {
	for i := range w.peers {
		if w.peers[i].refused == RefusedTerm {
			if w.serving() {
				w.riseLater(now)
			} else {
				w.backOff(now)
			}
			return
		}
	}
}

// markUnread marks the replicas that hold the chosen log as unreadable, because the claim could not read the log from
// them. Such a replica hangs, or its disk has lost an entry. The next round looks for a majority without them.
func (w *Writer) markUnread() {
	for i := range w.peers {
		if p := &w.peers[i]; p.promise != nil && p.promise.Tail == w.round.chosen.Tail {
			p.unreadable = true
		}
	}
}

// overtaken reports whether another writer has begun a term in the meantime. If so, every majority includes a replica
// whose log has a greater term than this writer's log. This writer must not rise then, because its Begin would drop
// entries that the other writer committed.
func (w *Writer) overtaken() bool {
	own := w.history[len(w.history)-1].Term
	for i := range w.peers {
		if m := w.peers[i].promise; m != nil && m.History.LastTerm(m.Tail.ID) > own {
			return true
		}
	}
	return false
}

// refused handles a refusal. A replica that has refused takes no further part in this round. The round ends when too
// few replicas are left for a majority.
func (w *Writer) refused(now Time, p *peer, m Refused, out *Output) {
	w.round.seen = max(w.round.seen, m.Promised)
	if m.Reason == RefusedUnknown || m.Reason == RefusedConfig || m.Reason == RefusedDamaged {
		// Either the replica's node or this node has not yet heard of a change in the catalog, so the claim keeps
		// asking. A damaged replica counts as one that does not answer.
		if w.refusal.Reason == 0 {
			w.refusal = m
		}
		return
	}
	if m.Holder.Succeeds(w.cfg.Holder) {
		w.giveWay(m, out)
		return
	}
	if m.Term != w.term || m.Claim == w.cfg.Claim {
		return
	}
	if w.phase == Claiming && (w.round.step == stepProbing || w.round.step == stepBackOff) {
		return // the refusal belongs to an earlier round
	}
	if counted := w.round.step == stepPreparing || w.round.step == stepBeginning && p.promise != nil; counted && w.mayOverrule(now, p) {
		w.prepare(now, out)
		return
	}
	if w.phase == Releasing && len(w.queue.waiting) == 0 {
		// No append is in flight, so fencing would change nothing. A replica that has promised a later term counts as
		// released.
		if m.Reason == RefusedTerm {
			w.released(p, Released{Term: m.Term}, out)
		}
		return
	}
	w.refusal, p.refusedBy = m, m.Claim
	p.refusedFor = m.Promised
	if w.serving() && w.fencedBy(m.Claim) && !w.keepsOldMembers(now, m.Claim) {
		w.fence(out)
		return
	}
	if m.Reason == RefusedLease && w.opened() {
		return // an older lease still runs: ask that replica again until it has expired
	}
	p.refused = m.Reason
	switch lost := !w.majority(func(p *peer) bool { return p.refused == 0 }); {
	case w.serving() && w.round.step == stepIdle:
		// Another claim may be winning a majority, or it may have died. Ask the other replicas at once, and wait a
		// while before rising to win this replica back.
		w.heartbeatUnlessQuiet()
		w.riseLater(now)
	case !lost && w.phase == Claiming && w.needsPromises():
		// Two claims may have blocked each other, and the replicas that have not answered may be dead.
		w.round.giveUp = min(w.round.giveUp, now.Add(claimRetry<<min(w.round.attempt, 4)+w.pace.Trips(1)))
		w.round.at = min(w.round.at, w.round.giveUp)
	case !lost:
	case w.serving():
		w.riseLater(now)
	case m.Reason == RefusedLease:
		w.round.attempt++
		w.heldBack(now, min(m.Remaining, claimRetry), out)
	default:
		w.backOff(now)
	}
}

// needsPromises reports whether the round depends on replicas that have not promised yet. That includes a term that has
// begun, if a rival has since taken some of the replicas that had promised (testdata/claim/begin_and_dead).
func (w *Writer) needsPromises() bool {
	supports := func(p *peer) bool { return p.promise != nil && p.refused == 0 }
	return w.round.step == stepPreparing || (w.round.step == stepBeginning && !w.majority(supports))
}

// fencedBy reports whether claim c has the promises of so many replicas that this writer cannot form a majority.
func (w *Writer) fencedBy(c ClaimID) bool {
	return !c.IsZero() && w.cfg.Config.Blocks(func(n NodeID) bool { return w.peer(n).refusedBy == c })
}

// opened reports whether the term has begun: its history is fixed, and replicas that promise
// are sent Begin.
//
// After a failed rise, the writer has no open term. It has given up the old term, and the term that it tried may
// belong to another claim (I1).
func (w *Writer) opened() bool {
	n := len(w.history)
	return n > 0 && w.history[n-1].Term == w.term && (w.serving() || w.round.step == stepBeginning)
}

// backOff ends a round. The next one begins after a random pause that grows with each attempt.
func (w *Writer) backOff(now Time) {
	w.round.attempt++
	pause := backOffMin << min(w.round.attempt, 10)
	w.round.step = stepBackOff
	w.round.at = now.Add(min(pause, backOffMax)/2 + w.jitter(min(pause, backOffMax)))
}

// jitter returns a time below d that differs between claims and attempts. It is computed from
// the claim's random nonce, since a machine has no random numbers of its own.
func (w *Writer) jitter(d time.Duration) time.Duration {
	h := mix(w.cfg.Claim.Nonce, uint64(w.round.attempt)<<32|uint64(w.term))
	return time.Duration(h % uint64(d))
}

// begin opens the term: new entries belong to it from here on. serve sends Begin to the
// replicas that promised.
func (w *Writer) begin(now Time) {
	w.wonTerm = w.term
	w.start, w.startAt = w.window.tail()+1, now
	w.reigns = w.nextReigns(now)
	w.history = w.history.UpTo(w.window.tail()).Extend(w.term, w.start)
	must(w.history.check() == nil, "I2", "stream %d: %v", w.cfg.Stream, w.history)
	w.round.step, w.round.at, w.round.giveUp = stepBeginning, w.retryAt(now), w.giveUpAt(now)
	w.dirty = true
	for i := range w.peers {
		if p := &w.peers[i]; p.refused == RefusedLease {
			p.refused = 0 // it may join when that lease has expired
		}
	}
}

// awaitBegin probes the replicas that have not answered Begin yet, and starts a new round if they take too long.
func (w *Writer) awaitBegin(now Time, out *Output) {
	overdue := now >= w.round.giveUp
	if overdue {
		w.round.giveUp = w.giveUpAt(now)
	}
	w.round.at = w.round.giveUp
	if now < w.startAt.Add(storeTimeout) {
		w.round.at = min(w.round.at, w.retryAt(now))
		w.probeOwing(now, out)
	}
	switch {
	case !overdue:
	case w.phase == Claiming && w.pace.Trips(2) > w.cfg.Lease && w.majority(w.hasStored):
		// Round trips are so slow that each lease has expired before its grant arrives. Continuing would only keep
		// out claims with longer leases.
		w.refusal = Refused{}
		w.fail(out)
	case !w.isStoring(now):
		w.startOver(now)
	}
}

// completeRound ends a claim or a rise that has succeeded. A claim becomes the writer.
func (w *Writer) completeRound(now Time) {
	w.round = round{seen: w.round.seen, at: Never}
	w.expired = w.term - 1 // only now, because a rising writer relies on its previous lease until here
	if w.phase == Claiming {
		w.phase = Serving
		w.committedAt = now
	}
	w.refusal = Refused{}
	for i := range w.peers {
		w.peers[i].unreadable, w.peers[i].owing = false, owing{}
		if m := w.peers[i].promise; m != nil {
			m.Reigns = ReignReport{} // frees its memory
		}
	}
	if slices.ContainsFunc(w.peers, func(p peer) bool { return p.refused != 0 }) {
		w.riseLater(now)
	}
}

// fail ends a claim that cannot get the stream and is not allowed to wait for it.
func (w *Writer) fail(out *Output) {
	w.withdraw(true, out)
	w.phase = Failed
}

// serving reports whether the claim has completed, and the writer has not ended since. A releasing writer counts.
func (w *Writer) serving() bool { return w.phase == Serving || w.phase == Releasing }
