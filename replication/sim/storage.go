package sim

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Storage is a real storage on which a node keeps its replica. The model (disk) is kept next to
// it and says what must be there. After a crash, the storage must hold what the model holds
// after some number of writes, at least the synced ones. Reads must return what was written.
type Storage interface {
	// Apply does the writes of one step as one batch, in order. Read sees them when it returns.
	// A crash may lose the batch.
	Apply(writes []replication.Write) error
	// Sync returns when everything applied is durable. An error of Sync or Apply is final: only
	// Crash is called after it.
	Sync() error
	// Load returns what a node finds when it starts.
	Load() (l replication.Loaded, ok bool, err error)
	// Read answers a machine. An error other than damage only happens after Break.
	Read(replication.Read) replication.ReadDone
	// Stored returns all readable entries in ascending order.
	Stored() ([]replication.Entry, error)
	// Break makes the disk fail at one of the next operations.
	Break()
	// Repair undoes Break; false if the disk has failed already.
	Repair() bool
	// Damage changes the stored bytes of an entry.
	Damage(id replication.EntryID) error
	// Crash ends the process, and opens what the disk has kept. seq is the last surviving write since the previous
	// crash, 0 if none. If mayLose is not nil, the crash may also damage entries for which it returns true; the result
	// lost lists those entries. An error means that the disk holds something that was not written.
	Crash(mayLose func(replication.EntryID) bool) (seq uint64, lost []replication.EntryID, err error)
	Close() error
}

// CheckStorage fails a run in which Storage differs from the model.
const CheckStorage Checker = "storage is the model"

// openStorage opens the storage of a member.
func (h *host) openStorage() {
	w := h.world
	if w.options.Storage == nil || !h.member {
		return
	}
	var err error
	if h.storage, err = w.options.Storage(h.id, w.options.Seed); err != nil {
		w.fail(CheckStorage, "%v opens its storage: %v", h.id, err)
	}
}

// closeStorage closes all storages.
func (w *world) closeStorage() {
	for _, h := range w.hosts {
		if h.storage == nil {
			continue
		}
		if err := h.storage.Close(); err != nil {
			w.fail(CheckStorage, "%v closes its storage: %v", h.id, err)
		}
	}
}

// stored reports whether the storage has done an operation. If not, the node must stop and
// restart.
func (h *host) stored(what string, err error) bool {
	if err == nil {
		return true
	}
	if !h.broken {
		h.world.fail(CheckStorage, "%v: %s: %v", h.id, what, err)
	}
	if h.world.trace.on {
		h.world.tracef("%v: %s: %v", h.id, what, err)
	}
	return false
}

// storageFails decides whether a storage breaks. It can break in more ways than the model.
func (w *world) storageFails() bool {
	if w.weights.on&FaultSyncFail == 0 || !w.chance(0.01) {
		return false
	}
	w.countFault(FaultSyncFail)
	return true
}

// mendStorage repairs the storage when faults end. A node whose storage has failed crashes, and
// starts again.
func (h *host) mendStorage() {
	if h.storage == nil {
		return
	}
	if !h.storage.Repair() {
		h.crash()
	}
	h.broken = false
}

// crashStorage crashes the storage, and returns how many of the pending writes survived.
func (h *host) crashStorage() int {
	w, d := h.world, &h.disk
	h.broken = false
	var mayLose func(replication.EntryID) bool
	if w.weights.on&FaultDamage != 0 && w.rand.IntN(2) == 0 {
		mayLose = func(id replication.EntryID) bool { return w.mayLose(h, id) }
	}
	seq, lost, err := h.storage.Crash(mayLose)
	switch {
	case err != nil:
		w.fail(CheckStorage, "%v crashes: %v", h.id, err)
		return 0
	case seq < d.synced || seq > d.written:
		w.fail(CheckStorage, "%v crashes: writes up to %d are left; synced were those up to %d, written up to %d", h.id, seq, d.synced, d.written)
		return 0
	}
	if len(lost) > 0 {
		w.countFault(FaultDamage)
		d.rotten = append(d.rotten, lost...) // visible after the restart
	}
	return int(seq - d.synced)
}

