package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// mayDamage decides at random whether the disks of a run lose entries. They never do in a run with an operator, who
// might lose the other copies at the same time.
func (w *weights) mayDamage(r *rand.Rand) bool { return !w.operated && w.hosts > 1 && r.IntN(5) < 2 }

// damage makes the run one with damage. Its streams have a retention, and live long enough for it to apply.
func (w *weights) damage() {
	w.damaged, w.unlimited = true, false
	w.verbs = slices.Concat(w.verbs, table[verb]{{40, claim}, {200, insert}, {20, read}, {10, trim}})
	w.faults = append(slices.Clip(w.faults), weighted[fault]{20, fault{"damage", damageOne}})
}

// scrubEvery is how often a node checks its disk for damage. It is longer than maxAge, so that retention meets damage
// before that check does.
const scrubEvery = 2 * maxAge

func (w *weights) scrubBytes() int64 {
	if w.damaged {
		return 1 << 20
	}
	return 0
}

// damageOne lets a disk lose some entries of each of its replicas, as when a block of a table is damaged. Half of the
// holes are at the beginning of the replica, where retention looks first.
func damageOne(w *world, r *rand.Rand) {
	p := w.hosts[r.IntN(len(w.hosts))].running()
	if p == nil {
		return
	}
	ids, _ := p.disk.Streams()
	for _, id := range ids {
		l, _, _ := p.disk.Load(id)
		first := max(l.State.First, 1)
		if l.Commit <= first {
			continue
		}
		low := first + replication.EntryID(r.IntN(2)*r.IntN(int(l.Commit-first)))
		p.disk.lose(id, low, low+replication.EntryID(r.IntN(int(l.Commit-low))))
	}
}

// lose removes the committed entries low..high from the disk, without telling the replica. It does so only if the
// cluster must be able to survive the loss, and reports whether it has removed them.
func (d *disk) lose(id replication.StreamID, low, high replication.EntryID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	w := d.host.world
	if d.detached || !w.ledger.damage(d.host, id, low, high) {
		return false
	}
	w.tell("the disk of %s loses the entries %d..%d of stream %d", d.host, low, high, id)
	w.count("lost entries")
	d.Store.Lose(id, low, high)
	d.changedLocked([]replication.Write{}) // empty but not nil, so that the ledger does not record a deletion
	return true
}

// damage records that a disk is about to lose entries. It refuses, and returns false, unless every member has the
// entries and the members are not changing. During a change, a member that has already verified its entries may soon
// hold the only copy.
func (l *ledger) damage(h *host, id replication.StreamID, low, high replication.EntryID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own, _, _ := l.disks[h].current.Load(id)
	config := own.State.Config
	chains := readable(l.disks[h].current, id, low, high)
	if len(config.Members) < 2 || config.Old != nil || len(chains) != int(high-low+1) {
		return false
	}
	for other, c := range l.disks {
		theirs, has, _ := c.current.Load(id)
		if has != config.Has(other.self.ID) || has && theirs.State.Config.Number != config.Number {
			return false
		}
	}
	if slices.ContainsFunc(chains, func(c replication.Chain) bool { return len(l.holdersLocked(l.records[c])) < len(config.Members) }) {
		return false
	}
	for _, c := range chains {
		r := l.records[c]
		if r.damagedOn == nil {
			r.damagedOn = make(map[*host]time.Duration)
		}
		r.damagedOn[h] = 0
	}
	return true
}

// noteRepair records that h has written the entry again, if h had lost the entry to damage.
func (r *record) noteRepair(h *host) {
	if _, damaged := r.damagedOn[h]; damaged {
		r.damagedOn[h] = h.world.now()
	}
}

// justRepairedOn reports whether h has repaired the entry so recently that an earlier read may still report the
// damage.
func (r *record) justRepairedOn(h *host) bool {
	const longestRead = 5 * time.Second // the longest read on a node that pauses, or whose disk hangs
	at := r.damagedOn[h]
	return at > 0 && h.world.now()-at <= longestRead
}

// forgetDamageLocked records that h has deleted its copy of a stream. From then on no node may count on that copy.
func (l *ledger) forgetDamageLocked(h *host, id replication.StreamID) {
	for _, records := range l.lineageLocked(id).at {
		for _, r := range records {
			delete(r.damagedOn, h)
		}
	}
}

// withDamaged adds to an entry's holders the disks that have lost the entry to damage. A host that deletes its copy
// cannot know about that damage, so those disks count as long as one intact copy remains.
func (r *record) withDamaged(holders []*host, deleting *host) []*host {
	for h := range r.damagedOn {
		if len(holders) > 0 && h != deleting && !slices.Contains(holders, h) {
			holders = append(holders, h)
		}
	}
	return holders
}

// byTime returns the first entry that TRIM STREAM … BEFORE keeps, when the statement names the time of the given
// entry. A correct result is never above that entry.
func (s *session) byTime(ctx context.Context, d state.Desc, id replication.EntryID) (replication.EntryID, error) {
	w := s.process.host.world
	at, ok := w.ledger.appendedAt(d.ID, id)
	b, err := s.engine.Bounds(ctx, d.ID, d.Config)
	if !ok || err != nil || b.First > b.Commit {
		return 1, err
	}
	w.count("trim by time")
	first, err := s.engine.FirstSince(ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config, From: b.First, To: b.Commit}, at.UnixMicro())
	if first == b.First {
		return 1, err
	}
	return first, err
}

// appendedAt returns the time of a committed entry.
func (l *ledger) appendedAt(stream replication.StreamID, id replication.EntryID) (at time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.lineageLocked(stream).at[id] {
		if r.committedBy != 0 {
			return time.UnixMicro(r.AppendedAt), true
		}
	}
	return time.Time{}, false
}
