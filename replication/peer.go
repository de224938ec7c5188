package replication

import (
	"time"
)

const (
	// resendAfter is how long an answer may be missing before the writer asks again. It doubles
	// each time, up to resendMax.
	resendAfter = 100 * time.Millisecond
	resendMax   = time.Second
	// releaseTimeout is how long a release waits for what is in flight and for the replicas'
	// answers. After that the lease expires by itself.
	releaseTimeout = 2 * time.Second
	// heartbeatMin is the shortest time between heartbeats, unless a very short lease would lapse meanwhile.
	heartbeatMin = 20 * time.Millisecond
	// heartbeatTurns is the number of points in the heartbeat period at which a node sends heartbeats: see
	// WriterConfig.Turn.
	heartbeatTurns = 16
)

// peer is what a writer knows of one member during the current term. When the writer asks for a new term, prepare
// resets every field except node and unreadable. So no promise or acknowledgement of one term counts for another.
//
// Within a term a peer only moves down this list, and serve sends it what its stage needs:
//
//	promise == nil               Prepare
//	promise != nil, !following   Begin, once the term is opened
//	following                    entries, heartbeats and notices
type peer struct {
	node NodeID

	// status is the replica's answer to a claim's Probe, or nil. The next Probe clears it, unless that Probe is sent
	// before statusEnd. statusEnd is set only while the nodes are slow, because the answers of a majority then do not
	// all arrive between two consecutive Probes.
	status    *Status
	statusEnd Time
	// owing is what Probes have shown while the round waits for this replica's promise or Begin: see storing.go.
	owing owing
	// promise is the replica's promise of Writer.term, or nil. It describes the log as it was before Begin.
	promise *Promise
	// The field unreadable says that an earlier round chose this replica's log and could not read it. The replica's
	// promise then does not count towards a majority, until the claim has waited in vain for a majority without it.
	unreadable bool
	// The field refused says why the replica takes no part in this term, or 0. While it is set, serve sends the
	// replica nothing.
	refused Reason
	// refusedBy is the claim that the replica has promised instead, and refusedFor is the term of that promise. The
	// writer is fenced when a majority of the members names the same claim. While the members change, a majority of
	// the old members also fences it. As long as its lease is valid, only the old members can fence it: see
	// keepsOldMembers.
	refusedBy  ClaimID
	refusedFor Term
	// The field released says that the replica has answered Release. A releasing writer is closed when a majority has
	// answered.
	released bool

	// The field following says that the replica has acknowledged Begin, so its log is a prefix of the writer's.
	//
	// Invariant: following implies promise != nil. Only peers that follow count for the commit (I5) and the lease (I8).
	following bool
	// flush is the highest entry that the replica has reported as durable. The replica may have gaps below it.
	//
	// Invariant: flush never falls, and flush <= window.tail() (I3). It is 0 until the peer follows.
	flush EntryID
	// flushEnd is the window's offset at flush, or an earlier offset if the window has dropped that entry. No Append
	// with entries starts Limits.Peer bytes or more beyond flushEnd, which limits how much is sent to a replica that
	// hangs.
	flushEnd uint64
	// The field sent is an entry that was sent to the replica, or to which the replica was told to jump, together with
	// the window's offset there. It lets flushEnd advance even after the window has dropped the entry. It is replaced
	// only once flush has reached it.
	sent reach
	// The field next is the next entry to send. The entries between flush and next are unacknowledged, and while there
	// are any, retryAt applies. If next <= window.base.ID, the next Append makes the replica jump.
	//
	// Invariant: next <= window.tail()+1. It falls only when the replica reports a hole.
	next EntryID
	// commit is the last commit that was sent to the replica, or that Writer.ask has left for the next Append to
	// carry. While it is below Writer.commit, a notice is due at commitDue. The notice is due at once while commit <
	// awaited, because a read is waiting (see Awaited). It is due late if unread is set, which says that the replica
	// has no readers.
	commit  EntryID
	unread  bool
	awaited EntryID
	// The field rewound is when the field next was last moved back. The writer ignores the report of a hole if it
	// answers an Append from before then. The field rewinds counts how often the field next was moved back since flush
	// last advanced: see futileRewinds.
	rewound Time
	rewinds int
	// The field rewinding is set when the field next falls, and cleared when the replica reports that it has all
	// entries below the field next. Meanwhile the replica is sent only one Append with entries, and the field resent
	// says that this has happened.
	rewinding bool
	resent    bool
	// The field full says that the replica's disk is nearly full: see withheld. A refused proposal makes the writer
	// ask the replica again, but not before askFullAt.
	full      bool
	askFullAt Time

	// sentAt is when the newest Append that asks for an answer was sent. The field renewed is the value of sentAt for
	// which Writer.underway has last sent a renewal, so renewed <= sentAt.
	sentAt  Time
	renewed Time
	// movedAt is when entries last made progress towards the replica without a commit: see Writer.moved.
	movedAt Time
	// leaseFrom is when the newest message that the replica has answered was sent. The replica has granted a full lease
	// at that time or later, so the writer may count its own lease from here (I8).
	//
	// Invariant: leaseFrom never falls, and following implies leaseFrom >= Writer.startAt.
	leaseFrom Time
	// The field silent says that the writer is deaf (see isDeaf), and has not heard from this replica for the length
	// of a lease: see onlyAsks. heardAt is when an answer to a Probe last ended such a silence.
	heardAt Time
	silent  bool
	// retryAt is when to repeat an unanswered Prepare or Begin, or to ask about unacknowledged entries. tries counts
	// the retries that were scheduled since the last progress, and each of them doubles the pause.
	retryAt Time
	tries   int
	// heartbeatAt is when the next heartbeat is due: 0 for the next Tick, and Never if a Quiet writer needs none.
	heartbeatAt Time
	// releaseAt is when to send Release, or to send it again. It applies only while the peer is releasable.
	releaseAt Time
}

