package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
)

// Drop deletes all data of a stream. It does not wait for the disk: see node.Storage.
func (s *Store) Drop(stream replication.StreamID) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.batches.Add(1)
	dying := s.countDying(stream, lastEntryID)
	b := s.db.NewIndexedBatch()
	err := errors.Join(
		b.Delete(appendStreamKey(nil, stateSpace, stream), nil),
		b.Delete(appendStreamKey(nil, commitSpace, stream), nil),
		s.deleteEntries(b, stream, 0, lastEntryID))
	if err != nil {
		return err
	}
	if err := s.commit(b, pebble.NoSync); err != nil {
		return err
	}
	delete(s.extents, stream)
	delete(s.values, stream)
	s.sizes.dropped(stream)
	s.trims.trimmed(stream, lastEntryID, dying)
	return b.Close()
}

// fewPacks is up to how many packs are deleted one by one. A range deletion would be less
// work at first. But Pebble sorts the range deletions of a memtable again for the first
// read after each new one: dropping a thousand streams would take a million steps.
const fewPacks = 16

// maxRangeDeletions is with how many range deletions a memtable is flushed early, for the same reason.
const maxRangeDeletions = 512

// deleteEntries adds to b, an indexed batch, the deletion of all packs whose last entry is
// in low..high.
func (s *Store) deleteEntries(b *pebble.Batch, stream replication.StreamID, low, high replication.EntryID) error {
	first, after := appendEntryKey(nil, stream, low), appendEntryKeyAfter(nil, stream, high)
	keys, ok := fewKeys(b, first, after)
	if !ok {
		s.pace.rangeDeletions.Add(1)
		return b.DeleteRange(first, after, nil)
	}
	for _, key := range keys {
		if err := b.Delete(key, nil); err != nil {
			return err
		}
	}
	return nil
}

// fewKeys lists the keys from first up to, but not including, after. ok is false if there
// are more than fewPacks, or if they cannot be read.
func fewKeys(b *pebble.Batch, first, after []byte) (keys [][]byte, ok bool) {
	it, err := b.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: after})
	if err != nil {
		return nil, false
	}
	for more := it.First(); more && len(keys) <= fewPacks; more = it.Next() {
		keys = append(keys, append([]byte(nil), it.Key()...))
	}
	return keys, it.Close() == nil && len(keys) <= fewPacks
}
