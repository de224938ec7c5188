package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// calmWorld returns a world of three replicas without faults or clients.
func calmWorld(seed uint64) *world {
	w := newWorld(Options{Seed: seed, Nodes: 3, Without: NoFaults})
	w.events = eventQueue{}
	w.weights.quiet, w.weights.limits = 0, replication.Limits{}
	return w
}

func (w *world) messagesSent() (n int) {
	for _, sent := range w.coverage.Sent {
		n += int(sent)
	}
	return n
}

// An append to three replicas must take no more than seven messages, those within the writer's node included, and one
// more for each other node with readers.
func TestMessagesOfAnAppend(t *testing.T) {
	const pause = 30 * time.Millisecond
	for seed := range uint64(30) {
		w, readers := calmWorld(seed), int(seed%3)
		for _, h := range w.hosts[1+readers : 3] {
			h.stepReplica(replication.Readers{Present: false})
		}
		s := w.open(w.hosts[0], replication.ClaimWait, time.Hour, time.Hour)
		w.pass(time.Second)
		for appended := 0; appended < 50 && w.failure == nil; appended++ {
			sent, commit := w.messagesSent(), s.writer.Commit()
			for next := s.writer.Next(); s.writer.Next() == next; { // some proposals are wrong on purpose
				s.propose(w.group(), 0)
			}
			w.pass(pause)
			if n := w.messagesSent() - sent; n > 7+readers || s.writer.Commit() == commit {
				t.Fatalf("seed %d: %d messages raise the commit from %d to %d", seed, n, commit, s.writer.Commit())
			}
			for _, h := range w.hosts[:1+readers] {
				if h.replica.Commit() != s.writer.Commit() {
					t.Fatalf("seed %d: the readers on %v see %d of %d entries", seed, h.id, h.replica.Commit(), s.writer.Commit())
				}
			}
		}
		if w.failure != nil {
			t.Fatalf("seed %d: %v", seed, w.failure)
		}
	}
}