// The type reach is an entry id with its byte offset in the window. The window may have dropped that entry since.
type reach struct {
	id  EntryID
	end uint64
}

// peerDue is when serve has to do something for p, if no input comes before.
func (w *Writer) peerDue(p *peer) Time {
	switch {
	case !w.opened() || p.refused != 0:
		return Never
	case w.releasable(p):
		return p.releaseAt
	case !p.following:
		return p.retryAt
	}
	d := p.heartbeatAt
	if p.flush+1 < p.next {
		d = min(d, p.retryAt)
	}
	if p.commit < w.commit {
		d = min(d, w.commitDue(p))
	}
	return d
}

// serve sends p what it needs next.
func (w *Writer) serve(now Time, p *peer, out *Output) {
	p.silent = w.deaf && now > max(p.leaseFrom, p.heardAt).Add(w.cfg.Lease)
	switch {
	case !w.opened() || p.refused != 0:
		return
	case w.onlyAsks(p):
		w.ask(now, p, out)
		return
	case p.promise == nil:
		if now >= p.retryAt {
			p.scheduleRetry(now)
			w.sendPrepare(now, p, out)
		}
	case !p.following:
		if now >= p.retryAt {
			p.scheduleRetry(now)
			if w.round.step == stepBeginning { // while Begin is being synced, only a repeated Begin renews the lease
				p.retryAt = min(p.retryAt, now+w.beat())
			}
			w.send(p, w.beginFor(now, p), out)
		}
	default:
		w.sendEntries(now, p, out)
		w.heartbeat(now, p, out)
	}
	if w.releasable(p) && now >= p.releaseAt {
		p.releaseAt, w.gaveBack = now.Add(resendAfter), true
		w.send(p, w.releaseOf(w.term), out)
	}
}

// isDeaf reports whether a majority has not answered for the length of a lease. A writer that can send but not
// receive must not keep renewing its lease, or no other claim would ever get the stream.
func (w *Writer) isDeaf(now Time) bool {
	return w.opened() && now > max(w.validUntil.Add(w.cfg.Lease/4), w.startAt.Add(w.cfg.Lease))
}

// onlyAsks reports whether a deaf writer sends p nothing but Probes. A Quiet writer may have heard nothing only
// because it has sent nothing, so it waits until a retry is unanswered too. A releasing writer goes on as usual,
// since it is giving the lease back.
func (w *Writer) onlyAsks(p *peer) bool {
	return p.silent && w.phase != Releasing && (!w.cfg.Quiet || p.tries > 1)
}

// ask sends p a Probe whenever a heartbeat or a retry would be due.
func (w *Writer) ask(now Time, p *peer, out *Output) {
	p.commit = w.commit // leave the commit to the next Append
	if now < w.peerDue(p) {
		return
	}
	if unanswered := !p.following || p.flush+1 < p.next; unanswered && now >= p.retryAt {
		p.scheduleRetry(now)
	}
	p.heartbeatAt = w.heartbeatAfter(now)
	w.send(p, Probe{}, out)
}

