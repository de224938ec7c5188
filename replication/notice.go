package replication

import "time"

// A replica hears of a commit from the next Append. If none comes in time, the writer sends a notice: an Append
// without entries, which gets no answer. How long it waits depends on whether the replica has readers. No safety
// depends on a notice, and the next heartbeat replaces one that is lost.

const (
	// commitDelayMin and commitDelayMax limit how long a commit waits for an append to carry it to a replica with
	// readers. The commit does not wait at all if the last append came too late to carry the previous commit.
	commitDelayMin = time.Millisecond
	commitDelayMax = 50 * time.Millisecond
	// UnreadDelay limits how long a commit waits if the replica has no readers. It is well below measureAfter, the
	// time after which the replica would ask the other members.
	UnreadDelay = 100 * time.Millisecond
	// unreadStep batches the delayed notices of many streams: they are sent at multiples of this time.
	unreadStep = Time(20 * time.Millisecond)
)

// Readers tells a Replica whether anything reads its log. A new Replica assumes that it has readers.
type Readers struct{ Present bool }

func (Readers) input() {}

// readers handles a change of Readers. The writer may be holding back a commit, so the replica tells the writer of a
// new reader at once.
func (r *Replica) readers(in Readers, out *Output) {
	arrived := r.unread && in.Present
	r.unread = !in.Present
	if arrived {
		r.tellWriter(out)
	}
}

// commitDue returns when p must be told the commit. The replica on the writer's own node is told at once, because a
// session that reads its own writes probably reads there. Every replica of the system stream is told at once too,
// because the node that made a catalog change waits for it, wherever the writer is.
func (w *Writer) commitDue(p *peer) Time {
	switch {
	case p.node == w.cfg.Self || w.cfg.Stream == SystemStream:
		return 0
	case p.commit < p.awaited:
		return 0
	case p.unread:
		return w.committedAt.Add(UnreadDelay) / unreadStep * unreadStep
	case w.piggyback:
		return w.committedAt.Add(w.commitDelay)
	}
	return 0
}

// commitDelay is how long a commit waits for the next append, given how long the last append
// took. On busy nodes the appends are slow, and so the wait is longer: with a short fixed
// delay, each append on many busy streams would need a second message to every replica. On idle
// nodes the wait is short, so that readers on other nodes see the entry soon.
func commitDelay(took time.Duration) time.Duration {
	if took <= commitDelayMin {
		return commitDelayMin
	}
	return min(2*took, commitDelayMax)
}

// sendNotice tells p the commit. A notice gets no answer and so cannot extend the writer's lease. The next heartbeat
// therefore stays due.
func (w *Writer) sendNotice(now Time, p *peer, out *Output) {
	m := w.appendTo(now, p)
	m.Notice, p.commit = !m.Jump, m.Commit
	w.send(p, m, out)
}

// sendDelayedNotices tells the commit to the replicas without readers, since the writer is about to end.
func (w *Writer) sendDelayedNotices(now Time, out *Output) {
	for i := range w.peers {
		if p := &w.peers[i]; p.unread && p.following && p.commit < w.commit && w.opened() {
			w.sendNotice(now, p, out)
		}
	}
}
