package replication

import "slices"

// The history is stored and sent with every claim, so it must not grow with the age of the stream. It is needed only to
// find where two logs diverge, and no member's log diverges below an entry that all members hold and know to be
// committed. So a replica whose history has become long asks the others how far they are, and at the next Begin forgets the
// old terms below that entry (testdata/history/forget). Each entry still has its own term.
//
// A new member, or one that returns after a long time, may have a log that ends before the shortened history begins.
// That replica keeps the entries that it knows to be committed, and fetches the rest (testdata/history/returning).
// Its other entries are in doubt: they may have been acknowledged, and this may be their last copy by now. So its
// node sets them aside, and uses them to fill gaps where the chain proves them right.
//
// After damage, the storage needs the history to distinguish a log's entries from older ones that a writer has
// replaced. The storage can do without the history if no entry was ever replaced, or if another member has the
// entries. Neither is true for the sole member of a stream that once had other members. But every claim chooses a
// sole member's own log, so no entry is replaced once its first term as sole member has begun. The replica stores the
// history of that moment as State.Alone, which does not grow. It may then forget terms like any other replica
// (testdata/history/sole).

// KeepTerms lets a Replica forget all but the last N terms of its history, once the history has more than 2N terms.
// Until a Replica gets this input, it forgets only the terms of trimmed entries.
type KeepTerms struct{ N int }

func (KeepTerms) input() {}

// NeverShared reports whether the stream has always had this one member. No writer has then replaced an entry.
func (c Configuration) NeverShared() bool { return c.Number == 1 && len(c.Members) == 1 }

// Unverifiable returns the lowest entry that Replaced can judge. It returns 0 if Replaced can judge the whole log.
func (s *State) Unverifiable() EntryID {
	if s.Alone != nil {
		return s.Alone.Forgotten(s.First)
	}
	return s.History.Forgotten(s.First)
}

// Replaced reports whether the state shows that e is an outdated entry, which a later writer has replaced by another
// entry with the same id. The id must be at least First.
func (s *State) Replaced(e *Entry) bool {
	if e.ID >= s.History.Forgotten(s.First) {
		return e.Term != s.History.TermAt(e.ID)
	}
	switch i := s.Alone.segmentAt(e.ID); i {
	case -1:
		return false
	case len(s.Alone) - 1:
		return e.Term < s.Alone[i].Term
	default:
		return e.Term != s.Alone[i].Term
	}
}

// needsAlone reports whether a replica in c has to store State.Alone before it forgets a term.
func (c Configuration) needsAlone() bool { return len(c.Nodes()) == 1 && !c.NeverShared() }

// forgetting is what a replica needs to shorten its history.
type forgetting struct {
	keep     KeepTerms  // an N of 0 keeps all terms
	complete []complete // the progress of the other members of the current configuration
}

// A value of type complete records that a member has had all entries up to the field commit.
type complete struct {
	node   NodeID
	commit EntryID
}

// long reports whether history h is so long that some of its terms should be forgotten.
func (f *forgetting) long(h History) bool { return f.keep.N > 0 && len(h) > 2*f.keep.N }

// heard records a member's answer.
func (f *forgetting) heard(from NodeID, m Status) {
	if m.Missing == 0 {
		f.complete = slices.DeleteFunc(f.complete, func(c complete) bool { return c.node == from })
		f.complete = append(f.complete, complete{from, m.Commit})
	}
}

// noteAlone stores h, the history of a Begin, as State.Alone if that Begin opens the replica's first term as a sole
// member. It does so only if the log has reached the last term of h. A rising writer may keep entries that the
// replica has not received, and the next claim would give their ids to other entries (testdata/history/sole_behind).
func (r *Replica) noteAlone(h History) {
	reached := h[len(h)-1].Start <= r.tail.ID+1
	if reached && r.state.Alone == nil && r.state.Config.needsAlone() {
		r.state.Alone = h
	}
}

// shortened returns h without the terms that no member needs. If the result is still long, the replica asks the other
// members again how far they are.
func (r *Replica) shortened(h History, out *Output) History {
	f := &r.forgetting
	if !f.long(h) || r.config.needsAlone() && r.state.Alone == nil {
		return h
	}
	h = h.Trimmed(min(r.completeOnAll(), h[len(h)-f.keep.N].Start))
	if f.long(h) {
		r.askOthers(Probe{}, out)
	}
	return h
}

// completeOnAll is the entry up to which every member is known to have had the whole committed log.
func (r *Replica) completeOnAll() EntryID {
	if len(r.state.Gaps) > 0 {
		return 0
	}
	least := r.commit
	for _, n := range r.config.Nodes() {
		if n == r.self {
			continue
		}
		i := slices.IndexFunc(r.forgetting.complete, func(c complete) bool { return c.node == n })
		if i < 0 {
			return 0
		}
		least = min(least, r.forgetting.complete[i].commit)
	}
	return least
}
