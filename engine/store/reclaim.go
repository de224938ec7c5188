package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

const (
	// muchTrimmed is how many trimmed bytes are worth reclaiming while there is enough space, unless the disk is small.
	muchTrimmed = 64 << 20
	// compactionGain is how many times more a compaction must free than it writes, while there is enough space.
	compactionGain = 8
	// maxCompacted is how many bytes of tables one span of the compactor should have, since other compactions wait for it.
	maxCompacted = 32 << 20
	// minCut is the size of the smallest table without blob files that is worth a cut.
	minCut = 64 << 10

	// restPerMiB is how long reclaim waits after it has had a MiB of tables compacted, which takes about a fiftieth of
	// that in processor time. Otherwise a pass of retention would have the same tables compacted for every few streams.
	restPerMiB = 10 * time.Second
	maxRest    = time.Minute
)

// reclaimer frees the space of the entries that were trimmed or dropped. Store.trims tells it which these are.
type reclaimer struct {
	store     *Store
	restUntil time.Time // reclaim waits until then, unless the disk is nearly full; space.mu guards it
}

// reclaim frees the space of dead entries once so many bytes have died since the last time; with 0, once any have.
//
// It cuts out the tables that hold nothing else, which needs no free space and frees their blob files too. The other
// dead keys share tables with live ones, and have to be compacted.
func (r *reclaimer) reclaim(bytes uint64) {
	s := r.store
	for _, d := range s.trims.unmeasured() {
		r.measure(d)
	}
	urgent := bytes == 0
	if !urgent && time.Now().Before(r.restUntil) || !s.trims.takeGrowth(bytes) {
		return
	}
	// The deletions must be in tables. Otherwise each cut would wait for a flush, and all writes would wait for that
	// cut.
	if s.flush() != nil {
		return
	}
	r.cutDead()
	written := r.compactDead(s.trims.list(), r.entryTables(), urgent)
	r.warnKept(r.compactParts())
	s.compactor.retry() // they have less to write now
	r.restUntil = time.Now().Add(min(maxRest, time.Duration(scale(uint64(restPerMiB), written, 1<<20))))
}

// entryTables lists the tables of entries. They may be gone by the time it returns.
func (r *reclaimer) entryTables() []table {
	l, err := r.store.files.layoutOf(allEntries)
	if err != nil {
		r.warnKept(err)
		return nil
	}
	defer l.close()
	return l.tables
}

// findDropped tells Store.trims of the streams that were dropped before the start, and still fill tables of their own.
// Their keys never change again, so no compaction for new entries would come to them. hosted must be in order.
//
// A wrong guess loses nothing: cut checks that the entries are deleted, and a compaction keeps those that are not.
func (r *reclaimer) findDropped(hosted []replication.StreamID) {
	for stream := range r.streamsWithOwnTables() {
		if _, found := slices.BinarySearch(hosted, stream); !found {
			r.store.trims.found(stream, format.LastEntryID)
		}
	}
}

func (r *reclaimer) streamsWithOwnTables() map[replication.StreamID]bool {
	alone := make(map[replication.StreamID]bool)
	for _, t := range r.entryTables() {
		low, _ := format.StreamOfPrefix(t.Smallest.UserKey)
		if high, _ := format.StreamOfPrefix(t.Largest.UserKey); low == high {
			alone[low] = true
		}
	}
	return alone
}

// cutDead cuts out the dead tables of the streams that have tables of their own.
func (r *reclaimer) cutDead() {
	alone := r.streamsWithOwnTables()
	for _, d := range r.store.trims.list() {
		if !alone[d.stream] {
			continue
		}
		if upTo, ok := r.store.trims.begin(d.stream); ok {
			r.warnKept(r.cut(d.stream, upTo))
			r.store.trims.end()
			r.measure(d)
		}
	}
}

// measure estimates the space of dead entries, to within a block of keys.
func (r *reclaimer) measure(d deadEntries) {
	span := entriesUpTo(d.stream, d.upTo)
	used, err := r.store.files.tableBytes(span.Start, span.End)
	r.store.trims.measure(d.stream, d.upTo, used)
	r.warnKept(err)
}

// compactDead has the dead keys of neighboring streams compacted together, where that frees enough or space is urgent.
// The streams must be in order. Compactions for new entries drop the remaining keys in passing. It returns the size of
// the tables that will be compacted.
func (r *reclaimer) compactDead(dead []deadEntries, tables []table, urgent bool) uint64 {
	if len(dead) == 0 {
		return 0
	}
	last := dead[len(dead)-1]
	span := pebble.KeyRange{Start: entriesUpTo(dead[0].stream, 0).Start, End: entriesUpTo(last.stream, last.upTo).End}
	var inSpan []table
	var freed, written uint64
	for _, t := range tables {
		if t.overlaps(span) {
			inSpan, written = append(inSpan, t), written+t.Size
		}
	}
	for _, d := range dead {
		freed += d.size()
	}
	switch worth := urgent || freed >= compactionGain*written; {
	case worth && (written <= maxCompacted || len(dead) == 1):
		r.store.compactor.add(span)
		r.store.trims.forget(dead)
		return written
	case len(dead) > 1:
		return r.compactDead(dead[:len(dead)/2], inSpan, urgent) + r.compactDead(dead[len(dead)/2:], inSpan, urgent)
	}
	return 0
}

