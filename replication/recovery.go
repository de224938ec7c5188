package replication

import "slices"

// tailRead is the state of a claim that reads the end of the chosen log.
type tailRead struct {
	rest     []Entry // the entries read so far; the next round keeps them if it chooses the same log
	source   int     // the index of the peer that is being asked
	denials  int     // how many peers in a row could not give the entries
	askAt    Time    // when to ask the next peer
	repeats  int     // how often a peer has not answered in time; each miss doubles the wait
	timeouts int     // how many rounds have ended without an answer; each doubles the next timeout
	slow     bool    // the transport reported the tail as Underway in the last round that asked for promises
	heldAt   Time    // when the replicas last heard of this claim
}

// choose picks the log to continue: the log with the highest last term, and among those the longest. That log
// contains every committed entry (I5). The reason is that a majority held the entry durably in logs of one term
// before it promised the new term, and any two majorities share a replica.
func (w *Writer) choose(now Time, out *Output) {
	var best *Promise
	commit := w.commit
	for i := range w.peers {
		m := w.peers[i].promise
		if m == nil || w.peers[i].unreadable {
			continue
		}
		commit = max(commit, m.Commit)
		if best == nil || isBetter(m, best) {
			best = m
			w.round.tail.source = i
		}
	}
	must(best.Tail.ID >= commit, "I5", "stream %d: the best of a majority ends at %v, committed is %d", w.cfg.Stream, best.Tail, commit)
	if len(w.round.tail.rest) == 0 || best.Tail != w.round.chosen.Tail || commit != w.commit {
		w.round.tail.rest = nil
		w.window = window{base: best.Tail, baseAt: best.TailAt}
	}
	w.round.chosen = *best
	w.commit = commit
	w.lastAt = best.TailAt
	if best.Tail.ID == commit {
		w.history = best.History
		w.begin(now)
		return
	}
	w.round.step, w.round.tail.heldAt = stepRecovering, now
	w.awaitPiece(now)
	w.fetchNearby(now, out)
}

// awaitPiece restarts the round's timeout for the next piece of the tail.
func (w *Writer) awaitPiece(now Time) {
	w.round.giveUp = now.Add(w.pace.Stretch(recoverTimeout) << min(w.round.tail.timeouts, 2))
}

// tailMoved records that a part of the tail has arrived, or is on its way, and restarts the timeout. The tail has a
// limited size, so the round cannot be extended for ever.
func (w *Writer) tailMoved(now Time) {
	w.movedAt = now
	w.awaitPiece(now)
}

// awaitRest keeps the round alive while it waits for a piece of the tail, and asks another replica when that is overdue.
func (w *Writer) awaitRest(now Time, out *Output) {
	t := &w.round.tail
	silent := t.denials < len(w.peers)
	if now >= w.round.giveUp {
		if silent { // the disk may be slow
			t.timeouts++
		}
		w.markUnread()
		w.backOff(now)
		return
	}
	w.round.at = now.Add(claimRetry)
	if silent {
		w.holdOthersOff(now, out)
	}
	if now < t.askAt {
		return
	}
	if silent {
		t.repeats++
	}
	t.source++
	t.denials = 0
	w.fetchRest(now, out)
}

// holdOthersOff repeats Prepare to the replicas that have promised. Each replica then keeps other claims away for
// another claimHoldOff. Without that, waiting claims would take the promises away from each other while each reads a
// long tail, and none would succeed (TestLongTail).
func (w *Writer) holdOthersOff(now Time, out *Output) {
	if now < w.round.tail.heldAt.Add(claimHoldOff/4) {
		return
	}
	w.round.tail.heldAt = now
	for i := range w.peers {
		if p := &w.peers[i]; p.promise != nil {
			w.sendPrepare(now, p, out)
		}
	}
}

// isBetter reports whether a's log is a better choice than b's.
func isBetter(a, b *Promise) bool {
	at, bt := a.History.LastTerm(a.Tail.ID), b.History.LastTerm(b.Tail.ID)
	if at != bt {
		return at > bt
	}
	return a.Tail.ID > b.Tail.ID
}

