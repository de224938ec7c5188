package sim

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// recovery is an operator's decision to continue with only some disks, the survivors. It is the only excuse for a
// missing acknowledged entry, and only if no survivor had the entry.
type recovery struct {
	stream replication.StreamID // the system stream stands for all streams
	at     time.Duration
	kept   map[replication.Chain]bool // the entries of the survivors
}

// recovers records a recovery that is about to be requested. The entries in a copy that an earlier recovery has given
// up do not count as kept, because the stream may have continued with other entries since.
func (w *world) recovers(stream replication.StreamID, survivors []*host) {
	known := described(w.newest())
	r := recovery{stream: stream, at: w.now(), kept: w.ledger.heldBy(survivors, func(h *host, key replication.StreamID, of replication.Configuration) bool {
		d := known[key]
		return key == node.StreamOf(key) && (of.Number >= d.Config.Recovered || slices.Contains(d.Recovery.Survivors, h.self.ID))
	})}
	w.ledger.addArchived(r.kept, known[stream].Extent().Last.Chain)
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	w.history.recoveries = append(w.history.recoveries, r)
}

func (h *history) recoveriesSoFar() []recovery {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.recoveries
}

// catalogRecovered returns when the catalog was recovered. That happens at most once in a run.
func (h *history) catalogRecovered() (at time.Duration, ok bool) {
	for _, r := range h.recoveriesSoFar() {
		if r.stream == replication.SystemStream {
			return r.at, true
		}
	}
	return 0, false
}

// revived returns the streams whose DROP a recovery of the catalog may have undone, by the numbers of their CREATE. Their
// replicas were rightly deleted, so nothing is promised for them.
func (w *world) revived(stages map[replication.StreamID][]stage) map[int]bool {
	revived := make(map[int]bool)
	for _, list := range stages {
		if i := slices.IndexFunc(list, func(s stage) bool { return s.dropped }); i >= 0 && i < len(list)-1 {
			revived[madeBy(list[i].Desc)] = true
		}
	}
	return revived
}

// forfeited returns the entries that recoveries have given up.
func (w *world) forfeited(stages map[replication.StreamID][]stage) map[payload]bool {
	forfeited, revived := make(map[payload]bool), w.revived(stages)
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, e := range w.ledger.records {
		if list := stages[e.stream]; e.stream != replication.SystemStream && len(list) > 0 &&
			(revived[madeBy(list[0].Desc)] || slices.ContainsFunc(w.history.recoveries, func(r recovery) bool { return r.forfeits(e, list) })) {
			forfeited[parsePayload(e.Data)] = true
		}
	}
	return forfeited
}

// forfeits reports whether the recovery gives up an entry: the entry is from a configuration before the recovery, and
// no survivor has it.
func (r recovery) forfeits(e *record, stages []stage) bool {
	return (r.stream == e.stream || r.stream == replication.SystemStream) && !r.kept[e.Chain] &&
		slices.ContainsFunc(stagesUntil(stages, r.at), func(s stage) bool { return s.Config.Number >= e.config })
}

// history.only returns all statements. The outcome of each statement that the given function rejects is changed to
// unknown.
func (h *history) only(counts func(*statement) bool) []*statement {
	list := slices.Clone(h.statements)
	for i, s := range list {
		if s.outcome != open && !counts(s) {
			doubted := *s
			doubted.outcome, doubted.entries = unknown, nil
			list[i] = &doubted
		}
	}
	return list
}