// loadStorage loads the replica at a start, and compares it with the model.
func (h *host) loadStorage() (l replication.Loaded, ok bool) {
	l, ok, err := h.storage.Load()
	want, wantOK := h.disk.load(true)
	if err != nil || ok != wantOK || fmt.Sprintf("%+v", l.State) != fmt.Sprintf("%+v", want.State) || l.Commit != want.Commit || !same(l.Tail, want.Tail) {
		h.world.fail(CheckStorage, "%v loads %+v, tail %+v, %v, %v; expected is %+v, tail %+v", h.id, l, l.Tail, ok, err, want, want.Tail)
	}
	h.compareEntries()
	return l, ok
}

// compareEntries checks that the storage has exactly the entries of the model.
func (h *host) compareEntries() {
	w, m := h.world, &h.disk.durable
	entries, err := h.storage.Stored()
	if err != nil {
		w.fail(CheckStorage, "%v lists its entries: %v", h.id, err)
		return
	}
	h.disk.mend(entries)
	missing := m.stored - len(entries)
	for i := range entries {
		if e := &entries[i]; !same(e, m.entry(e.ID)) {
			w.fail(CheckStorage, "%v has stored %+v; expected is %+v", h.id, *e, m.entry(e.ID))
			return
		}
	}
	if missing != len(h.disk.damaged) {
		w.fail(CheckStorage, "%v has %d entries of %d, of which %v are damaged", h.id, len(entries), m.stored, h.disk.damaged)
	}
}

// same reports whether two entries are equal, or both missing.
func same(a, b *replication.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.ID == b.ID && a.Term == b.Term && a.AppendedAt == b.AppendedAt && a.GroupEnd == b.GroupEnd &&
		a.Sum == b.Sum && a.Chain == b.Chain && string(a.Data) == string(b.Data)
}

// readStorage answers a read, and compares the answer with the model's.
func (h *host) readStorage(r replication.Read) replication.ReadDone {
	w := h.world
	done := h.storage.Read(r)
	h.disk.mend(done.Entries)
	want := h.disk.read(r)
	switch {
	case done.Err != nil && want.Err == nil && !h.broken && !h.nearDamage(r.From, r.To):
		w.fail(CheckStorage, "%v reads %d..%d: %v", h.id, r.From, r.To, done.Err)
	case done.Err == nil && want.Err != nil:
		w.fail(CheckStorage, "%v reads %d..%d as %v; expected is %v", h.id, r.From, r.To, done.Entries, want.Err)
	case done.Bad != 0 && !h.nearDamage(done.Bad, done.Bad) && h.disk.visible.entry(done.Bad) != nil:
		w.fail(CheckStorage, "%v reads %d..%d and finds %d damaged: %v", h.id, r.From, r.To, done.Bad, done.Err)
	case done.Err == nil && done.Prev != prevOf(&h.disk.visible, done.Entries) && (done.Prev.ID != 0 || !h.nearDamage(done.Entries[0].ID, done.Entries[0].ID)):
		w.fail(CheckStorage, "%v reads %v after %v", h.id, done.Entries, done.Prev)
	}
	for i := range done.Entries {
		if e := &done.Entries[i]; !same(e, h.disk.visible.entry(e.ID)) {
			w.fail(CheckStorage, "%v reads %+v; expected is %+v", h.id, *e, h.disk.visible.entry(e.ID))
		}
	}
	return done
}

// nearDamage reports whether an entry in from..to, or right next to it, is damaged. The neighbours count for two
// reasons. A read takes the position before its first entry from the preceding entry. And a descending read cannot find
// the entry right before or after a damaged block.
func (h *host) nearDamage(from, to replication.EntryID) bool {
	return slices.ContainsFunc(h.disk.damaged, func(id replication.EntryID) bool { return from <= id+1 && id <= to+1 })
}

// prevOf returns the position that precedes the first of the given entries.
func prevOf(m *image, entries []replication.Entry) replication.Position {
	p, _, _ := m.position(entries[0].ID - 1)
	return p
}