// heard lets the silent peer p take part again, because p has answered a Probe.
func (w *Writer) heard(now Time, p *peer) {
	if p.silent {
		p.silent, p.heardAt, p.heartbeatAt, w.dirty = false, now, 0, true
		p.retryAt, p.tries = 0, 0
	}
}

// The method hopes reports whether a claim or a rise still expects p's promise to arrive.
func (w *Writer) hopes(now Time, p *peer) bool {
	return now < w.giveUpAt(max(w.round.asked, p.owing.heardAt))
}

// beginFor makes the Begin for p. It tells p where its log diverges from the writer's: the
// replica may not be able to read that entry any more.
func (w *Writer) beginFor(now Time, p *peer) Begin {
	m := Begin{Term: w.term, History: w.history, Base: w.base.Position, BaseAt: w.base.at, Commit: w.commit, SentAt: now, Reigns: w.reigns}
	common := Common(p.promise.History, p.promise.Tail.ID, w.history, w.start-1)
	m.Mark, m.MarkAt = w.window.position(max(common, w.window.base.ID))
	return m
}

// releasable reports whether the writer may now give p's lease back.
func (w *Writer) releasable(p *peer) bool {
	return w.phase == Releasing && len(w.queue.waiting) == 0 && !p.released
}

// await records entry id, which ends at the given offset, as the next point that p is expected to make durable. An
// earlier point that is not durable yet stays in place.
func (p *peer) await(id EntryID, end uint64) {
	if p.sent.id <= p.flush {
		p.sent = reach{id, end}
	}
}

// scheduleRetry sets the time of the next try. The pause doubles with each try.
func (p *peer) scheduleRetry(now Time) {
	p.retryAt = now.Add(min(resendAfter<<min(p.tries, 6), resendMax))
	p.tries++
}

// sendEntries sends p the entries that it lacks, up to a limit on unacknowledged bytes. So a
// replica that hangs delays no other replica and uses no more memory.
func (w *Writer) sendEntries(now Time, p *peer, out *Output) {
	for p.next <= w.window.tail() && w.window.offset(p.next-1) < p.flushEnd+uint64(w.cfg.Limits.Peer) {
		if p.rewinding && p.resent || w.withheld(p) {
			return
		}
		idle := p.flush+1 == p.next
		m := w.appendTo(now, p)
		m.Entries = w.batch(p.next)
		p.next += EntryID(len(m.Entries))
		w.maxSent = max(w.maxSent, p.next-1)
		p.await(p.next-1, w.window.offset(p.next-1))
		w.sendAppend(now, p, m, out)
		if idle {
			p.tries = 0
			p.scheduleRetry(now)
		}
		p.resent = true
	}
}

// batch returns the entries to send, beginning with the entry id next. Replicas that need the same entries get the
// same slice.
func (w *Writer) batch(next EntryID) []Entry {
	if len(w.shared) == 0 || w.shared[0].ID != next {
		w.shared = w.window.batch(next, w.cfg.Limits.Batch)
	}
	return w.shared
}

// heartbeat sends p an Append without entries if one is due: to renew the lease, to ask about
// something unanswered, or to tell an idle replica the commit.
func (w *Writer) heartbeat(now Time, p *peer, out *Output) {
	switch unanswered := p.flush+1 < p.next && now >= p.retryAt; {
	case unanswered:
		p.scheduleRetry(now)
		w.sendAppend(now, p, w.appendTo(now, p), out)
	case now >= p.heartbeatAt:
		w.sendAppend(now, p, w.appendTo(now, p), out)
	case p.commit < w.commit && (now >= w.commitDue(p) || w.releasable(p)):
		w.sendNotice(now, p, out)
	}
}

// appendTo makes an Append for p, without entries yet. It continues p's log, or makes p jump.
func (w *Writer) appendTo(now Time, p *peer) Append {
	m := Append{Term: w.term, Commit: w.commit, First: w.first, SentAt: now}
	if p.next <= w.window.base.ID {
		p.next, m.Jump = w.window.base.ID+1, true
		p.await(w.window.base.ID, w.window.baseEnd)
	}
	m.Prev, m.PrevAt = w.window.position(p.next - 1)
	return m
}

func (w *Writer) sendAppend(now Time, p *peer, m Append, out *Output) {
	p.commit, p.sentAt = m.Commit, now
	p.heartbeatAt = Never
	if !w.cfg.Quiet || w.phase == Claiming { // even a Quiet claim keeps its lease until it serves
		p.heartbeatAt = w.heartbeatAfter(now)
	}
	if len(m.Entries) > 0 {
		w.postponeHeartbeat(p)
	}
	w.send(p, boxed(m, out), out)
}

