package node

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// pacing makes the appends of many sessions share frames, wake-ups and syncs. While the shard's latest append is on its
// way to this node's disk, new ones stay in the inbox, and start together afterwards.
//
// That adds little latency. The other replicas are syncing the latest append too, so a new one would wait there
// instead. The wait also ends when a majority has the latest append, because this node's disk may be the slow one.
// Waiting only for the majority would save more, but adds a round trip.
type pacing struct {
	sessions int // that wait for appends; see count

	writer *Writer             // of the latest append; nil once nothing waits for it
	last   replication.EntryID // its last entry
	until  replication.Time    // when the wait ends in any case
}

const (
	// busySessions is how many sessions must wait for appends before new ones are held back.
	busySessions = 12
	// maxPacing limits the wait, for when neither the disk nor a majority answers.
	maxPacing = 5 * time.Millisecond
	// maxPacedBytes ends the wait too: that much fills a frame.
	maxPacedBytes = 256 << 10
)

func (p *pacing) busy() bool { return p.sessions >= busySessions }

// count updates how many sessions wait for w. The pipeline of one session counts once: its appends arrive together
// anyway, and holding them back would only slow it down.
func (p *pacing) count(w *Writer) {
	n := w.waiting.len()
	if !w.shared {
		n = min(n, 1)
	}
	p.sessions += n - w.sessions
	w.sessions = n
}

// follow makes new appends wait for the one that w has just taken.
func (p *pacing) follow(w *Writer, now replication.Time) {
	p.writer, p.last, p.until = w, w.machine.Next()-1, now.Add(maxPacing)
}

// due is when the owner has to end the wait.
func (p *pacing) due() replication.Time {
	if p.writer == nil {
		return replication.Never
	}
	return p.until
}

// pace tells the inbox whether new appends wait. It comes at the end of each round.
func (s *shard) pace() {
	p := &s.pacing
	if w := p.writer; w != nil {
		r := s.replicas[w.stream]
		if !p.busy() || s.now >= p.until || r == nil || max(r.machine.Flush(), w.machine.Commit()) >= p.last {
			p.writer = nil
		}
	}
	s.inbox.holdAppends(p.writer != nil)
}
