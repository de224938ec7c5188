package engine

import (
	"testing"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// trimmingReplica has entries 1 to 10. It trims those below 6 once it has answered a number of calls.
type trimmingReplica struct{ callsLeft int }

func (r *trimmingReplica) answer(before, after replication.EntryID) replication.EntryID {
	r.callsLeft--
	if r.callsLeft < 0 {
		return after
	}
	return before
}

func (r *trimmingReplica) First() replication.EntryID  { return r.answer(1, 6) }
func (r *trimmingReplica) Intact() replication.EntryID { return r.answer(1, 1) }
func (r *trimmingReplica) Commit() replication.EntryID { return r.answer(10, 10) }
func (r *trimmingReplica) Flush() replication.EntryID  { return r.answer(10, 10) }
func (r *trimmingReplica) Gaps() []replication.Gap     { return nil }

// Whenever a trim arrives, a scan must either report it or ask the store for the entry at its cursor. A page that begins
// beyond the cursor would give the reader no entry and no error.
func TestTrimBetweenLooksAtReplica(t *testing.T) {
	for calls := range 5 {
		s := &scanner{low: 3, high: 10, commit: 10}
		run, err := s.runOn(&trimmingReplica{calls}, node.ScanRequest{From: s.low, To: s.high})
		if KindOf(err) != KindTrimmed && (err != nil || run.From != s.cursor()) {
			t.Errorf("with a trim after %d calls, the scan at entry %d reads from %d: %v", calls, s.cursor(), run.From, err)
		}
	}
}
