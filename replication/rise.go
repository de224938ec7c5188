package replication

import (
	"slices"
	"time"
)

// To rise means that a serving writer takes a greater term and keeps its log, including the terms of its entries. A
// writer rises because the members change, or because a minority has promised a greater term to a claim that did not
// succeed. The running lease is the writer's own, so the writer need not wait for it. But it cannot renew the lease
// until the new term has begun.

// riseDelay is how long a serving writer waits before it rises, if a minority of the replicas has promised a greater
// term to another claim.
const riseDelay = claimHoldOff + 100*time.Millisecond

// skippedTerms is how many terms a writer skips when it rises above another claim. That claim may have tried greater
// terms than the writer has seen, and the writer would then have to rise a second time
// (testdata/claim/rise_above_retry).
const skippedTerms = 4

// riseLater waits before rising, so that the other claim can succeed or die.
//
// The first rise waits at most an eighth of the lease. It usually follows a split vote, which leaves the writer with
// a bare majority. If one more member fails, the rise has to finish within the rest of the lease
// (testdata/lease/rise_in_time). Later rises wait longer. Otherwise the writer could keep outbidding a slow claim that
// uses force, and that claim would never succeed (testdata/lease/second_rise).
func (w *Writer) riseLater(now Time) {
	w.round.attempt++
	delay := riseDelay
	if !w.hasRisen {
		delay = min(delay, max(w.cfg.Lease/16, time.Millisecond))
	}
	w.round.step, w.round.at = stepBackOff, now.Add(delay+w.jitter(delay))
}

// rise begins the round in which the writer takes a greater term. A Quiet writer, whose lease only its owner's appends
// and renewals extend, may have to wait for the owner's next request. A new term brings a new lease, and only the owner
// may ask for a lease: otherwise each failed claim of a standby would keep a hung leader in place
// (testdata/lease/quiet_rise). Besides, just after a renewal the lease has the most time left for the rise.
//
// A writer that has given its lease back never rises: it would outbid its successor (testdata/lease/rise_after_release).
func (w *Writer) rise(now Time, out *Output) {
	if w.gaveBack {
		w.round.at = Never
		return
	}
	moves := w.newer.Number > w.cfg.Config.Number
	if !w.cfg.Quiet || w.phase == Releasing || moves || !w.opened() || w.round.awaitsOwner {
		if w.round.attempt > 0 {
			w.round.seen, w.hasRisen = max(w.round.seen, w.term)+skippedTerms, true
		}
		w.prepare(now, out)
		return
	}
	w.round.awaitsOwner, w.round.at = true, Never
	if len(w.queue.waiting) > 0 {
		w.ownerAsked(now)
	}
}

// showsSuccessor reports whether p has refused a rise in favour of another claim, and that claim has since begun a
// term on p. A majority has then promised that term, so this writer is fenced, even if it never reaches the other
// replicas (testdata/claim/successor_out_of_reach).
func (w *Writer) showsSuccessor(now Time, p *peer, s Status) bool {
	refusedForIt := p.refused == RefusedLease && p.refusedBy == s.Claim
	return w.phase == Serving && now >= w.validUntil && refusedForIt && s.Follows() && s.Last > w.wonTerm
}

// noteSuccessor makes Refusal and RivalTerm name the claim in s, since the last refusal may have named another claim.
func (w *Writer) noteSuccessor(p *peer, s Status) { p.status, w.refusal = &s, leaseRefusal(&s) }

// ownerAsked records a request of the owner that will renew the lease. A pending rise waits only briefly for that
// renewal, because the replicas that still follow may be too few to grant it.
func (w *Writer) ownerAsked(now Time) {
	if w.cfg.Quiet {
		w.askedAt = min(w.askedAt, now)
	}
	if w.round.awaitsOwner {
		w.round.at = min(w.round.at, now.Add(max(w.pace.Trips(2), min(riseDelay, w.cfg.Lease/8))))
	}
}

// renewed records that a majority has renewed the lease since the owner's request.
func (w *Writer) renewed(now Time) {
	w.askedAt = Never
	if w.round.awaitsOwner {
		w.round.at = now
	}
}

// mayOverrule reports whether the writer may take p from any other claim by force. It may if p is joining the stream,
// because p has not yet granted the writer a lease that would keep other claims away. For example:
//
//  1. The stream moves from A, B and C to A, D and E.
//  2. A standby finds D and E free, and gets their promises. It cannot win, since A, B and C refuse it.
//  3. The writer needs D or E to rise. If it gave way, or only waited, it would lose its lease (testdata/members/stale_rival).
//
// A claim with force can still fence the writer through the old members. A writer that has given its lease back
// overrules no claim, since it would only delay its successor (testdata/members/release_in_move).
func (w *Writer) mayOverrule(now Time, p *peer) bool {
	old := w.cfg.Config.Old
	return w.serving() && !w.mayHaveSuccessor(now) && old != nil && !slices.Contains(old, p.node)
}

// keepsOldMembers reports whether the writer can outlast claim c during a move, whatever the new members have promised.
// That is so while the writer's lease is valid, and no majority of the old members has refused the writer in favour of
// c. The valid lease shows that c has not won yet, and c cannot win without such a majority.
func (w *Writer) keepsOldMembers(now Time, c ClaimID) bool {
	old := w.cfg.Config.Old
	return now < w.validUntil && old != nil && !majority(old, func(n NodeID) bool { return w.peer(n).refusedBy == c })
}
