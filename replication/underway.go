package replication

import "time"

// Entries can take any time on a link: a group of 16 MB needs 13 s at 10 Mbit/s. A machine cannot tell a slow message
// from a lost one, but the transport can. While entries wait for a link that carries bytes, the transport sends
// Underway to the machine that waits for them, and that machine's timeouts count from the last Underway:
//
//	a claim that reads the tail    does not ask again, and keeps other claims away
//	a replica that fills a gap     does not ask another member
//	a writer                       takes new groups, waits for those in flight, and renews its lease past them
//
// Underway only postpones timeouts, so no invariant depends on it.

// Underway says that entries are still in transit over a slow but working link. They are Appends to Envelope.From, or
// a Fetched from that node. Only a transport creates this message.
type Underway struct{}

func (Underway) IsRequest() bool { return false }
func (Underway) String() string  { return "Underway" }

const (
	// underwayFor is how long a Fetch is not repeated after an Underway.
	underwayFor = 1500 * time.Millisecond
	// futileRewinds is how often a writer may resend the same entries before sending them no longer counts as
	// progress. A replica whose disk hangs drops them each time.
	futileRewinds = 3
)

// IsRenewal reports whether m only renews the lease and tells the commit. Its Prev is the position before entry 1, so
// it connects to every log of its term, and may overtake other Appends.
func (m Append) IsRenewal() bool { return m.Prev.ID == 0 && len(m.Entries) == 0 }

// Advanced returns when the writer last made progress: the commit rose, a part of the tail was read, or entries
// travelled towards a majority. A proposal that finds nothing else in flight also counts.
func (w *Writer) Advanced() Time { return max(w.committedAt, w.movedAt) }

// Moved returns when the writer last made progress without a commit: a part of the tail was read, entries travelled
// towards a majority, or a majority was storing the claim's term.
func (w *Writer) Moved() Time { return max(w.movedAt, w.round.workedAt) }

// underway handles the notice that entries to or from p are on their way.
func (w *Writer) underway(now Time, p *peer, out *Output) {
	w.round.tail.slow = w.round.tail.slow || w.Elected() // Underway keeps arriving after the claim is interrupted
	if w.round.step == stepRecovering {
		w.tailMoved(now)
		w.round.tail.askAt = now.Add(underwayFor)
		return
	}
	if !w.opened() || !p.following || p.refused != 0 {
		return
	}
	// Heartbeats wait behind the entries, so send a renewal. The renewal carries the SentAt of the newest Append, not
	// the present time. So it cannot extend a lease that the writer would have let expire
	// (testdata/lease/behind_entries).
	if p.sentAt > max(p.renewed, p.leaseFrom) {
		p.renewed = p.sentAt
		w.send(p, Append{Term: w.term, Commit: w.commit, First: w.first, SentAt: p.sentAt}, out)
	}
	if p.rewinds < futileRewinds {
		p.tries = min(p.tries, silentTries-2)
		w.moved(now, p)
	}
}

// moved records that entries have moved towards p. The writer has made progress if entries have moved towards a
// majority, counting the replicas that already have the entries that are needed next.
func (w *Writer) moved(now Time, p *peer) {
	p.movedAt = now
	needed := max(w.commit+1, w.start-1)
	at := Reached(w.cfg.Config, func(n NodeID) (Time, bool) {
		p := w.peer(n)
		if p.flush >= needed {
			return now, p.following
		}
		return p.movedAt, p.following
	})
	w.movedAt = max(w.movedAt, at)
	if w.round.step == stepBeginning {
		w.round.giveUp = max(w.round.giveUp, w.giveUpAt(at))
	}
	if w.phase == Releasing && len(w.queue.waiting) > 0 {
		w.closeBy = max(w.closeBy, at.Add(releaseTimeout))
	}
}

// underway handles the notice that a chunk of a gap is on its way.
func (b *backfill) underway(now Time, from NodeID) {
	if b.asked != nil && from == b.from {
		b.at = now.Add(underwayFor)
	}
}