// cutEarlierReplica removes the tables that a dropped replica has left, before a new replica of the stream writes
// its first entry. Afterwards old and new entries have the same keys, and only a compaction can tell them apart.
func (r *reclaimer) cutEarlierReplica(stream replication.StreamID) {
	if !r.store.config.ReadOnly {
		r.warnKept(r.cut(stream, format.LastEntryID))
	}
}

func (r *reclaimer) warnKept(err error) {
	if err != nil {
		r.store.config.Logger.Warn("trimmed entries stay on the disk for now", "error", cmp.Or(r.store.failure.first(), err))
	}
}

// cut deletes, unread, the tables that hold only entries of a stream up to dead. It only frees space: it returns an
// error unless a batch has deleted all these entries already.
//
// No crash can leave a state without the trim and without the entries. The range deletion
// and the state that was written with it are in the same memtable, or in tables already,
// and Pebble flushes a memtable that overlaps the range before it cuts.
func (r *reclaimer) cut(stream replication.StreamID, dead replication.EntryID) error {
	runs, err := r.tablesWithin(entriesUpTo(stream, dead))
	if err != nil || len(runs) == 0 {
		return err
	}
	it, err := r.store.packsUpTo(stream, dead)
	if err != nil {
		return err
	}
	if it.First() {
		_, id := format.SplitEntryKey(it.Key())
		err = fmt.Errorf("entry %d of stream %d is not deleted", id, stream)
	}
	if err := errors.Join(err, it.Close()); err != nil {
		return err
	}
	for _, run := range runs {
		if err := r.store.files.excise(run); err != nil {
			return err
		}
	}
	r.store.trims.uncount(stream)
	return nil
}

// tablesWithin returns, for each level, the span of its tables that lie within span and hold entries.
//
// A wider cut would take dead keys out of a table that stays, together with their deletion. That table would keep all
// its blob files, and no compaction would have a reason to come to it.
func (r *reclaimer) tablesWithin(span pebble.KeyRange) (runs []pebble.KeyRange, err error) {
	l, err := r.store.files.layoutOf(span)
	if err != nil {
		return nil, err
	}
	defer l.close()
	tables := slices.DeleteFunc(l.tables, func(t table) bool {
		return !covers(span, t.bounds()) || len(t.blobs) == 0 && t.Size < minCut
	})
	for i, t := range tables {
		if i == 0 || t.level != tables[i-1].level {
			runs = append(runs, t.bounds())
		}
		run, b := &runs[len(runs)-1], t.bounds()
		run.Start, run.End = minKey(run.Start, b.Start), maxKey(run.End, b.End)
	}
	return runs, nil
}

// compactDeletions has all tables compacted that may have deletions: those above the last level. That also frees what
// trims does not know of, such as streams that were dropped before the start.
func (r *reclaimer) compactDeletions() error {
	l, err := r.store.files.layoutOf(allEntries)
	if err != nil {
		return err
	}
	defer l.close()
	for _, t := range l.tables {
		if t.level < len(r.store.files.options.Levels)-1 {
			r.store.compactor.add(t.bounds())
		}
	}
	return nil
}

// compactParts has the tables compacted that are only a part of their file. Such a table keeps the values of the
// whole file. Pebble would never free them, or rewrite their blob files again and again, before all others. Pebble's
// Compact skips a table that no newer table overlaps, so compactParts first writes the table's first key again,
// unchanged.
func (r *reclaimer) compactParts() error {
	return r.compactPartsIf(func(t *table) bool { return len(t.blobs) > 0 })
}

func (r *reclaimer) compactPartsIf(wanted func(*table) bool) error {
	s := r.store
	s.writing.Lock()
	defer s.writing.Unlock()
	l, err := s.files.layoutOf(allEntries)
	if err != nil {
		return err
	}
	defer l.close()
	for _, t := range l.tables {
		if !t.virtual || !wanted(&t) {
			continue
		}
		b, key := s.db.NewBatch(), t.Smallest.UserKey
		if err := b.Delete(key, nil); err != nil {
			return err
		}
		if err := s.get(key, func(value []byte) error { return b.Set(key, value, nil) }); err != nil {
			return err
		}
		if err := s.commit(b); err != nil {
			return err
		}
		s.compactor.add(t.bounds())
	}
	return nil
}
