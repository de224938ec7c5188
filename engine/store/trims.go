package store

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/walle-log/walle/replication"
)

// trims records which entries of streams were trimmed.
//
// Trimmed entries are deleted in two steps. The batch of the trim has a range deletion, which is cheap and hides the
// entries. But Pebble removes them from the disk only when it compacts their tables, and it has no reason to do so
// where no new keys arrive. So the reclaimer removes them later, when that frees much space, or when the disk is
// full.
type trims struct {
	mu    sync.Mutex // guards below
	dead  map[replication.StreamID]deadEntries
	grown bool   // entries were trimmed or dropped since the last takeGrowth
	died  uint64 // their bytes
	wrote bool   // entries have been written since the start

	cut     replication.StreamID // the stream that is being reclaimed
	cutting chan struct{}        // closed when that is done
}

// deadEntries describes entries of a stream that were trimmed or dropped and may still be
// on the disk.
type deadEntries struct {
	stream   replication.StreamID
	upTo     replication.EntryID
	measured replication.EntryID // the field bytes is the disk space of the entries up to this one
	bytes    uint64
	counted  uint64 // see countDying
}

func (d deadEntries) size() uint64 { return max(d.bytes, d.counted) }

// count is the total length of the packs that a trim deletes.
type count struct {
	bytes    uint64
	complete bool // all the packs were counted, so they need not be measured
}

// trimmed records that the deletion of the entries below the entry id first has been applied.
func (t *trims) trimmed(stream replication.StreamID, first replication.EntryID, counted count) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trimmedLocked(stream, first, counted)
}

// found records a trim or a drop from before the start. Once entries have been written it does nothing: the
// stream may have been dropped meanwhile, and hosted again with lower entries.
func (t *trims) found(stream replication.StreamID, first replication.EntryID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.wrote {
		t.trimmedLocked(stream, first, count{})
	}
}

// replayed records that the journal's replay has ended. Its writes came before the first Load, so they do not disable
// the method found.
func (t *trims) replayed() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wrote = false
}

func (t *trims) trimmedLocked(stream replication.StreamID, first replication.EntryID, counted count) {
	if first <= 1 {
		return
	}
	if t.dead == nil {
		t.dead = make(map[replication.StreamID]deadEntries)
	}
	d := t.dead[stream]
	if counted.complete && counted.bytes > 0 && d.measured == d.upTo {
		d.measured, d.bytes = max(d.upTo, first-1), d.size()+counted.bytes
	}
	t.grown = t.grown || first-1 > d.upTo
	d.stream, d.upTo, d.counted = stream, max(d.upTo, first-1), d.counted+counted.bytes
	t.setLocked(d)
}

// written records that entry id, and higher ones, are about to be written. They are not dead if the stream was dropped
// and is hosted again. The method waits while the stream is being reclaimed.
func (t *trims) written(stream replication.StreamID, id replication.EntryID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wrote = true
	if t.dead[stream].upTo < id {
		return
	}
	delete(t.dead, stream)
	for t.cut == stream {
		done := t.cutting
		t.mu.Unlock()
		<-done
		t.mu.Lock()
	}
}

// unmeasured lists the streams that have more dead entries than were measured.
func (t *trims) unmeasured() (more []deadEntries) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range t.dead {
		if d.upTo > d.measured {
			more = append(more, d)
		}
	}
	return more
}

// list returns the dead entries of all streams, in the order of their keys.
func (t *trims) list() []deadEntries {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(maps.Values(t.dead), func(a, b deadEntries) int { return cmp.Compare(a.stream, b.stream) })
}

// measure records the size of the entries up to the entry id dead.
func (t *trims) measure(stream replication.StreamID, dead replication.EntryID, bytes uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d, ok := t.dead[stream]; ok {
		d.measured, d.bytes = dead, bytes
		t.setLocked(d)
	}
}

// uncount forgets the bytes that countDying has counted for a stream, after reclaimer.cut has freed an unknown part of
// them.
func (t *trims) uncount(stream replication.StreamID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d, ok := t.dead[stream]; ok {
		d.counted = 0
		t.setLocked(d)
	}
}

func (t *trims) setLocked(d deadEntries) {
	t.died += d.size() - min(d.size(), t.dead[d.stream].size())
	t.dead[d.stream] = d
}

// takeGrowth reports whether at least the given number of bytes was trimmed or dropped since it last returned true.
func (t *trims) takeGrowth(bytes uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.grown || t.died < bytes {
		return false
	}
	t.grown, t.died = false, 0
	return true
}

// forget records that a compaction will remove dead entries.
func (t *trims) forget(dead []deadEntries) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range dead {
		if t.dead[d.stream].upTo == d.upTo {
			delete(t.dead, d.stream)
		}
	}
}

// lookAgain makes the next reclaim check all dead entries again.
func (t *trims) lookAgain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, d := range t.dead {
		d.measured = 0
		t.dead[id], t.grown = d, true
	}
}

// begin returns the last dead entry of a stream. Writes to dead entries of the stream wait until the method end is
// called.
func (t *trims) begin(stream replication.StreamID) (dead replication.EntryID, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d, ok := t.dead[stream]
	if ok {
		t.cut, t.cutting = stream, make(chan struct{})
	}
	return d.upTo, ok
}

func (t *trims) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cut = 0
	close(t.cutting)
}

// countEffort is about how many bytes countDying reads: enough for more than a block of keys.
const countEffort = 256 << 10

// countDying adds up the lengths of a stream's packs up to the entry id last. If there are many packs, it adds up only
// the first ones. It must be called before the packs are deleted. Afterwards only reclaimer.measure can estimate their
// size, and it misses packs whose keys all lie within one block.
func (s *Store) countDying(stream replication.StreamID, last replication.EntryID) (c count) {
	it, err := s.packsUpTo(stream, last)
	if err != nil {
		return c
	}
	effort := countEffort
	for valid := it.First(); valid && effort > 0; valid = it.Next() {
		v := it.LazyValue()
		c.bytes, effort = c.bytes+uint64(v.Len()), effort-keyEffort-len(v.ValueOrHandle)
	}
	c.complete = it.Close() == nil && effort > 0
	return c
}
