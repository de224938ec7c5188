package store

import (
	"slices"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/replication"
)

// Batch holds entries that were copied out of a scan.
type Batch struct {
	Entries []replication.Entry
	data    []byte // holds the Data of Entries
}

// entryOverhead is what each entry adds to the size of a batch, beside its data.
const entryOverhead = 64

// Size returns roughly how much memory the batch uses.
func (b *Batch) Size() int { return len(b.data) + entryOverhead*len(b.Entries) }

// DataSize is the part of Size that was copied out of the store.
func (b *Batch) DataSize() int { return len(b.data) }

// Capacity returns roughly how much memory the batch keeps after a Reset.
func (b *Batch) Capacity() int { return cap(b.data) + entryOverhead*cap(b.Entries) }

// Reset drops the entries, and keeps their memory for the next ones.
func (b *Batch) Reset() { b.Entries, b.data = b.Entries[:0], borrowed.Reuse(b.data) }

// Reserve makes room in an empty batch for the given number of entries, whose total Size is size.
func (b *Batch) Reserve(entries, size int) {
	if cap(b.Entries) < entries {
		b.Entries, b.data = make([]replication.Entry, 0, entries), make([]byte, 0, max(0, size-entryOverhead*entries))
	}
}

// Add appends a copy of e.
func (b *Batch) Add(e *replication.Entry) {
	*b.next() = *e
	b.own()
}

// next appends an entry for the caller to set.
func (b *Batch) next() *replication.Entry {
	b.Entries = append(b.Entries, replication.Entry{})
	return &b.Entries[len(b.Entries)-1]
}

// own copies the last entry's data into the batch's own memory.
func (b *Batch) own() {
	e, start := &b.Entries[len(b.Entries)-1], len(b.data)
	if b.data == nil && len(e.Data) > 0 {
		// Guess the size, or a short read would spend more on growing than on copying.
		const mostGuessed = 8 << 10
		b.data = make([]byte, 0, min(mostGuessed, cap(b.Entries)*len(e.Data)*9/8))
	}
	b.data = append(b.data, e.Data...) // if append reallocates, earlier entries keep the old memory
	if e.Data != nil {
		e.Data = b.data[start:len(b.data):len(b.data)]
	}
}

// AddPack appends copies of the entries that follow the scan's current entry in the same pack, until b reaches size.
// That is twice as fast as calling Next for each. If the scan covers the whole pack, AddPack adds all of it, even
// beyond size.
func (s *scanner) AddPack(b *Batch, size int) {
	c, start, end, step := s.cursor, s.cursor.pack.First(), s.cursor.pack.Last, replication.EntryID(1)
	if s.descending {
		start, end, step = end, start, -step
	}
	if !c.noData && c.entry.ID == start && start != end && c.covers(end) {
		c.addWholePack(b, step)
		return
	}
	for b.Size() < size && c.addNext(b, step) {
		b.own()
	}
}

// addWholePack copies the pack at once, and compares the checksums of its entries unless it is known to be intact.
func (c *cursor) addWholePack(b *Batch, step replication.EntryID) {
	stored, start := c.pack.Body, len(b.data)
	b.data = append(b.data, stored...)
	c.pack.Body = b.data[start:]
	hash := c.pack.Hash()
	c.intact = c.store.intact.has(hash)
	if step == 1 {
		c.addRest(b)
	}
	for c.addNext(b, step) {
	}
	if c.err == nil {
		c.store.intact.add(hash)
	}
	c.pack.Body, c.intact = stored, false
}

// addRest appends the entries of the pack after its first. It leaves a damaged one to addNext.
func (c *cursor) addRest(b *Batch) {
	p, n := &c.pack, len(b.Entries)
	entries := slices.Grow(b.Entries, p.Count-1)[:n+p.Count-1]
	id, start := c.entry.ID, p.End(0)
	for i := 1; i < p.Count; i++ {
		e, end := &entries[n], p.End(i)
		if start > end || end > len(p.Body) || format.DecodeEntry(e, id+1, p.Body[start:end]) != nil || !c.intact && e.Check() != nil {
			break
		}
		id, start, n = id+1, end, n+1
	}
	b.Entries, c.entry.ID = entries[:n], id
}

// addNext appends the pack's next entry within the range, if there is one. The entry's Data refers to the pack's
// memory.
func (c *cursor) addNext(b *Batch, step replication.EntryID) bool {
	id := c.entry.ID + step
	if c.err != nil || !c.covers(id) {
		return false
	}
	if !c.decode(b.next(), id) {
		b.Entries = b.Entries[:len(b.Entries)-1]
		return false
	}
	c.entry.ID = id
	return true
}
