package replication

import (
	"slices"
	"time"
)

// The type trimming holds the state of a replica that drops a committed prefix of its log. A request may go beyond
// what this replica knows to be committed; the replica then carries out the request step by step.
type trimming struct {
	wanted  EntryID    // entries below it are to be dropped; 0 at first
	early   EntryID    // a request that may be ahead only because the writer delays telling the commit; 0 if there is none
	asked   EntryID    // the furthest request; its sender knows the entries below it to be committed
	seq     uint64     // Seq of the last trim's write
	waiting []Envelope // Trims to answer when that write is durable
	retryAt Time       // earliest time to try again, after a failed read

	askAt    Time          // when to repeat askForBase
	askPause time.Duration // the pause before askAt; 0 while no base is needed
}

// trimTo handles a Trim. It answers at once if there is nothing to drop, else when the trim is
// durable.
func (r *Replica) trimTo(env Envelope, m Trim, out *Output) {
	// Forget the part of a request that lies beyond the current commit. Later it would drop entries that did not
	// exist when the request was made.
	r.trim.wanted = max(r.trim.wanted, min(m.First, r.heardCommit+1))
	if m.First > max(r.trim.asked, r.heardCommit+1) {
		r.trim.asked, r.measure.at, r.measure.pause = m.First, 0, 0
	}
	if r.unread { // the writer delays commits, so heardCommit may be behind
		r.trim.early = max(r.trim.early, min(m.First, r.tail.ID+1))
	}
	if r.trimTarget() <= r.state.First {
		r.answerTrim(env, out)
		return
	}
	if r.marks.ref != 0 { // the trim's write follows that read (testdata/space/trim_during_read)
		r.trim.answerLater(env)
		return
	}
	k, ok := r.markAt(r.trimTarget()-1, env, out)
	if ok {
		r.trimAt(k, out)
		r.answerTrim(env, out)
	}
}

// followsTrimsOf reports whether this replica may drop entries because the replica that has sent env has dropped them.
// It may not if its node has left the stream, or may have left in a configuration that the replica does not know yet.
// The trim may be an eviction, so a former member sets its entries aside, and deletes them only after it has read them
// back from the archive (testdata/members/former_keeps). The system stream has no archive, and must not wait for the
// catalog that it holds.
func (r *Replica) followsTrimsOf(env Envelope) bool {
	return r.stream == SystemStream || env.Config <= r.config.Number && r.config.Has(r.self)
}

// hidesTrimFrom reports whether env is a question of a former member that must get no answer. An answer names the
// configuration of this replica's last promise. If that is not the newest, the sender may still be a member in it, and
// would follow the trim that the answer shows (testdata/members/former_unaware).
func (r *Replica) hidesTrimFrom(env Envelope) bool {
	switch env.Msg.(type) {
	case Probe, Summarize, Fetch:
		isFormer := env.Claim.IsZero() && env.Config < r.config.Number && r.config.Has(r.self) && !r.config.Has(env.From)
		return isFormer && r.stream != SystemStream && r.state.First > 1 && r.state.Config.Number < r.config.Number
	}
	return false
}

// giveUpTrim handles a Trim whose new base entry cannot be read. The replica answers with how far it is trimmed, and
// forgets the request. Otherwise the request would block every trim to a lower entry, and might take effect long
// after it has failed (testdata/space/trim_behind_damage). If other replicas have carried out the trim, they or the
// writer will ask again.
func (r *Replica) giveUpTrim(now Time, env Envelope, out *Output) {
	r.trim.wanted, r.trim.early, r.trim.retryAt = 0, 0, now.Add(measureAfter)
	r.answerTrim(env, out)
	r.trimSynced(out)
}

// confirm accepts the request in the field early as far as the commit of the writer's latest Append allows, and forgets
// the rest.
func (t *trimming) confirm(commit EntryID) {
	t.wanted, t.early = max(t.wanted, min(t.early, commit+1)), 0
}

// maxTrims limits how many Trims wait for one write. The senders of further ones ask again.
const maxTrims = 16

// answerLater keeps a Trim for trimSynced to answer, unless the replica made the request itself. Reads at the default
// consistency level wait for these answers, until a majority has the trim. If the Trim were dropped, such a read would
// repeat it only after a pause.
func (t *trimming) answerLater(env Envelope) {
	if !env.Claim.IsZero() && len(t.waiting) < maxTrims {
		t.waiting = append(t.waiting, env)
	}
}

