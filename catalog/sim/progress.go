package sim

import (
	"fmt"
	"math"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/replication"
)

// unsettled lists what the cluster still has to do by itself: changes of members end, dropped nodes are replaced, each
// member has all entries, and no other node keeps a copy that the members make needless.
func (w *world) unsettled() (found []string) {
	s := w.newest()
	for _, d := range described(s) {
		if d.Config.Old != nil {
			found = append(found, fmt.Sprintf("the members of stream %d (%q) still change: %v", d.ID, d.Name, d.Config))
			continue
		}
		spare := slices.ContainsFunc(w.living(), func(h *host) bool { return !d.Config.Has(h.self.ID) })
		short := slices.ContainsFunc(d.Config.Members, w.isLost) || d.Recovery.Replicas > len(d.Config.Members)
		if short && spare && d.ID != replication.SystemStream {
			found = append(found, fmt.Sprintf("stream %d (%q, %v) does not get the replicas that it lacks", d.ID, d.Name, d.Config))
		}
		found = append(found, w.ledger.unequal(d, w.living(), !short)...)
	}
	slices.Sort(found)
	return found
}

// unequal lists the members that lack a committed entry of another one. If the stream has all its members, it also lists
// the other hosts whose copy has nothing more than these.
func (l *ledger) unequal(d catalog.Desc, hosts []*host, complete bool) (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var first replication.EntryID
	var tip *record
	for _, h := range hosts {
		if disk := l.disks[h].current; d.Config.Has(h.self.ID) {
			loaded, _, _ := disk.Load(d.ID)
			first = max(first, loaded.State.First)
			if n := len(loaded.State.Gaps); n > 0 {
				found = append(found, fmt.Sprintf("%s has gaps in stream %d (%q, %v): %v", h, d.ID, d.Name, d.Config, loaded.State.Gaps))
			}
			if c := readable(disk, d.ID, loaded.Commit, loaded.Commit); c != nil && (tip == nil || loaded.Commit > tip.ID) {
				tip = l.records[c[0]]
			}
		}
	}
	line := make(map[replication.Chain]bool)
	for r := tip; r != nil; r = l.parentLocked(r) {
		line[r.Chain] = true
	}
	for _, h := range hosts {
		chains := readable(l.disks[h].current, d.ID, first, math.MaxInt64)
		unique := slices.ContainsFunc(chains, func(c replication.Chain) bool { return !line[c] && l.records[c].committedBy > 0 })
		switch member := d.Config.Has(h.self.ID); {
		case member && tip != nil && tip.ID >= first && !slices.Contains(chains, tip.Chain):
			found = append(found, fmt.Sprintf("%s lacks entry %d of stream %d (%q, %v)", h, tip.ID, d.ID, d.Name, d.Config))
		case !member && complete && len(chains) > 0 && !unique && !voided(l.disks[h], d):
			found = append(found, fmt.Sprintf("%s keeps a copy of stream %d (%q, %v)", h, d.ID, d.Name, d.Config))
		}
	}
	return found
}

// voided reports whether a copy is from before a recovery. It may stay until an operator names it.
func voided(c *content, d catalog.Desc) bool {
	loaded, _, _ := c.current.Load(d.ID)
	return loaded.State.Config.Number < d.Config.Recovered
}

// hole returns the highest entry in the gaps of a stream's members that no disk has any more; 0 if there is none.
func (w *world) hole(d catalog.Desc) (hole replication.EntryID) {
	living := w.living()
	held := w.ledger.heldBy(living)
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
				if !held[r.Chain] {
					hole = max(hole, r.ID)
				}
			}
		}
	}
	return hole
}
