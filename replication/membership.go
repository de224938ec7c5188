package replication

import "slices"

// The catalog decides the configurations of a stream and numbers them. It sends Configure to each replica and each
// writer when there is a new configuration. The change then takes effect through claims: a term has one configuration,
// and a replica promises terms only in the newest configuration that it knows. So the members change when a term
// begins, never within it. A serving writer takes a new term at once.

// Configure tells a Replica or a Writer about a newer configuration of the stream.
type Configure struct{ Config Configuration }

func (Configure) input() {}

// configure makes the next round use c, and starts that round now.
//
// A releasing writer starts a round only if it is in the middle of taking a greater term (rise.go). It has then given
// up its old term, and needs a new one to release (testdata/members/release_while_rising). It never starts a round if
// it may already have a successor, since the round could fence that successor (testdata/members/release_without_lease).
func (w *Writer) configure(now Time, c Configuration) {
	releasing := w.phase == Releasing
	mayHaveSuccessor := w.mayHaveSuccessor(now) || c.Recovered > w.cfg.Config.Recovered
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

// leastTerm returns a term above all terms from before the last loss of a majority. Claims in c ask only for greater
// terms.
//
// The lost members may have promised terms that no survivor knows of. Those terms must not be used again, because a
// term never has two writers, and programs compare terms as fencing tokens. So each recovery moves on to a new range of
// 2^32 terms, more than claims ever use up.
func (c Configuration) leastTerm() Term { return Term(c.Recovered) << 32 }

// RecoveredSince reports whether the stream lost a majority between an earlier term and t. Entries that were
// acknowledged in the earlier term may be gone then.
func (t Term) RecoveredSince(earlier Term) bool { return t>>32 > earlier>>32 }

// SinceRecovery reports whether term t dates from after the last loss of a majority. It is true if there was no such
// loss.
func (c Configuration) SinceRecovery(t Term) bool { return t >= c.leastTerm() }

// configure makes c the configuration in which this replica promises terms from now on. After the loss of a majority,
// the replica forgets any trim beyond the commit that it knows. Such a trim may have been meant for lost entries, and
// new entries will reuse their ids (testdata/members/trim_of_lost).
func (r *Replica) configure(c Configuration) {
	if c.Number <= r.config.Number {
		return
	}
	if c.Recovered > r.config.Recovered {
		r.trim.wanted, r.trim.asked = min(r.trim.wanted, r.heardCommit+1), 0
	}
	r.config, r.forgetting.complete = c, nil
	r.resumeBackfill()
}

// miscounts reports whether the sender of env would count this replica towards the wrong majority. A claim counts
// promises by its own configuration, so a Prepare must name the configuration in which this replica promises. A Probe
// or Trim of a claim or a reader is refused only if this replica has promised a term in a newer configuration. That
// term may have served, and then the members that the sender asks may lack the latest entries.
func (r *Replica) miscounts(env Envelope) bool {
	switch env.Msg.(type) {
	case Prepare:
		return env.Config != r.config.Number
	case Probe, Trim:
		return env.Config < r.state.Config.Number && !env.Claim.IsZero()
	}
	return false
}

// isVoid reports whether env comes from a void replica: one that the stream has left behind after the loss of a
// majority. The sender's node has come back, and has not heard of the recovery yet. The entries that the sender
// considers committed may contradict this log (testdata/members/void_returns). The survivors also ignore each other,
// until the first claim after the recovery.
func (r *Replica) isVoid(env Envelope) bool {
	return env.Claim.IsZero() && env.From != r.self && env.Config < r.config.Recovered
}

// changesLog reports whether m is a writer's request to change the log. A replica that a recovery has frozen
// (State.Frozen) ignores such requests: the writer that has its promise dates from before the recovery, and may have
// committed entries that the stream has lost.
func changesLog(m Message) bool {
	switch m.(type) {
	case Begin, Append:
		return true
	}
	return false
}

// Report is what a replica has said about itself.
type Report struct {
	Config ConfigNumber // the configuration of the term that the replica has promised
	Status Status
}

// The three functions below decide when a change of members is finished. The old members may leave the stream once
// Served has returned true, and Copied has returned true after that. They keep their copies until Complete is true as
// well.

// Served reports whether a term has served in c: a majority has begun the term, and holds the whole log before it.
// From then on, no claim can succeed in an earlier configuration, and a majority of c.Members knows everything that
// was committed there. The reports may be old, since the result never becomes false again.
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

// Copied reports whether the new members have at least as many full copies as the old members that answer, or a full
// copy each. This needs a check of its own, because a replica with a gap counts towards a majority although it lacks
// the gap's entries.
//
// A log that is long enough may still hold entries other than the committed ones, if it has not followed a later
// term, or is void. So a new member counts only if it knows the entries to be committed. An old member counts if it
// may have a copy.
//
// The parameter committed must be at least the last entry that was committed when Served became true, and the reports
// must be newer than that moment. Entries that are committed later are on a majority of c.Members anyway, since a
// replica jumps only over committed entries.
//
// If an entry is damaged on every replica, the old members stay. It would be wrong to compare instead how many
// entries each replica lacks: an old member that lacks more entries at the moment may still have some that the others
// lack.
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

// Complete reports whether every node of c has answered, and holds all entries durably, up to the entry given by the
// parameter committed.
func (c Configuration) Complete(reports map[NodeID]Report, committed EntryID) bool {
	return !slices.ContainsFunc(c.Nodes(), func(n NodeID) bool {
		r, ok := reports[n]
		return !ok || !c.fullCopy(r, committed)
	})
}

func (c Configuration) fullCopy(r Report, committed EntryID) bool {
	return r.Config >= c.Recovered && r.Status.Commit >= committed && r.Status.Missing == 0
}
