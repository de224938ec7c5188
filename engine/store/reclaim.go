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
	// compactionGain is how many bytes a compaction must free for each byte that it writes, while there is enough
	// space.
	compactionGain = 8
	// maxCompacted limits the size of the tables in one span of the compactor, since other compactions wait for that
	// span.
	maxCompacted = 32 << 20
	// minCut is the size of the smallest table without blob files that is worth excising: see reclaimer.cut.
	minCut = 64 << 10

	// restPerMiB is how long reclaim rests for each MiB of tables that it has had compacted. The compaction takes
	// about a fiftieth of that in processor time. Without the rest, a pass of retention would compact the same tables
	// again after every few streams.
	restPerMiB = 10 * time.Second
	maxRest    = time.Minute
)

// reclaimer frees the space of the entries that were trimmed or dropped. Store.trims tells it which these are.
type reclaimer struct {
	store     *Store
	restUntil time.Time // reclaim waits until then, unless the disk is nearly full; space.mu guards it
}

// reclaim frees the space of dead (trimmed or dropped) entries, if their size has grown by at least the given number of
// bytes since the last time. If bytes is 0, any dead entry is enough.
//
// reclaim first cuts out (excises) the tables that hold only dead entries. That needs no free space, and frees their
// blob files too. The other dead keys share tables with live ones, and have to be compacted.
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
	s.compactor.retry() // waiting compactions have less to write now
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

// findDropped tells Store.trims about streams that were dropped before the start, and still have tables of their own.
// Their keys never change again, so no compaction for new entries would ever reach them. hosted must be sorted.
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

// compactDead queues compactions for the dead keys of neighboring streams, where that frees enough space or space is
// urgently needed. Compactions for new entries will drop the remaining dead keys as a side effect. dead must be
// sorted by stream. compactDead returns the size of the tables that will be compacted.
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

// cut deletes the tables that hold nothing but the stream's entries with an id <= dead, without reading those tables.
// It only frees space, and never changes what readers see: it returns an error unless a batch has already deleted all
// these entries.
//
// A crash cannot remove the entries but lose the state that records the trim. The range deletion and that state are
// in the same memtable, or already in tables, and Pebble flushes a memtable that overlaps the range before it cuts.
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
// A wider cut would remove dead keys, and their deletion, from a table that stays. That table would keep all its blob
// files, and Pebble would never have a reason to compact it.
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

// compactDeletions queues a compaction for every table above the last level, since any of them may hold deletions.
// That also frees entries that Store.trims does not know of, such as streams that were dropped before the start.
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

// compactParts queues a compaction for each virtual table, which is a table that uses only a part of its file. Such a
// table keeps the values of the whole file alive. Pebble would either never free them, or rewrite their blob files
// again and again, ahead of all others. Pebble's Compact skips a table that no newer table overlaps, so compactParts
// first writes the table's first key again, unchanged.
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
