package replication

import (
	"time"
)

// held reports whether another claim holds the stream, so that claim c must wait unless it uses force. If claims have
// collided at this replica, the hold-off does not keep away a claim with a lower id: see Writer.outranks.
func (r *Replica) held(now Time, c ClaimID) bool {
	if r.contested && now >= r.leaseEnd && c.before(r.state.Claim) {
		return false
	}
	return c != r.state.Claim && r.remaining(now) > 0
}

// remaining is how long state.Claim still holds the stream: the rest of its lease or, while the
// claim is under way, of its hold-off.
func (r *Replica) remaining(now Time) time.Duration {
	if r.state.Released {
		return 0
	}
	return max(0, max(r.leaseEnd, r.holdOff).Sub(now))
}

// RestartWait returns how much longer the replica waits merely because it has restarted. No writer has renewed the
// lease since the restart, so the lease may really have expired long ago.
func (r *Replica) RestartWait(now Time) time.Duration {
	if !r.restarted {
		return 0
	}
	return max(0, max(r.leaseEnd, r.answerAt).Sub(now))
}

// holdOthersOff gives the promised claim time for its next message.
func (r *Replica) holdOthersOff(now Time) {
	r.holdOff = max(now, r.answerAt).Add(r.pace.Stretch(claimHoldOff))
}

// begun reports whether the writer of the promised term has made this log a prefix of its own.
func (r *Replica) begun() bool {
	n := len(r.state.History)
	return n > 0 && r.state.History[n-1].Term == r.state.Promised && !r.state.Claim.IsZero()
}

// obeys reports whether a message of term t from claim c comes from the writer that this
// replica promised to obey (I1).
func (r *Replica) obeys(t Term, c ClaimID) bool {
	return t == r.state.Promised && c == r.state.Claim && !c.IsZero()
}

func (r *Replica) prepare(now Time, env Envelope, m Prepare, out *Output) {
	r.line.remove(func(p place) bool { return p.claim == env.Claim }) // the claim takes its turn now
	switch {
	case r.obeys(m.Term, env.Claim):
		if !r.begun() { // a repeated Prepare: the answer was lost, or is still waiting
			r.openPrepare = &env
			r.holdOthersOff(now) // also while the promise is being synced (testdata/claim/slow_disks)
		}
	case m.Term <= r.state.Promised:
		r.contested = r.contested || m.Term == r.state.Promised
		r.refuse(now, env, RefusedTerm, out)
	case r.state.Holder.Succeeds(m.Holder):
		r.refuse(now, env, RefusedStale, out)
	case !m.Force && r.held(now, env.Claim) && !m.Holder.Succeeds(r.state.Holder):
		r.refuse(now, env, RefusedLease, out)
	default:
		r.promise(now, env, m, out)
	}
}

// promise writes the promise to refuse every smaller term. From now on the former writer is
// fenced on this replica, and it is told so at once. The new claim gets its answer when the
// former lease has expired (I8).
func (r *Replica) promise(now Time, env Envelope, m Prepare, out *Output) {
	former, live := r.state.Claim, !r.state.Claim.IsZero() && !r.state.Released
	oldTerm := r.state.Promised
	r.noteForce(now, env.Claim, m)
	r.raisePromise(now, m.Term, env.Claim, m.Holder, m.Lease)
	if r.state.Config.Number != r.config.Number {
		r.state.Alone = nil // the claim may choose another log
	}
	r.state.Config = r.config
	r.state.Frozen = false
	r.contested = false
	r.holdOthersOff(now)
	r.write(Write{State: r.stateCopy()}, Envelope{}, out)
	r.promisedSeq, r.openPrepare = r.lastSeq, &env
	if live && former != env.Claim {
		r.answer(Envelope{From: former.Node, Claim: former}, r.refusal(now, RefusedTerm, oldTerm), out)
	}
}

