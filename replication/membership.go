package replication

import "slices"

// The catalog decides the configurations of a stream and numbers them. It tells each replica
// and each writer of a new one by Configure. What follows then is the business of claims: a term
// has one configuration, and a replica promises terms only in the newest one that it knows. So
// the members change when a term begins, never within it. A serving writer rises at once.

// Configure tells a Replica or a Writer about a newer configuration of the stream.
type Configure struct{ Config Configuration }

func (Configure) input() {}

// configure makes the next round use c, and starts it now. A writer that releases only needs to finish a rise, since
// it has no term to release until then (testdata/members/release_while_rising). It does not if it may have a successor,
// which it could fence (testdata/members/release_without_lease).
func (w *Writer) configure(now Time, c Configuration) {
	releasing := w.phase == Releasing
	mayHaveSuccessor := now >= w.validUntil || c.Recovered > w.cfg.Config.Recovered
	if c.Number <= max(w.cfg.Config.Number, w.newer.Number) || w.final() || releasing && mayHaveSuccessor {
		return
	}
	w.newer = c
	if releasing && w.opened() {
		return
	}
	w.round.step, w.round.at = stepBackOff, now
	w.dirty = true
}

// adoptConfig begins a round in the newest configuration.
func (w *Writer) adoptConfig() {
	if w.newer.Number <= w.cfg.Config.Number {
		return
	}
	if w.phase == Claiming && w.newer.Recovered > w.cfg.Config.Recovered {
		w.commit, w.base, w.first = 0, mark{}, 1 // an earlier round may have heard of entries and trims that are lost
	}
	known := w.peers
	w.cfg.Config, w.peers = w.newer, nil
	for _, n := range w.newer.Nodes() {
		p := peer{node: n}
		if i := slices.IndexFunc(known, func(p peer) bool { return p.node == n }); i >= 0 {
			p = known[i]
		}
		w.peers = append(w.peers, p)
	}
}

// leastTerm is below every term that is new in c, and above all terms from before the loss of a majority.
// The lost members may have promised terms of which no other knows. But a term never has two writers,
// and programs compare it with terms that they have seen. A stream never gets 2^32 terms by claims.
func (c Configuration) leastTerm() Term { return Term(c.Recovered) << 32 }

// RecoveredSince reports whether the stream lost a majority between an earlier term and t. Entries that were
// acknowledged in the earlier term may be gone then.
func (t Term) RecoveredSince(earlier Term) bool { return t>>32 > earlier>>32 }

// SinceRecovery reports whether t is a term from after the last loss of a majority, or there was none.
func (c Configuration) SinceRecovery(t Term) bool { return t >= c.leastTerm() }

// configure makes c the configuration in which this replica promises terms from now on. If a majority was
// lost for good, a trim beyond the commit known here may have been meant for lost entries, whose ids are
// given out again (testdata/members/trim_of_lost).
func (r *Replica) configure(c Configuration) {
	if c.Number <= r.config.Number {
		return
	}
	if c.Recovered > r.config.Recovered {
		r.trim.wanted = min(r.trim.wanted, r.heardCommit+1)
	}
	r.config, r.forgetting.complete = c, nil
	r.resumeBackfill()
}

// miscounts reports whether the sender of env would count this replica wrongly. A claim counts
// promises by its configuration, so that must be the one in which this replica promises. Other
// questions of claims and readers are answered unless a term with newer members may have served:
// then the members that the sender asks may not know the last entries any more.
func (r *Replica) miscounts(env Envelope) bool {
	switch env.Msg.(type) {
	case Prepare:
		return env.Config != r.config.Number
	case Probe, Trim:
		return env.Config < r.state.Config.Number && !env.Claim.IsZero()
	}
	return false
}

// isVoid reports whether env comes from a replica without which the stream has gone on after the loss of a
// majority. Its node has come back, and not heard of that yet. What it takes for committed contradicts this log
// (testdata/members/void_returns). The survivors ignore each other too, until their first claim.
func (r *Replica) isVoid(env Envelope) bool {
	return env.Claim.IsZero() && env.From != r.self && env.Config < r.config.Recovered
}

// changesLog reports whether m is a writer's request to change the log. A frozen replica ignores those: the writer
// to which it has promised is from before the recovery, and may have committed entries that the stream has lost.
func changesLog(m Message) bool {
	switch m.(type) {
	case Begin, Append:
		return true
	}
	return false
}

// Report is what a replica has said about itself.
type Report struct {
	Config ConfigNumber // of the term that it has promised
	Status Status
}

// The old members may leave when both Served and Copied are true, one after the other. They keep their
// copies until Complete is true as well.

// Served reports whether a term has served in c: a majority has begun it, and holds everything
// that was before it. From then on no claim can succeed in an earlier configuration, and a
// majority of c.Members knows all that was committed there. Reports may be old, since this stays
// true.
func (c Configuration) Served(reports map[NodeID]Report) bool {
	for _, n := range c.Nodes() {
		term := reports[n].Status.Promised
		if c.Majority(func(n NodeID) bool {
			r, ok := reports[n]
			return ok && r.Config == c.Number && r.Status.Promised == term && r.Status.Last == term && !r.Status.Claim.IsZero()
		}) {
			return true
		}
	}
	return false
}

// Copied reports whether the members have at least as many full copies as the old ones that answer:
// one for each member is enough. A replica that has jumped votes, but it has no copy of the entries
// in its gap.
//
// A log that is long enough may still have other entries than the committed ones, if it has not followed a
// later term, or is void. So a member has a copy only of what it knows to be committed. For an old one it
// is enough that it may have a copy.
//
// committed is the last entry that was committed when Served was true, or a later one, and the reports
// are newer than that. What is committed afterwards is on a majority of c.Members anyway, since only
// committed entries are jumped over.
//
// If an entry is damaged everywhere, the old members stay. To count the replicas that lack fewest
// entries would be wrong: they may lack others than the old member that lacks more for a moment.
func (c Configuration) Copied(reports map[NodeID]Report, committed EntryID) bool {
	if !c.Majority(func(n NodeID) bool { _, ok := reports[n]; return ok }) {
		return false
	}
	has := func(r Report) bool { return c.fullCopy(r, committed) }
	mayHave := func(r Report) bool { return r.Status.Flush >= committed && r.Status.Missing == 0 }
	count := func(nodes []NodeID, is func(Report) bool) (n int) {
		for _, m := range nodes {
			if r, ok := reports[m]; ok && is(r) {
				n++
			}
		}
		return n
	}
	return count(c.Members, has) >= max(1, min(count(c.Old, mayHave), len(c.Members)))
}

// Complete reports whether every node of c has answered, and holds all entries up to committed durably.
func (c Configuration) Complete(reports map[NodeID]Report, committed EntryID) bool {
	return !slices.ContainsFunc(c.Nodes(), func(n NodeID) bool {
		r, ok := reports[n]
		return !ok || !c.fullCopy(r, committed)
	})
}

func (c Configuration) fullCopy(r Report, committed EntryID) bool {
	return r.Config >= c.Recovered && r.Status.Commit >= committed && r.Status.Missing == 0
}
