package health

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// moveWatch records when each change of members that involves this node reached its present step.
type moveWatch struct {
	steps atomic.Pointer[map[moveStep]time.Time]
}

type moveStep struct {
	stream replication.StreamID
	config replication.ConfigNumber
	phase  state.Phase
}

func stepOf(d state.Desc) moveStep { return moveStep{d.ID, d.Config.Number, d.Phase()} }

func (w *moveWatch) last() map[moveStep]time.Time {
	if steps := w.steps.Load(); steps != nil {
		return *steps
	}
	return nil
}

func (w *moveWatch) look(snapshot *state.Snapshot, self replication.NodeID) {
	last, steps := w.last(), make(map[moveStep]time.Time)
	for _, d := range slices.Concat(snapshot.Moving(), snapshot.Backfilling()) {
		awaitsNodes := d.Config.Old == nil && len(d.Config.Members) < d.Recovery.TargetReplicas
		if !d.Config.Has(self) || awaitsNodes {
			continue
		}
		since, seen := last[stepOf(d)]
		if !seen {
			since = time.Now()
		}
		steps[stepOf(d)] = since
	}
	w.steps.Store(&steps)
}

// idle returns for how long each change has not advanced here, given the time since this node last copied or
// verified any entries.
func (w *moveWatch) idle(snapshot *state.Snapshot, sinceEntries time.Duration) node.Idle {
	idle := make(node.Idle)
	for step, since := range w.last() {
		if d, ok := snapshot.Describe(step.stream); ok && stepOf(d) == step {
			idle[d.ID] = min(time.Since(since), sinceEntries)
		}
	}
	return idle
}