// raisePromise promises term t to claim c. The answer to the Prepare must still wait for the leases that were granted
// before.
//
// There are two exceptions: a writer that rises, and a later attempt of the same program. They take over the lease of
// the last term, which then does not delay the answer but still keeps other claims away. An attempt with a shorter
// lease has to wait all the same, because its first grant would cut short the lease on which its program may still
// rely.
func (r *Replica) raisePromise(now Time, t Term, c ClaimID, holder Holder, lease time.Duration) {
	succeeds := holder.Succeeds(r.state.Holder) && lease >= r.holderLease()
	var wait time.Duration // how long to wait again after a restart
	if now < r.answerAt {
		wait = r.state.Wait
	}
	if now < r.leaseEnd {
		wait = max(wait, r.state.Lease)
		r.awaited = r.state.Promised
	}
	if succeeds && r.state.Claim.IsZero() { // see awaitedProgram
		r.leaseEnd, r.answerAt = r.answerAt, 0
	}
	if c != r.state.Claim && !succeeds {
		r.answerAt = max(r.answerAt, r.leaseEnd)
		r.leaseEnd = 0
	}
	r.state.Promised, r.state.Claim = t, c
	r.state.Holder, r.state.Lease = holder, lease
	r.state.Wait, r.state.Released = wait, false
}

// holderLease is the length of the lease that state.Holder may have here.
func (r *Replica) holderLease() time.Duration {
	if r.state.Claim.IsZero() { // see awaitedProgram
		return r.state.Wait
	}
	return r.state.Lease
}

// answerPrepare answers a Prepare when its promise is durable and older leases have expired.
// Entries of older terms were written before the promise, so the whole log is durable by then.
func (r *Replica) answerPrepare(now Time, out *Output) {
	if r.openPrepare == nil || r.synced < r.promisedSeq || now < r.answerAt {
		return
	}
	env := *r.openPrepare
	m := env.Msg.(Prepare)
	r.openPrepare = nil
	must(r.flush == r.tail.ID, "I3", "stream %d promises term %d with tail %v not durable beyond %d", r.stream, m.Term, r.tail, r.flush)
	r.assertHistory()
	r.holdOthersOff(now)
	r.answer(env, Promise{
		Term: m.Term, History: r.state.History.UpTo(r.tail.ID), Tail: r.tail, TailAt: r.tailAt,
		Commit: r.commit, Base: r.state.Base, BaseAt: r.state.BaseAt, Reigns: r.promisedReigns(now),
	}, out)
}

// release handles the news that every lease up to a term has ended. If its write is lost, the
// replica waits for the lease instead.
//
// The message comes from the writer that gives its lease back, or from a later claim that knows
// of it. The writer may be gone before all replicas have heard from it
// (testdata/lease/release_missed).
func (r *Replica) release(env Envelope, m Release, out *Output) {
	if m.Term >= r.awaited {
		r.answerAt, r.state.Wait = 0, 0
	}
	if m.Term >= r.granted { // also if a later term has taken that lease over (testdata/turns/leave_in_move)
		r.leaseEnd = 0
	}
	if m.Term >= r.state.Promised && !r.state.Claim.IsZero() && !r.state.Released {
		r.state.Released = true
		if m.At != 0 {
			r.state.Reigns = r.state.Reigns.ended(env.Claim, EndingReleased, m.At)
		}
		r.write(Write{State: r.stateCopy(), Lazy: true}, Envelope{}, out)
	}
	// Also answer a writer whose successor has already reported the release (testdata/lease/release_overtaken).
	overtaken := m.Term < r.state.Promised && env.Claim != r.state.Claim
	if r.obeys(m.Term, env.Claim) || overtaken {
		r.answer(env, Released{Term: m.Term}, out)
	}
}

// grantLease grants the promised writer its full lease, from now on.
func (r *Replica) grantLease(now Time) {
	r.heardAt, r.restarted = now, false
	r.measure.at, r.measure.pause = 0, 0
	if !r.state.Released {
		r.leaseEnd, r.granted = now.Add(r.state.Lease), r.state.Promised
	}
}

func (r *Replica) refuse(now Time, env Envelope, why Reason, out *Output) {
	r.answer(env, r.refusal(now, why, TermOf(env.Msg)), out)
}

func (r *Replica) refusal(now Time, why Reason, t Term) Refused {
	return Refused{
		Reason: why, Term: t, Promised: r.state.Promised, Claim: r.state.Claim,
		Holder: r.state.Holder, Remaining: r.remaining(now),
	}
}

// TermOf returns the term of a request; 0 if it has none.
func TermOf(m Message) Term {
	switch m := m.(type) {
	case Prepare:
		return m.Term
	case Begin:
		return m.Term
	case Append:
		return m.Term
	case Fetch:
		return m.Term
	case Release:
		return m.Term
	}
	return 0
}
