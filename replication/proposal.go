package replication

import "time"

// A proposal is one group of entries that the writer's owner wants to append. This file has all the steps of a
// proposal, except for the messages to and from the replicas (peer.go):
//
//  1. propose puts the group at the end of the window, or refuses it at once
//  2. sendEntries sends it to each replica
//  3. advance counts what they acknowledge, and raises the commit
//  4. the queue answers each proposal once (I9): Applied when it is committed, Unknown at its deadline, and
//     NotApplied or Unknown if the writer ends first
//  5. forget drops the entries when every replica has them

// quorumTimeout is how long the entries in flight may make no progress before the writer refuses new groups.
const quorumTimeout = 3 * time.Second

type proposal struct {
	ref         uint64
	first, last EntryID
	at          int64 // AppendedAt of its entries
	term        Term
	began       Time
	deadline    Time
	answered    bool // Unknown was answered at its deadline
}

// propose appends a group to the log, or answers at once why it is not appended.
func (w *Writer) propose(now Time, in Propose, out *Output) {
	if why := w.refuses(now, in); why != CauseNone {
		if why == CauseNoSpace {
			w.askFull(now)
		}
		out.Replies = append(out.Replies, Reply{Ref: in.Ref, Outcome: NotApplied, Why: why})
		return
	}
	w.ownerAsked(now)
	w.lastAt = max(w.lastAt, in.Wall)
	w.piggyback = now < w.committedAt.Add(w.commitDelay)
	t := w.NextTerm()
	if len(w.queue.waiting) == 0 {
		w.committedAt = now
	}
	first := w.Next()
	w.window.reserve(len(in.Payloads))
	for i, data := range in.Payloads {
		w.window.push(Entry{Term: t, AppendedAt: w.lastAt, GroupEnd: i == len(in.Payloads)-1, Data: data})
	}
	w.queue.push(proposal{ref: in.Ref, first: first, last: w.window.tail(), at: w.lastAt, term: t, began: now, deadline: in.Deadline})
	w.dirty = true
}

// Stuck reports whether the entries in flight have made no progress for quorumTimeout. The writer then refuses new
// groups, unless the entries are only waiting for slow disks.
func (w *Writer) Stuck(now Time) bool {
	return len(w.queue.waiting) > 0 && now > w.Advanced().Add(w.pace.Stretch(quorumTimeout))
}

// refuses returns why the group can't be taken now, or CauseNone.
func (w *Writer) refuses(now Time, in Propose) Cause {
	size := 0
	for _, d := range in.Payloads {
		size += len(d)
	}
	stuck := w.Stuck(now) && now > w.storingAt.Add(quorumTimeout)
	switch {
	case w.phase == Fenced:
		return CauseFenced
	case w.phase == Claiming:
		return CauseNoQuorum
	case w.phase != Serving || len(in.Payloads) == 0:
		return CauseClosed
	case in.First != 0 && in.First != w.Next():
		return CauseMoved
	case in.Term != 0 && in.Term != w.NextTerm():
		return CauseRisen
	case w.window.bytes(w.commit)+size > w.cfg.Limits.Window && len(w.queue.waiting) > 0:
		return CauseFull
	case w.noSpace() && !in.UseReserve, stuck && w.full() > 0:
		return CauseNoSpace
	case in.TooLarge && w.needsOwnDisk():
		return CauseNoSpace
	case stuck, !w.cfg.Quiet && now > w.validUntil:
		return CauseNoQuorum
	}
	return CauseNone
}

// advance counts the acknowledgements again: it extends the lease, completes a claim,
// and raises the commit.
func (w *Writer) advance(now Time, out *Output) {
	if !w.majority(func(p *peer) bool { return p.following }) {
		return
	}
	leaseFrom := Reached(w.cfg.Config, func(n NodeID) (Time, bool) { p := w.peer(n); return p.leaseFrom, p.following })
	before := w.validUntil
	w.validUntil = max(w.validUntil, leaseFrom.Add(w.cfg.Lease*3/4))
	if 0 < before && before < now && now < w.validUntil {
		w.period++
	}
	if leaseFrom >= w.askedAt {
		w.renewed(now)
	}
	if w.validUntil > before && len(w.queue.waiting) > 0 && now < w.committedAt.Add(storeTimeout) {
		w.storingAt = now
		w.worked(now)
	}
	c := Reached(w.cfg.Config, func(n NodeID) (EntryID, bool) { p := w.peer(n); return p.flush, p.following })
	if c+1 < w.start {
		return // a majority does not yet hold all of the log that this term continues (I5)
	}
	if w.round.step == stepBeginning && now < w.validUntil {
		w.completeRound(now)
	}
	if c > w.commit {
		w.commitDelay = commitDelay(now.Sub(w.committedAt))
		w.commit, w.committedAt = c, now
		w.queue.commit(c, out)
	}
	w.forget(w.cfg.Limits.Keep)
}

// forget drops committed entries that every replica has. For replicas that are behind it keeps the newest entries, up
// to as many bytes as the parameter keep says.
func (w *Writer) forget(keep int) {
	to := w.commit
	for i := range w.peers {
		to = min(to, w.peers[i].flush)
	}
	to = max(to, w.window.base.ID)
	for to < w.commit && w.window.between(to, w.commit) > keep {
		to = w.window.groupEnd(to + 1) // a lagging replica skips ahead to the base, which must therefore end a group (I7)
	}
	w.window.forget(to)
}

// queue holds the proposals that wait for a majority, in log order.
type queue struct {
	waiting []proposal
	due     Time // the earliest deadline among them
}

func (q *queue) push(p proposal) {
	q.waiting = append(q.waiting, p)
	q.due = min(q.due, p.deadline)
}

// commit answers the proposals that end at or below the given entry with the outcome Applied.
func (q *queue) commit(commit EntryID, out *Output) {
	n := 0
	for n < len(q.waiting) && q.waiting[n].last <= commit {
		p := &q.waiting[n]
		n++
		if !p.answered {
			out.Replies = append(out.Replies, Reply{Ref: p.ref, Outcome: Applied, First: p.first, Last: p.last, Term: p.term, At: p.at})
		}
	}
	q.waiting = dropFirst(q.waiting, n)
	if len(q.waiting) == 0 {
		q.due = Never
	}
}

// expire answers the proposals whose deadline has passed with the outcome Unknown. Their entries stay in the log and
// may still be committed. Each timeout starts again at movedAt, which is when entries last moved on a slow link.
func (q *queue) expire(now, movedAt Time, out *Output) {
	q.due = Never
	for i := range q.waiting {
		p := &q.waiting[i]
		if p.deadline != Never && movedAt > p.began {
			p.began, p.deadline = movedAt, p.deadline+(movedAt-p.began)
		}
		switch {
		case p.answered:
		case now >= p.deadline:
			p.answered = true
			out.Replies = append(out.Replies, Reply{Ref: p.ref, Outcome: Unknown, Why: CauseTimeout})
		default:
			q.due = min(q.due, p.deadline)
		}
	}
}

// failAll answers all proposals because the writer ends. Those with an entry up to
// maxSent were sent, so they may have been applied: their outcome is unknown.
func (q *queue) failAll(maxSent EntryID, why Cause, out *Output) {
	for i := range q.waiting {
		p := &q.waiting[i]
		o := NotApplied
		if p.first <= maxSent {
			o = Unknown
		}
		if !p.answered {
			out.Replies = append(out.Replies, Reply{Ref: p.ref, Outcome: o, Why: why})
		}
	}
	*q = queue{due: Never}
}
