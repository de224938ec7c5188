package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// checkCopies checks every disk change that has deleted or hidden a committed entry. Such a change must never leave
// the entry on fewer disks than the stream's replication factor. Disks of nodes that are down count, and so do copies
// that are set aside. The exceptions are a committed DROP, a trim, and the deletion of entries that the archive has:
// see checkTrims.
//
// The ledger records the facts at the moment of the change. They are checked only at the end of the run, because a
// node may know that a change of the catalog is committed before any disk shows it.
func (w *world) checkCopies(log *catalogLog) error {
	_, recovered := w.history.catalogRecovered()
	stages := log.stages(recovered)
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, d := range w.ledger.deletions {
		past := stagesUntil(stages[d.stream], d.at)
		if len(past) == 0 { // this is the system stream before its first entry
			continue
		}
		if d.trim || isDropped(past) {
			continue
		}
		now := past[len(past)-1]
		factor, left := d.duty(past)
		// A disk counts even if it is lost, unless it was lost before the deleting host left the stream. A node cannot
		// know that a disk which it has just seen is lost.
		holders := slices.DeleteFunc(slices.Clone(d.holders), func(h *host) bool { lost := w.ledger.disks[h].lost; return lost > 0 && lost < left })
		if len(holders) < factor {
			return fmt.Errorf("at %v, %s deletes entry %d of stream %d (%q, %v), which should be on %d disks. It is left on %v",
				d.at, d.host, d.ID, d.stream, now.Name, w.describe(now.Config), factor, holders)
		}
	}
	return nil
}

func isDropped(past []stage) bool {
	return slices.ContainsFunc(past, func(s stage) bool { return s.dropped })
}

func stagesUntil(stages []stage, at time.Duration) []stage {
	if i := slices.IndexFunc(stages, func(s stage) bool { return s.at > at }); i >= 0 {
		return stages[:i]
	}
	return stages
}

// duty returns how many disks must keep the entry, and when the deleting host stopped being a member. The replication
// factor may have changed since then. A node cannot learn of such a change at once, so the lowest factor since then
// counts.
func (d deletion) duty(past []stage) (factor int, left time.Duration) {
	for _, s := range past {
		if s.Config.Number < d.config || s.Config.Has(d.host.self.ID) || s.Config.Old != nil {
			continue
		}
		if factor == 0 {
			factor, left = s.factor(), s.at
		}
		factor = min(factor, s.factor())
	}
	if factor == 0 {
		return past[len(past)-1].factor(), d.at
	}
	return factor, left
}

// describe is like Configuration.String, with the names of the hosts.
func (w *world) describe(c replication.Configuration) string {
	hosts := func(ids []replication.NodeID) []*host {
		return w.hostsOf(replication.Configuration{Members: ids}, func(*host) bool { return true })
	}
	if c.Old == nil {
		return fmt.Sprintf("config %d %v", c.Number, hosts(c.Members))
	}
	return fmt.Sprintf("config %d %v, old %v", c.Number, hosts(c.Members), hosts(c.Old))
}

// factor is the stream's replication factor.
func (s stage) factor() int { return max(len(s.Config.Members), s.Recovery.TargetReplicas) }