// answerTrim answers env now if the last trim is durable, else later.
func (r *Replica) answerTrim(env Envelope, out *Output) {
	switch {
	case env.Claim.IsZero(): // the replica's own request
	case r.synced >= r.trim.seq:
		if r.begun() && !r.state.Released { // the writer passes it on to the replicas that have missed it
			r.answer(Envelope{From: r.state.Claim.Node, Claim: r.state.Claim}, Trimmed{First: r.state.First}, out)
		}
		r.answer(env, Trimmed{First: r.state.First}, out)
	default:
		r.trim.answerLater(env)
	}
}

// remindOfTrim tells a writer of a trim that it has missed. Reads on the writer's node ask no replica while its lease
// is valid, so they could otherwise show the trimmed entries for ever (testdata/space/trim_reminder).
func (r *Replica) remindOfTrim(env Envelope, m Append, out *Output) {
	if max(m.First, 1) < r.state.First && r.synced >= r.trim.seq {
		r.answer(env, Trimmed{First: r.state.First}, out)
	}
}

// trimSynced answers the Trims that waited for the last trim's write.
func (r *Replica) trimSynced(out *Output) {
	if r.synced < r.trim.seq {
		return
	}
	for _, env := range r.trim.waiting {
		r.answerTrim(env, out)
	}
	r.trim.waiting = nil
}

// trimTarget is how far the log can be trimmed now. Only committed entries may go, and the
// chain of the entry before the new first one must be known here.
func (r *Replica) trimTarget() EntryID {
	goal := min(r.trim.wanted, r.commit+1)
	for _, g := range r.state.Gaps {
		if g.Lo < goal && goal <= g.Hi {
			goal = g.Lo
		}
	}
	return goal
}

// continueTrim trims what a writer's Appends have asked for.
func (r *Replica) continueTrim(now Time, out *Output) {
	if r.trimTarget() > r.state.First && r.marks.ref == 0 && now >= r.trim.retryAt {
		m := Trim{First: r.trim.wanted}
		r.trimTo(Envelope{From: r.self, To: r.self, Config: r.state.Config.Number, Msg: m}, m, out)
	}
}

// trimAt drops all entries up to and including k.
func (r *Replica) trimAt(k mark, out *Output) {
	must(k.ID <= r.commit, "I5", "stream %d: trim after %v, commit %d", r.stream, k, r.commit)
	intact := len(r.state.Gaps) == 0 || r.state.Gaps[0].Lo > k.ID
	r.adoptBase(k)
	r.write(Write{State: r.stateCopy(), Below: r.state.First, Intact: intact}, Envelope{}, out)
}

// firstBasePause is the pause before askForBase first repeats its question. It is short, because the first question
// usually finds the other members still busy with the same trim.
const firstBasePause = 5 * time.Millisecond

// baseDue is when askForBase has to repeat its question. After the first few questions, askForBase needs no timer,
// since the writer and the readers that wait for the trim repeat their requests.
func (t *trimming) baseDue() Time {
	if t.askPause == 0 || t.askPause == backfillPause {
		return Never
	}
	return t.askAt
}

// askForBase asks the other members for the bases of their logs when a trim ends inside a gap. The trim needs the
// chain at its new base, which this replica lacks. Back-fill may take hours to get there, or may wait for disk space,
// and meanwhile default reads wait until a majority has the trim (testdata/gap/trim_into_gap).
func (r *Replica) askForBase(now Time, out *Output) {
	switch t := &r.trim; {
	case !r.splitsGap(min(t.wanted, r.commit+1)):
		t.askAt, t.askPause = 0, 0
	case now >= t.askAt:
		t.askPause = min(max(2*t.askPause, firstBasePause), backfillPause)
		t.askAt = now.Add(t.askPause)
		r.askOthers(Summarize{}, out)
	}
}

// trimToBase trims up to another member's base, if that base lies inside a gap and a trim that far was requested.
func (r *Replica) trimToBase(base mark, out *Output) {
	if first := base.ID + 1; first <= min(r.trim.wanted, r.commit+1) && r.splitsGap(first) && r.marks.ref == 0 {
		r.trimAt(base, out)
	}
}

// splitsGap reports whether a trim to the given first entry would remove only a part of a gap.
func (r *Replica) splitsGap(first EntryID) bool {
	return slices.ContainsFunc(r.state.Gaps, func(g Gap) bool { return g.Lo < first && first <= g.Hi })
}

// setFirst makes the entry after k the lowest that is kept.
func (r *Replica) setFirst(k mark) {
	r.state.First, r.state.Base, r.state.BaseAt = k.ID+1, k.Position, k.at
	r.state.History = r.state.History.Trimmed(k.ID) // the history covers the base as well
	r.state.Alone = r.state.Alone.Trimmed(k.ID)
}

// trimTo makes the writer's next Appends ask for a trim, as far as the entries are committed.
func (w *Writer) trimTo(first EntryID) { w.first = max(w.first, min(first, w.commit+1)) }