// fetchNearby is like fetchRest, but for a new piece of the tail. It prefers the replica on this node, which needs no
// link.
func (w *Writer) fetchNearby(now Time, out *Output) {
	own := slices.IndexFunc(w.peers, func(p peer) bool { return p.node == w.cfg.Self })
	if own >= 0 && w.holdsRest(&w.peers[own]) {
		w.round.tail.source = own
	}
	w.round.tail.denials = 0
	w.fetchRest(now, out)
}

// fetchRest asks for the unread part of the chosen log above the commit, from the high end down. If all of that part
// is read but the chain below it is unknown, fetchRest asks for the last committed entry, to learn the chain.
func (w *Writer) fetchRest(now Time, out *Output) {
	t, want := &w.round.tail, w.window.base.ID
	w.round.at, t.askAt = now.Add(claimRetry), now.Add(claimRetry<<min(t.repeats, 3)+w.pace.Trips(1))
	for range w.peers {
		if p := &w.peers[t.source%len(w.peers)]; w.holdsRest(p) {
			w.send(p, Fetch{Term: w.term, From: min(w.commit+1, want), To: want, MaxBytes: w.cfg.Limits.Batch}, out)
			return
		}
		t.source++
	}
}

// holdsRest reports whether p has promised, and has the same term as the chosen log at the highest entry that is not
// read yet. The logs are then the same up to that entry (I4).
func (w *Writer) holdsRest(p *peer) bool {
	m, want := p.promise, w.window.base.ID
	return m != nil && m.Tail.ID >= want && m.History.TermAt(want) == w.round.chosen.History.TermAt(want)
}

// restEnds reports whether e is the highest entry not read yet: the chosen log ends with e, or
// the part already read follows e. So each piece is checked before it is used.
func (w *Writer) restEnds(e *Entry) bool {
	if len(w.round.tail.rest) == 0 {
		return e.Position() == w.round.chosen.Tail
	}
	next := &w.round.tail.rest[0]
	return e.ID+1 == next.ID && e.Chain.Next(next.Sum) == next.Chain
}

// recovered handles a piece of the chosen log's end.
func (w *Writer) recovered(now Time, p *peer, m Fetched, out *Output) {
	n := len(m.Entries)
	if w.round.step != stepRecovering || m.To != w.window.base.ID {
		return // late, or a duplicate
	}
	if m.Answer != Have || n == 0 || !w.restEnds(&m.Entries[n-1]) || checkPiece(m.Prev, m.Entries) != nil || m.Entries[0].ID < min(w.commit+1, m.To) {
		w.denied(now, p, out)
		return
	}
	first := &m.Entries[0]
	known := follows(m.Prev, m.Entries)
	if m.To == w.commit {
		w.window.base, w.window.baseAt, known = first.Position(), first.AppendedAt, true
	} else {
		w.round.tail.rest = append(append(make([]Entry, 0, n+len(w.round.tail.rest)), m.Entries...), w.round.tail.rest...)
		w.window.base, w.window.baseAt = Position{first.ID - 1, m.Prev.Chain}, m.PrevAt
	}
	w.tailMoved(now)
	w.holdOthersOff(now, out)
	if w.window.base.ID > w.commit || !known {
		w.fetchNearby(now, out)
		return
	}
	for _, e := range w.round.tail.rest {
		w.window.restore(e)
	}
	w.round.tail.rest = nil
	w.history = w.round.chosen.History
	w.begin(now)
}

// denied asks the next replica, because p could not give the entries. When all replicas have been asked, it waits
// until askAt.
func (w *Writer) denied(now Time, p *peer, out *Output) {
	if p != &w.peers[w.round.tail.source%len(w.peers)] {
		return // another replica has been asked since
	}
	w.round.tail.denials++
	if w.round.tail.denials < len(w.peers) {
		w.round.tail.source++
		w.fetchRest(now, out)
	}
}
