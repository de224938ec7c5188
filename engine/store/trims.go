package store

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
)

// trims records which entries of streams were trimmed.
//
// Trimmed entries are deleted twice. The batch of the trim has a range deletion, which is
// cheap and hides the entries. But Pebble removes them from the disk only when it compacts
// their tables, and it has no reason to compact tables that do not overlap, such as those
// of a log. So reclaim cuts the dead ranges out of the tables later, when that frees much
// space, or when the disk is full.
type trims struct {
	mu    sync.Mutex // guards below
	dead  map[replication.StreamID]deadEntries
	wrote bool // entries have been written since the start

	cut     replication.StreamID // the stream that is being reclaimed
	cutting chan struct{}        // closed when that is done
}

// deadEntries describes entries of a stream that were trimmed or dropped and may still be
// on the disk.
type deadEntries struct {
	upTo     replication.EntryID
	measured replication.EntryID // the entries up to here take so many bytes on the disk
	bytes    uint64
}

// trimmed records that the deletion of the entries below first has been applied.
func (t *trims) trimmed(stream replication.StreamID, first replication.EntryID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trimmedLocked(stream, first)
}

// found records a trim from before the start, which a Load has read. Once entries have been written it does nothing: the
// stream may have been dropped meanwhile, and hosted again with lower entries.
func (t *trims) found(stream replication.StreamID, first replication.EntryID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.wrote {
		t.trimmedLocked(stream, first)
	}
}

func (t *trims) trimmedLocked(stream replication.StreamID, first replication.EntryID) {
	if first <= 1 {
		return
	}
	if t.dead == nil {
		t.dead = make(map[replication.StreamID]deadEntries)
	}
	d := t.dead[stream]
	d.upTo = max(d.upTo, first-1)
	t.dead[stream] = d
}

// dropped records that the deletion of a stream has been applied.
func (t *trims) dropped(stream replication.StreamID) {
	t.trimmed(stream, lastEntryID)
}

// written records that entry id, and higher ones, are about to be written. They are not
// dead if the stream was dropped and is hosted again. written waits while the stream is
// being reclaimed.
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

// muchTrimmed is how many trimmed bytes are worth reclaiming while there is enough space,
// unless the disk is small.
const muchTrimmed = 64 << 20

// reclaim removes dead entries from the disk once they have at least so many bytes in all
// streams together. It leaves those of streams that have only a small part of that: such
// streams share their tables with others, and Pebble compacts these.
func (s *Store) reclaim(bytes uint64) {
	for stream, dead := range s.trims.unmeasured() {
		span := entriesUpTo(stream, dead)
		used, err := s.db.EstimateDiskUsage(span.Start, span.End)
		s.trims.measure(stream, dead, used)
		s.warnKept(stream, err)
	}
	streams := s.trims.worth(bytes)
	if len(streams) > 0 {
		if err := s.db.Flush(); err != nil { // otherwise each cut would wait for it, and all writes with the cut
			s.failure.fail(fmt.Errorf("flush: %w", err))
			return
		}
	}
	for _, stream := range streams {
		if dead, ok := s.trims.begin(stream); ok {
			err := s.cut(stream, dead)
			s.trims.end(stream, dead, err == nil)
			s.warnKept(stream, err)
		}
	}
}

// earlierBytes is how much an earlier replica must have left on the disk to be worth a cut of its own.
const earlierBytes = 64 << 10

// reclaimEarlierReplica removes what a dropped replica has left in the tables, before a new replica of the
// stream writes its first entry. Afterwards old and new entries have the same keys: reclaim could not
// cut the old ones out, and the stream's size would count both.
func (s *Store) reclaimEarlierReplica(stream replication.StreamID) {
	all := entriesUpTo(stream, lastEntryID)
	left, err := s.tableBytes(all.Start, all.End)
	if err == nil && left >= earlierBytes {
		err = s.cut(stream, lastEntryID)
	}
	s.warnKept(stream, err)
}

func (s *Store) warnKept(stream replication.StreamID, err error) {
	if err != nil {
		s.config.Logger.Warn("trimmed entries stay on the disk for now", "stream", stream, "error", cmp.Or(s.failure.first(), err))
	}
}

func entriesUpTo(stream replication.StreamID, last replication.EntryID) pebble.KeyRange {
	return pebble.KeyRange{Start: appendEntryKey(nil, stream, 0), End: appendEntryKeyAfter(nil, stream, last)}
}

// cut removes the entries up to dead from the tables of a stream. That needs no free space,
// and tables that hold nothing else are deleted unread. It only frees space: it returns an error
// unless a batch has deleted all these entries already.
//
// No crash can leave a state without the trim and without the entries. The range deletion
// and the state that was written with it are in the same memtable, or in tables already,
// and Pebble flushes a memtable that overlaps the range before it cuts.
func (s *Store) cut(stream replication.StreamID, dead replication.EntryID) error {
	span := entriesUpTo(stream, dead)
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End, PointKeyFilters: onlyStream(stream)})
	if err != nil {
		return err
	}
	if it.First() {
		_, id := splitEntryKey(it.Key())
		err = fmt.Errorf("entry %d is not deleted", id)
	}
	if err := errors.Join(err, it.Close()); err != nil {
		return err
	}
	return s.excise(span)
}

// unmeasured returns the last dead entry of the streams that have more than were measured.
func (t *trims) unmeasured() map[replication.StreamID]replication.EntryID {
	t.mu.Lock()
	defer t.mu.Unlock()
	more := make(map[replication.StreamID]replication.EntryID)
	for id, d := range t.dead {
		if d.upTo > d.measured {
			more[id] = d.upTo
		}
	}
	return more
}

// measure records the size of the entries up to dead.
func (t *trims) measure(stream replication.StreamID, dead replication.EntryID, bytes uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d, ok := t.dead[stream]; ok {
		t.dead[stream] = deadEntries{upTo: d.upTo, measured: dead, bytes: bytes}
	}
}

// worth lists the streams to reclaim; none if they have fewer bytes together.
func (t *trims) worth(bytes uint64) (ids []replication.StreamID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	total := uint64(0)
	for id, d := range t.dead {
		if d.bytes > bytes/64 {
			ids, total = append(ids, id), total+d.bytes
		}
	}
	if total < bytes {
		return nil
	}
	return ids
}

// lookAgain makes the next reclaim check all dead entries again.
func (t *trims) lookAgain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, d := range t.dead {
		t.dead[id] = deadEntries{upTo: d.upTo}
	}
}

// begin returns the last dead entry of a stream. Writes to dead entries of the stream wait
// until end.
func (t *trims) begin(stream replication.StreamID) (dead replication.EntryID, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d, ok := t.dead[stream]
	if ok {
		t.cut, t.cutting = stream, make(chan struct{})
	}
	return d.upTo, ok
}

// end records whether the entries up to dead have been removed. If not, they are tried
// again when there are more, or when the disk is full.
func (t *trims) end(stream replication.StreamID, dead replication.EntryID, done bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d, ok := t.dead[stream]; ok {
		t.dead[stream] = deadEntries{upTo: d.upTo, measured: dead}
		if done && d.upTo == dead {
			delete(t.dead, stream)
		}
	}
	t.cut = 0
	close(t.cutting)
}
