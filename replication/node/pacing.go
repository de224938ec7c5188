package node

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// pacing makes the appends of many sessions or streams share frames, wake-ups and syncs. New appends stay in the inbox
// for a moment, and then start together: as one frame on each link, and one batch on each replica's disk. There are
// two rules. Neither delays an append that finds the node idle.
//
// While many sessions wait, new appends wait until the latest is on this node's disk. That adds little latency. The other
// replicas are syncing the latest append too, so a new one would wait there instead. The wait also ends when a
// majority has the latest append, because this node's disk may be the slow one.
//
// While most appends are Steady, their starts are spaced: new appends wait until a majority has the latest one, and
// for at least minSpacing. Otherwise the nodes would spend all their spare time on smaller batches, and have none
// left for a burst. The rule does not apply to sessions that send their next append when they get an answer, because
// spacing would only slow them down.
type pacing struct {
	sessions int // that wait for appends; see count
	steady   int // those of them whose last append was Steady

	writer *Writer             // of the latest append; nil once nothing waits for it
	last   replication.EntryID // its last entry
	began  replication.Time    // when it started
	spaced bool                // the second rule applies to it
	until  replication.Time    // when the owner has to look again, while writer is not nil
}

const (
	// busySessions is how many sessions must wait for appends before new ones are held back.
	busySessions = 12
	// steadyStreams is how many streams must have Steady appends in flight before starts are spaced.
	steadyStreams = 4
	// minSpacing is the shortest time between spaced starts.
	minSpacing = 2 * time.Millisecond
	// maxPacing and maxSpacing limit the waits of the two rules, for when neither the disk nor a majority answers.
	maxPacing  = 5 * time.Millisecond
	maxSpacing = 10 * time.Millisecond
	// maxPacedBytes ends the wait too: that much needs no more sharing.
	maxPacedBytes = 512 << 10
)

func (p *pacing) busy() bool { return p.sessions >= busySessions }

// paced is a writer's part of the counts in pacing.
type paced struct {
	sessions, steady int
	lastSteady       bool // AppendOptions.Steady of its last append
}

// count updates how many sessions wait for w. The pipeline of one session counts once: its appends arrive together
// anyway, and holding them back would only slow it down.
func (p *pacing) count(w *Writer) {
	sessions, steady := w.waiting.len(), 0
	if !w.shared {
		sessions = min(sessions, 1)
	}
	if w.paced.lastSteady {
		steady = sessions
	}
	p.sessions += sessions - w.paced.sessions
	p.steady += steady - w.paced.steady
	w.paced.sessions, w.paced.steady = sessions, steady
}

// follow makes new appends wait for the one that w has just taken.
func (p *pacing) follow(w *Writer, now replication.Time) {
	p.writer, p.last, p.began = w, w.machine.Next()-1, now
	p.spaced = p.steady >= steadyStreams && 2*p.steady >= p.sessions
}

// end is when the wait ends, unless something arrives before. r is the writer's replica on this node, or nil.
func (p *pacing) end(r *replica) replication.Time {
	switch committed := p.writer.over || p.writer.machine.Commit() >= p.last; {
	case p.spaced && committed:
		return p.began.Add(minSpacing)
	case p.spaced:
		return p.began.Add(maxSpacing)
	case !p.busy() || committed || r == nil || r.machine.Flush() >= p.last:
		return 0
	}
	return p.began.Add(maxPacing)
}

// due is when the owner has to end the wait.
func (p *pacing) due() replication.Time {
	if p.writer == nil {
		return replication.Never
	}
	return p.until
}

// pace tells the inbox what has to wait. It comes at the end of each round.
func (s *shard) pace() {
	p := &s.pacing
	if p.writer != nil {
		p.until = p.end(s.replicas[p.writer.stream])
	}
	switch {
	case p.writer == nil || s.now >= p.until:
		p.writer = nil
		s.inbox.hold(holdNothing)
	case p.sessions == 0:
		s.inbox.hold(holdAnswers)
	default:
		s.inbox.hold(holdAppends)
	}
}
