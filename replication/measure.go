package replication

import (
	"slices"
	"time"
)

const (
	// measureAfter is how long an entry may stay uncommitted here, while the writer is silent,
	// before the replica asks the others.
	measureAfter = 250 * time.Millisecond
	// measureUnreadAfter replaces measureAfter while the replica has no readers. If load has delayed the writers of
	// hundreds of streams, the questions of all their replicas would add to that load.
	measureUnreadAfter = 2 * time.Second
	// measureMax limits the pause between two such rounds of questions.
	measureMax = 5 * time.Second
	// pollAfter is how long the writer may be silent before a replica asks the others whether they have more entries.
	// It applies to a replica that has no reason to think that it is behind.
	pollAfter = 5 * time.Second
	// pollSoon takes the place of pollAfter for a replica that is left behind.
	pollSoon = 25 * time.Millisecond
	// pollMax limits the pause between two polls. pollMaxUnanswered replaces it while some members do not answer or
	// are behind.
	pollMax           = 10 * time.Minute
	pollMaxUnanswered = 30 * time.Second
)

// The type measure finds the commit without a writer, so that acknowledged entries can be read after their writer has
// died. The replica probes the other members, which changes nothing on them.
//
// An entry is committed if a majority holds it durably in logs of one term, and each of these logs has reached the
// start of that term (durableTerm). Each replica then took the entry from that term's writer before it promised a
// greater term, so every later claim finds the entry.
//
// If an answer shows a higher commit, the replica asks that member for a Summary. If an answer shows a lower commit,
// the replica sends its own Summary.
type measure struct {
	at      Time
	pause   time.Duration
	answers []measured
	unsure  bool // this replica or another one may be behind, even if all members have answered

	linked    bool // a link of the node has changed since the replica was made
	unclaimed bool // a member has answered the latest probe with a higher commit, and no claim holds the stream there
}

// LinkChanged tells a Replica that a network link of its node has come up or gone down. A writer may have been at the
// other end, so a replica that hears from no writer asks the other members at once (testdata/commit/link_returns).
type LinkChanged struct{}

func (LinkChanged) input() {}

func (m *measure) endPause() { m.at, m.unsure, m.linked = 0, true, true }

type measured struct {
	node  NodeID
	last  Term
	flush EntryID
}

// measureDue returns when the replica next probes the other members.
func (r *Replica) measureDue() Time {
	switch {
	case r.restarted && r.measure.linked && len(r.config.Nodes()) > 1:
		// The replica may have missed entries while it was down. It waits for LinkChanged, because its node paces those.
		return max(r.measure.at, r.heardAt.Add(measureAfter))
	case r.flush > r.commit && r.unread:
		return max(r.measure.at, r.heardAt.Add(measureUnreadAfter))
	case r.flush > r.commit:
		return max(r.measure.at, r.heardAt.Add(measureAfter))
	case len(r.config.Nodes()) > 1:
		return max(r.measure.at, r.heardAt.Add(r.staggered(r.writerTimeout())))
	}
	return Never
}

func (r *Replica) continueMeasure(now Time, out *Output) {
	if now < r.measureDue() {
		return
	}
	m := &r.measure
	shortest, longest := measureAfter, measureMax
	if r.flush <= r.commit {
		shortest, longest = r.writerTimeout(), pollMax
		if m.unsure || len(m.answers) < len(r.config.Nodes()) {
			longest = pollMaxUnanswered
		}
	}
	m.pause = min(2*max(m.pause, shortest), longest)
	m.at, m.unsure, m.unclaimed = now.Add(r.staggered(m.pause)), false, false
	m.answers = append(m.answers[:0], measured{r.self, r.durableTerm(), r.flush})
	r.askOthers(Probe{}, out)
	r.raiseCommit(now, min(r.measuredCommit(), r.tail.ID)) // enough if there is only one member
}

