package replication

import "slices"

// window is the part of a writer's log that is in memory: the entries after base. The base is a committed entry, so a
// replica whose log ends below it can skip ahead to it, and fetch the skipped entries later (gap.go). There is one
// exception: while a claim reads the tail, base is the highest entry that is still to be read.
type window struct {
	base    Position
	baseAt  int64
	baseEnd uint64       // offset of base, as in windowItem.end
	items   []windowItem // entries base.ID+1.., dense
}

// windowItem is an entry together with the total size of all entries up to and including that entry, in bytes. So the
// size of a range is one subtraction.
type windowItem struct {
	entry Entry
	end   uint64
}

// tail is the last entry of the log.
func (w *window) tail() EntryID { return w.base.ID + EntryID(len(w.items)) }

// position returns the Position and AppendedAt of entry id, where base.ID <= id <= tail.
func (w *window) position(id EntryID) (Position, int64) {
	if id == w.base.ID {
		return w.base, w.baseAt
	}
	e := &w.items[id-w.base.ID-1].entry
	return e.Position(), e.AppendedAt
}

// reserve makes room for n more entries. It doubles the capacity: append adds only a quarter to a large slice, and
// would copy each entry of a busy stream five times.
func (w *window) reserve(n int) {
	if len(w.items)+n > cap(w.items) {
		w.items = slices.Grow(w.items, len(w.items)+n)
	}
}

// push gives e its id, checksum and chain, and appends it.
func (w *window) push(e Entry) {
	prev, _ := w.position(w.tail())
	e.ID = prev.ID + 1
	e.Seal(prev.Chain)
	w.items = append(w.items, windowItem{entry: e, end: w.offset(prev.ID) + uint64(e.Size())})
}

// restore appends an entry that already has its id, checksum and chain.
func (w *window) restore(e Entry) {
	w.items = append(w.items, windowItem{entry: e, end: w.offset(w.tail()) + uint64(e.Size())})
}

// offset is the size of all entries up to id, in bytes. Ids below base count as base.
func (w *window) offset(id EntryID) uint64 {
	if id > w.base.ID {
		return w.items[id-w.base.ID-1].end
	}
	return w.baseEnd
}

// bytes is the size of the entries after id.
func (w *window) bytes(id EntryID) int { return int(w.offset(w.tail()) - w.offset(id)) }

// The method between returns the size of the entries from+1..to.
func (w *window) between(from, to EntryID) int {
	if to <= from {
		return 0
	}
	return int(w.offset(to) - w.offset(from))
}

// batch copies entries, beginning with the entry id next. It copies only whole groups: at least one group, and then as
// many more as fit into maxBytes.
func (w *window) batch(next EntryID, maxBytes int) []Entry {
	i := int(next - w.base.ID - 1)
	end, size := i, 0
	for j := i; j < len(w.items); j++ {
		size += w.items[j].entry.Size()
		if size > maxBytes && end > i {
			break
		}
		if w.items[j].entry.GroupEnd {
			end = j + 1
		}
	}
	out := make([]Entry, 0, end-i)
	for ; i < end; i++ {
		out = append(out, w.items[i].entry)
	}
	return out
}

// groupEnd is the last entry of the group that contains id. The id must be above base.
func (w *window) groupEnd(id EntryID) EntryID {
	for !w.items[id-w.base.ID-1].entry.GroupEnd {
		id++
	}
	return id
}

// forget drops the entries up to id, which must be committed.
func (w *window) forget(id EntryID) {
	if id <= w.base.ID {
		return
	}
	n := int(id - w.base.ID)
	w.baseEnd = w.offset(id)
	w.base, w.baseAt = w.position(id)
	w.items = dropFirst(w.items, n)
}

// dropFirst removes the first n items of a queue. If no more items remain than were removed, it moves the remaining
// items to the front, so that a stream with one append in flight uses the same memory each time. It frees memory that
// is mostly unused.
func dropFirst[T any](queue []T, n int) []T {
	switch rest := queue[n:]; {
	case cap(queue) > 8*len(rest)+1024:
		return append([]T(nil), rest...)
	case len(rest) <= n:
		return slices.Delete(queue, 0, n)
	default:
		clear(queue[:n])
		return rest
	}
}
