package store

import (
	"errors"
	"slices"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// extents holds, for each stream, a range that contains all its stored entries. Nearly all writes either add entries
// above the last one, or delete a prefix. With the extent in memory, the store rarely has to look up what is stored.
type extents map[replication.StreamID]extent

// extent means that no entry is stored below low, and none above high.
type extent struct{ low, high replication.EntryID }

// include records that the entries low..high have been written.
func (x extents) include(stream replication.StreamID, low, high replication.EntryID) {
	if e, ok := x[stream]; ok {
		x[stream] = extent{min(e.low, low), max(e.high, high)}
	}
}

// exclude records that the entries low..high, which lie within the extent, have been
// deleted.
func (x extents) exclude(stream replication.StreamID, low, high replication.EntryID) {
	e, ok := x[stream]
	switch {
	case !ok:
		return
	case low == e.low && high == e.high:
		e = extent{low: format.LastEntryID}
	case low == e.low:
		e.low = high + 1
	case high == e.high:
		e.high = low - 1
	}
	x[stream] = e
}

// extentOf returns the extent of a stream. The first call looks it up; if that finds
// damage, the extent covers all possible entries.
func (f *filling) extentOf(stream replication.StreamID) (extent, error) {
	if e, ok := f.store.extents[stream]; ok {
		return e, nil
	}
	if err := f.index(); err != nil {
		return extent{}, err
	}
	c, err := f.store.newCursor(f.batch, stream, 0, format.LastEntryID)
	if err != nil {
		return extent{}, err
	}
	e := extent{low: format.LastEntryID}
	if c.enter(c.it.First(), 0) {
		e.low = c.pack.First()
	}
	if c.err == nil && c.enter(c.it.Last(), format.LastEntryID) {
		e.high = c.pack.Last
	}
	switch err := errors.Join(c.err, c.close()); {
	case errors.Is(err, node.ErrDamaged):
		return extent{high: format.LastEntryID}, nil
	case err != nil:
		return extent{}, err
	}
	if e.low > e.high {
		f.store.reclaimer.cutEarlierReplica(stream)
	}
	f.store.extents[stream] = e
	return e, nil
}

// erase deletes the entries low..high of a stream, as far as they are stored. Other
// entries of the packs at both ends are kept.
func (f *filling) erase(stream replication.StreamID, low, high replication.EntryID) error {
	e, err := f.extentOf(stream)
	if low, high = max(low, e.low), min(high, e.high); err != nil || low > high {
		return err
	}
	if err := f.index(); err != nil {
		return err
	}
	rest, err := f.leftovers(stream, low, high)
	if err != nil {
		return err
	}
	f.store.extents.exclude(stream, low, high)
	if err := f.store.deleteEntries(f.batch, stream, low, high); err != nil {
		return err
	}
	for _, r := range rest {
		f.store.backlog.Add(int64(len(r.Value)))
		if err := setAgain(f.batch, format.AppendEntryKey(nil, stream, r.Last), r.Value); err != nil {
			return err
		}
	}
	return nil
}

// truncate deletes the entries of a stream above w.Above, so that the log ends at w.Above. If that entry was lost
// with a damaged block, truncate stores an unreadable entry in its place. Otherwise the log would end before entries
// that its replica has acknowledged.
func (f *filling) truncate(w *replication.Write) error {
	e, err := f.extentOf(w.Stream)
	if err != nil || w.Above >= e.high {
		return err
	}
	if err := f.erase(w.Stream, w.Above+1, format.LastEntryID); err != nil {
		return err
	}
	keys, err := fewKeys(f.batch, w.Stream, w.Above, w.Above)
	if len(keys) > 0 || ignoreDamage(err) != nil || endsWithout(w.State, w.Above) {
		return ignoreDamage(err)
	}
	f.store.extents.include(w.Stream, w.Above, w.Above)
	return f.batch.Set(format.AppendEntryKey(nil, w.Stream, w.Above), nil, nil)
}

// endsWithout tells whether a log can end with entry id although that entry is not stored: it is
// 0, it was trimmed, or it is in a gap.
func endsWithout(st *replication.State, id replication.EntryID) bool {
	if st == nil {
		return id == 0
	}
	return id <= st.Base.ID || slices.ContainsFunc(st.Gaps, func(g replication.Gap) bool { return g.Lo <= id && id <= g.Hi })
}

// leftovers returns the entries that must survive the erasure of low..high, although they share a pack with its first
// or last entry. It skips entries that cannot be read.
func (f *filling) leftovers(stream replication.StreamID, low, high replication.EntryID) (rest []format.Remainder, err error) {
	c, err := f.store.newCursor(f.batch, stream, low, format.LastEntryID)
	if err != nil {
		return nil, err
	}
	if c.enter(c.it.First(), low) && c.pack.Has(low-1) {
		rest = append(rest, c.pack.Part(c.pack.First(), low-1))
	}
	if c.pack.Last < high && (c.err == nil || errors.Is(c.err, node.ErrDamaged)) {
		c.err = nil
		c.enter(c.it.SeekGE(format.AppendEntryKey(nil, stream, high)), high)
	}
	if c.pack.Has(high) && c.pack.Has(high+1) {
		rest = append(rest, c.pack.Part(high+1, c.pack.Last))
	}
	if err = c.err; errors.Is(err, node.ErrDamaged) {
		err = nil // entries above high in a damaged pack stay as they are
	}
	return rest, errors.Join(err, c.close())
}

// PackStart returns the first entry of the stored pack that contains entry id. It returns id if there is no such pack,
// or the pack cannot be read. The caller can erase the entries below the result without splitting a pack, and so
// without rewriting any entry.
func (s *Store) PackStart(stream replication.StreamID, id replication.EntryID) replication.EntryID {
	if s.enter() != nil {
		return id
	}
	defer s.users.leave()
	c, err := s.newCursor(s.reader, stream, id, format.LastEntryID)
	if err != nil {
		return id
	}
	defer c.close() // it was only read
	if c.enter(c.it.First(), id) && c.pack.Has(id) {
		return c.pack.First()
	}
	return id
}