// boxed returns m as a Message. The conversion allocates, so boxed reuses the previous Message if that has the same
// entries: see Writer.shared.
func boxed(m Append, out *Output) Message {
	if n := len(out.Sends); n > 0 && len(m.Entries) > 0 {
		last, _ := out.Sends[n-1].Msg.(Append)
		if len(last.Entries) > 0 && &last.Entries[0] == &m.Entries[0] && last.Jump == m.Jump {
			return out.Sends[n-1].Msg
		}
	}
	return m
}

// beat is the longest time between two renewals of the lease.
func (w *Writer) beat() Time { return Time(max(w.cfg.Lease/4, min(heartbeatMin, w.cfg.Lease/4*3))) }

// RenewAgain is how often an owner repeats Renew for as long as it waits for the lease, since messages may be lost.
func RenewAgain(lease time.Duration) time.Duration {
	return min(max(lease/16, heartbeatMin), resendMax)
}

// heartbeatAfter is the time of the next heartbeat: see WriterConfig.Turn.
func (w *Writer) heartbeatAfter(now Time) Time {
	beat := w.beat()
	offset := beat / heartbeatTurns * Time(w.cfg.Turn%heartbeatTurns)
	return now + beat - (now+offset)%beat
}

// postponeHeartbeat lets a busy writer do without heartbeats: the next heartbeat is due one beat after the last
// message that p has answered. Merely sending entries postpones nothing, because the answer to entries waits for p's
// disk, whereas a heartbeat is answered at once.
func (w *Writer) postponeHeartbeat(p *peer) {
	if p.heartbeatAt != 0 { // 0 asks for a heartbeat now, as after Renew
		p.heartbeatAt = max(p.heartbeatAt, p.leaseFrom+w.beat())
	}
}

// appended handles a replica's report of how much of the log it holds.
func (w *Writer) appended(now Time, p *peer, m Appended, out *Output) {
	if m.Term != w.term || p.promise == nil || !w.opened() {
		return
	}
	if m.Flush > m.Tail || m.Tail > w.window.tail() {
		violated("I3", "stream %d: %v says %v of a log that ends at %d", w.cfg.Stream, p.node, m, w.window.tail())
	}
	p.leaseFrom = max(p.leaseFrom, m.SentAt, w.startAt) // an unrequested Appended has no SentAt, but follows Begin
	switch {
	case !p.following:
		p.following, p.flush, p.next = true, m.Flush, m.Flush+1
		p.flushEnd, p.owing = w.window.offset(m.Flush), owing{}
		p.tries, p.retryAt, p.heartbeatAt = 0, Never, 0
		w.dirty = true
	case m.Flush > p.flush:
		p.flush = m.Flush
		switch {
		case m.Flush >= w.window.base.ID:
			p.flushEnd = w.window.offset(m.Flush)
		case m.Flush >= p.sent.id:
			p.flushEnd = p.sent.end
		}
		p.tries, p.rewinds = 0, 0
		p.scheduleRetry(now)
		w.postponeHeartbeat(p)
		if w.phase == Claiming {
			// Count this as progress, since the commit cannot rise until the whole tail is restored.
			w.moved(now, p)
		}
	}
	p.full = m.Full
	p.unread = m.Unread
	w.updateNext(now, p, m)
	if p.next <= w.window.tail() {
		w.dirty = true
	}
	w.advance(now, out)
}

// updateNext corrects which entry to send next, from what p says it has received.
func (w *Writer) updateNext(now Time, p *peer, m Appended) {
	switch {
	case !m.Hole:
		p.next = max(p.next, m.Tail+1)
		if m.Tail+1 >= p.next {
			p.rewinding = false
		}
	case m.Tail+1 < p.next && (m.SentAt > p.rewound || m.SentAt == p.rewound && !p.rewinding):
		// An Append was lost, and p refuses everything that was sent after it. Only the first of these refusals makes
		// the writer resend, since the others answer Appends from before the resend. Entries that p has received but
		// not made durable still count towards its limit.
		p.next, p.rewound, p.rewinding, p.resent = m.Tail+1, now, true, false
		p.rewinds++
		if p.next <= w.window.base.ID {
			p.heartbeatAt = 0 // send the jump even when p's limit is reached
		}
	}
}