// askOthers sends a request to the other members.
func (r *Replica) askOthers(m Message, out *Output) {
	for _, to := range r.config.Nodes() {
		if to != r.self {
			r.answer(Envelope{From: to}, m, out)
		}
	}
}

// staggered returns d plus up to a quarter of d, so that streams which restart together do not ask at the same time.
func (r *Replica) staggered(d time.Duration) time.Duration {
	return d + time.Duration(mix(uint64(r.stream), uint64(r.self))%uint64(d/4))
}

// measured handles one member's answer.
func (r *Replica) measured(now Time, env Envelope, m Status, out *Output) {
	a := &r.measure.answers
	if len(*a) == 0 || !r.config.Has(env.From) || slices.ContainsFunc(*a, func(x measured) bool { return x.node == env.From }) {
		return
	}
	if env.Config == r.state.Config.Number { // different configurations count different majorities
		*a = append(*a, measured{env.From, m.Last, m.Flush})
		r.raiseCommit(now, min(r.measuredCommit(), r.tail.ID))
		if r.followsTrimsOf(env) {
			r.trim.wanted = max(r.trim.wanted, m.First)
		}
		r.offerSummary(now, env, m, out)
	}
	// A restarted replica asks early, when it may still have to wait for a writer. It must ask again as soon as that wait
	// is over, and not only after the pause (testdata/commit/restart_behind_lease).
	if m.Commit > r.commit && r.restarted && now < r.heardAt.Add(pollAfter) {
		r.measure.at = min(r.measure.at, r.heardAt.Add(r.staggered(pollAfter)))
	}
	if m.Commit > r.commit && m.Remaining == 0 {
		r.measure.unclaimed = true
	}
	// A writer that holds a lease brings this replica up to date itself. If the replica adopted a Summary first, that
	// writer would have to rise to a new term.
	if m.Commit > r.commit && (m.Remaining == 0 || !r.leftBehind() || now >= r.heardAt.Add(pollAfter)) {
		r.answer(Envelope{From: env.From}, Summarize{}, out)
	}
}

// offerSummary sends a Summary to a member that is behind, unless a writer may still bring that member up to date.
// The member may have missed a whole claim, and would then not ask for as long as pollMax. This replica did take part
// in the claim, so it polls more often, and notices the difference first (testdata/commit/missed_claim).
func (r *Replica) offerSummary(now Time, env Envelope, m Status, out *Output) {
	if m.Commit >= r.commit || m.Tail > m.Commit { // with entries above its commit, a member soon asks by itself
		return
	}
	r.measure.unsure = true
	if m.Remaining == 0 && now >= r.heardAt.Add(pollAfter) {
		env.Msg = Summarize{} // as if it had asked
		r.summarize(env, out)
	}
}

// measuredCommit is the highest entry that a majority holds in logs of this replica's own term; 0 if there is no such
// majority. Only entries that were here before the question count. Late answers may report newer entries, and the
// writer has to be the first to learn of their commit (AheadFor, testdata/commit/late_answers).
func (r *Replica) measuredCommit() EntryID {
	if r.measure.answers[0].last == 0 {
		return 0
	}
	return Reached(r.state.Config, func(n NodeID) (EntryID, bool) {
		i := slices.IndexFunc(r.measure.answers, func(x measured) bool { return x.node == n && x.last == r.measure.answers[0].last })
		if i < 0 {
			return 0, false
		}
		return min(r.measure.answers[i].flush, r.measure.answers[0].flush), true
	})
}

// durableTerm returns the term whose writer has durably made this whole log a prefix of its own, or 0 if there is
// none. A log that has not yet reached the start of its last term counts for no term, because the next claim may
// choose another log and drop these entries (testdata/commit/half_recovered).
func (r *Replica) durableTerm() Term {
	n := len(r.state.History)
	if n == 0 || !r.beginDurable() || r.state.History[n-1].Start > r.flush+1 {
		return 0
	}
	return r.state.History[n-1].Term
}
