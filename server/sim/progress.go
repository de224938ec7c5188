package sim

import (
	"fmt"
	"math"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// unsettled lists the work that the cluster still has to finish by itself. Changes of members and recoveries must end,
// lost nodes must be replaced, each member must have all entries, and other nodes must delete redundant copies.
func (w *world) unsettled() (found []string) {
	s, living := w.newest(), w.living()
	filling := s.Backfilling()
	found = pendingIn(s)
	if _, searches := s.Searching(); searches {
		found = append(found, "the recovery of the catalog waits for a node to search its disk")
	}
	for _, d := range described(s) {
		lost := slices.ContainsFunc(d.Config.Members, w.isLost)
		short := lost || d.Recovery.TargetReplicas > len(d.Config.Members)
		spare := len(living) > len(d.Config.Members) || lost && len(living) == len(d.Config.Members) // lost members are replaced all at once
		var left []string
		switch {
		case d.Config.Old != nil || d.IsRecovering():
			left = []string{"its members still change"}
		case w.hole(d) > 0:
			left = []string{"it is not trimmed beyond the entries that no disk has"}
		case d.PendingMove.Reverted && !lost && !slices.ContainsFunc(d.PendingMove.Members, w.isLost) && len(living) >= len(d.PendingMove.Members):
			left = []string{"its reverted change is not tried again"}
		case short && spare && d.ID != replication.SystemStream:
			left = []string{"it does not get the replicas that it lacks"}
		case !short && slices.ContainsFunc(filling, func(f state.Desc) bool { return f.ID == d.ID }):
			left = append(w.ledger.unequal(d, living, false), "its last change is not shown as over")
		default:
			left = w.ledger.unequal(d, living, !short)
		}
		for _, what := range left {
			found = append(found, fmt.Sprintf("stream %d (%q, %v): %s", d.ID, d.Name, w.describe(d.Config), what))
		}
	}
	slices.Sort(found)
	return found
}

// unequal lists the members that lack a committed entry which another member has. If complete is set, it also lists
// the redundant copies, which hold nothing that the members lack.
func (l *ledger) unequal(d state.Desc, hosts []*host, complete bool) (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, tip := l.extentLocked(d, hosts)
	line := make(map[replication.Chain]bool)
	for r := tip; r != nil && r.ID >= first; r = l.parentLocked(r) {
		line[r.Chain] = true
	}
	for _, h := range hosts {
		disk, member := l.disks[h].current, d.Config.Has(h.self.ID)
		if has := readable(disk, d.ID, first, math.MaxInt64); member && len(line) > 0 && (len(has) < len(line) || has[len(line)-1] != tip.Chain) {
			found = append(found, fmt.Sprintf("%s lacks some of the entries %d..%d", h, first, tip.ID))
		}
		keys, _ := disk.Streams()
		for _, key := range keys {
			if complete && node.StreamOf(key) == d.ID && (key != d.ID || !member) && needless(disk, key, d.Config, line) {
				found = append(found, fmt.Sprintf("%s keeps a copy", h))
			}
		}
	}
	return found
}

// extentLocked returns the first entry of a stream, and the last entry that any member knows to be committed. The
// second result is nil if no entry is known to be committed.
func (l *ledger) extentLocked(d state.Desc, hosts []*host) (first replication.EntryID, last *record) {
	for _, h := range hosts {
		disk := l.disks[h].current
		loaded, _, _ := disk.Load(d.ID)
		if !d.Config.Has(h.self.ID) || loaded.State.Config.Number < d.Config.Recovered {
			continue
		}
		first = max(first, loaded.State.First)
		ends := readable(disk, d.ID, loaded.Commit, loaded.Commit)
		for _, g := range loaded.State.Gaps {
			ends = append(ends, g.HiChain)
		}
		for _, c := range ends {
			if r := l.records[c]; r != nil && (last == nil || r.ID > last.ID) {
				last = r
			}
		}
	}
	return first, last
}

// needless reports whether a copy must be deleted, given the entries that the members have. A copy from before a
// recovery may wait for an operator's decision, unless the members have its last entry. A copy that is kept because
// the archive lacks its entries always waits.
func needless(disk *memstore.Store, key replication.StreamID, config replication.Configuration, members map[replication.Chain]bool) bool {
	if (node.Copy{Key: key}).IsKept() {
		return false
	}
	l, _, _ := disk.Load(key)
	return l.State.Config.Number >= config.Recovered || l.Tail == nil || members[l.Tail.Chain]
}

// checkHeld demands that every committed entry is with the members of its stream in the end, whether or not a client
// can still read it by a name.
func (w *world) checkHeld(stages map[replication.StreamID][]stage, forfeited map[payload]bool) error {
	now := described(w.newest())
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, r := range w.ledger.records {
		if r.stream == replication.SystemStream || r.committedBy == 0 || r.trimmed || r.evicted > 0 || forfeited[parsePayload(r.Data)] ||
			slices.ContainsFunc(stages[r.stream], func(s stage) bool { return s.dropped }) {
			continue
		}
		d := now[r.stream]
		if w.hostsOf(d.Config, func(h *host) bool { c := w.ledger.disks[h]; return c.lost == 0 && holds(c.current, r) }) == nil {
			return fmt.Errorf("no member of stream %d (%q, %v) has entry %v. It is on %v", r.stream, d.Name, w.describe(d.Config), r.Entry, w.ledger.holdersLocked(r))
		}
	}
	return nil
}

// hole returns the highest entry in the gaps of a stream's members that no disk has any more; 0 if there is none.
func (w *world) hole(d state.Desc) (hole replication.EntryID) {
	living := w.living()
	held := w.ledger.heldBy(living, func(*host, replication.StreamID, replication.Configuration) bool { return true })
	l := &w.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range living {
		loaded, _, _ := l.disks[h].current.Load(d.ID)
		if !d.Config.Has(h.self.ID) {
			continue
		}
		for _, g := range loaded.State.Gaps {
			for r := l.records[g.HiChain]; r != nil && r.ID >= g.Lo; r = l.parentLocked(r) {
				if !held[r.Chain] && (d.Archived == nil || r.ID > d.Archived.Floor.ID) {
					hole = max(hole, r.ID)
				}
			}
		}
	}
	return hole
}
