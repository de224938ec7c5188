package replication

import "time"

// leftBehind reports whether the other replicas probably have entries that no writer will send to this one: either it
// is a new member that no claim has reached, or the last claim was released before this log was complete. A claim
// needs only a majority, so a short claim, like that for a change of members, often ends that way
// (testdata/members/left_behind). A restarted replica may also learn from another member that a claim has come and gone
// while it was down (testdata/commit/restart_behind).
func (r *Replica) leftBehind() bool {
	if r.restarted && r.measure.unclaimed {
		return true
	}
	if r.state.Promised == 0 {
		return r.config.Number > 1
	}
	return r.state.Released && (!r.begun() || r.state.History[len(r.state.History)-1].Start > r.tail.ID+1)
}

// writerTimeout is how long the replica waits for a writer before it catches up with the other replicas.
//
// A trim of entries that the replica does not know to be committed shows that it is behind. Default reads fail until a
// majority has that trim, so the replica waits only as long as for an uncommitted entry (testdata/commit/missed_trim).
func (r *Replica) writerTimeout() time.Duration {
	switch {
	case r.leftBehind():
		return pollSoon
	case r.trim.asked > r.heardCommit+1:
		return measureAfter
	}
	return pollAfter
}

// summarize answers another replica with a Summary of what was committed here when the request arrived. It keeps to
// that commit even if a higher one is known by now. Otherwise, beside a busy writer, the commit would rise during
// every disk read of the committed entry, and trims would wait for those reads (testdata/gap/summary_beside_writer).
func (r *Replica) summarize(env Envelope, out *Output) {
	commit := r.commit
	if justRead := r.marks.known.ID; justRead >= r.state.First {
		commit = justRead
	}
	if commit == 0 || commit < r.state.History.Forgotten(r.state.First) || r.marks.ref != 0 {
		return // nothing to tell, or another disk read is under way; the other replica will ask again
	}
	if c, ok := r.markAt(commit, env, out); ok {
		r.answer(env, r.summary(c), out)
	}
}

// summary describes the committed log up to c.
func (r *Replica) summary(c mark) Summary {
	history := r.state.History.UpTo(c.ID - 1)
	if len(history) == 0 {
		// The term of c is forgotten. Send the term that begins above c instead, since nothing else shows which other
		// logs include this one (testdata/history/base_from_summary).
		history = r.state.History.UpTo(c.ID)
	}
	return Summary{
		Term: r.state.Promised, History: history, Commit: c.Position, CommitAt: c.at,
		Base: r.state.Base, BaseAt: r.state.BaseAt, Reigns: r.state.Reigns,
	}
}

// catchUp adopts what is committed on another replica, when no writer is heard. A summary stays
// true for ever, so its age does not matter. Local entries that disagree with the committed log
// are dropped: they were never committed. If entries are missing, the log jumps over them, and
// back-fill closes the gap.
//
// The writers of terms before m.Term may not know everything that is committed, so the replica stops obeying them
// (testdata/commit/catch_up). If the replica adopts a term's log from a Summary instead of from Begin, it does not
// obey that term's writer either. That writer first has to rise to a new term (testdata/commit/catch_up_rise).
func (r *Replica) catchUp(now Time, env Envelope, m Summary, out *Output) {
	c := mark{m.Commit, m.CommitAt}
	// If both histories give c the same term, this log is a prefix of the committed log or
	// continues it.
	same := len(r.state.History) > 0 && Common(r.state.History, c.ID, m.History, c.ID) == c.ID
	switch {
	case c.ID <= r.settled():
		return
	case m.History.TermAt(c.ID) == 0 && len(r.state.History) > 0:
		// The other log ends at its base, and lacks the term of that entry. So the logs cannot be compared,
		// and this one may have acknowledged entries above c (testdata/history/summary_of_base).
		return
	case same && c.ID <= r.tail.ID && m.Term <= r.state.Promised:
		r.raiseCommit(now, c.ID)
		return
	case now < r.heardAt.Add(r.writerTimeout()) || r.openPrepare != nil || now < r.holdOff && !r.state.Released:
		return
	}
	var w Write
	if c.ID > r.tail.ID || !same {
		if c.Chain == 0 {
			return // the entry is damaged on the other replica
		}
		if c.ID < m.Base.ID {
			return // the other replica's base is not durable yet, and m.History ends below it (testdata/history/summary_below_base)
		}
		if m.Base.ID > r.state.Base.ID && !r.followsTrimsOf(env) {
			return
		}
		var ok bool
		w, ok = r.adoptLog(outline{history: m.History, end: c.ID, base: mark{m.Base, m.BaseAt}, common: c, commit: c.ID})
		if !ok {
			return
		}
		if r.tail.ID < c.ID {
			r.jump(c)
		}
	}
	if m.Term > r.state.Promised || m.Term == r.state.Promised && !same {
		r.raisePromise(now, m.Term, ClaimID{}, r.awaitedProgram(now), 0)
	}
	if !same {
		r.state.History = m.History
		r.state.Reigns = m.Reigns
	}
	r.assertHistory()
	r.measure.pause, r.holdOff = 0, 0
	w.State = r.stateCopy()
	r.write(w, Envelope{Msg: m}, out)
	r.promisedSeq = r.lastSeq // a promise that is repeated must describe this log
	r.raiseCommit(now, c.ID)
}

// awaitedProgram returns the holder of the last promise if that holder is an attempt, and all leases that may still
// run here belong to its program; otherwise "". A Summary names no claim, so the replica stores this holder with the
// Summary's term (testdata/attempt/summary):
//
//  1. A hangs, and the program moves its claim from A to B.
//  2. A returns, and takes the new term from a Summary. Its next promise has to wait for the lease that it has granted.
//  3. B dies. The program's next attempt needs A's promise, and must not wait out its own lease.
func (r *Replica) awaitedProgram(now Time) Holder {
	awaitsOthers := now < r.answerAt && !r.state.Claim.IsZero()
	if awaitsOthers || r.state.Holder.Attempt().IsZero() {
		return ""
	}
	return r.state.Holder
}
