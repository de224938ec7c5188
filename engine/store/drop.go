package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// Drop deletes all data of a stream. It does not wait for the disk: see node.Storage.
func (s *Store) Drop(stream replication.StreamID) error {
	_, err := s.submit(&format.Change{Kind: format.DropStream, Stream: stream}, false)
	return err
}

func (f *filling) drop(stream replication.StreamID) error {
	if err := f.index(); err != nil {
		return err
	}
	delete(f.store.extents, stream)
	delete(f.store.values, stream)
	return errors.Join(
		f.batch.Delete(format.AppendStreamKey(nil, format.StateSpace, stream), nil),
		f.batch.Delete(format.AppendStreamKey(nil, format.CommitSpace, stream), nil),
		f.store.deleteEntries(f.batch, stream, 0, format.LastEntryID))
}

// fewPacks is the largest number of packs that are deleted one by one. A range deletion would be less work at first.
// But after each new range deletion, the next read makes Pebble sort all range deletions of the memtable again.
// Dropping a thousand streams would then take a million steps.
const fewPacks = 16

// maxRangeDeletions is the number of range deletions at which a memtable is flushed early, to limit that sorting.
const maxRangeDeletions = 512

// deleteEntries adds to b, an indexed batch, the deletion of all packs whose last entry is
// in low..high.
func (s *Store) deleteEntries(b *pebble.Batch, stream replication.StreamID, low, high replication.EntryID) error {
	first, after := format.AppendEntryKey(nil, stream, low), format.AppendEntryKeyAfter(nil, stream, high)
	keys, err := fewKeys(b, stream, low, high)
	if err != nil || len(keys) > fewPacks {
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

// fewKeys lists the keys low..high of a stream, but at most fewPacks+1 of them. Like a cursor, it reads only the blocks
// that have keys of that stream. Otherwise it could fail on another stream's damaged block, which
// salvager.findDamageAtCuts does not look for.
func fewKeys(b *pebble.Batch, stream replication.StreamID, low, high replication.EntryID) (keys [][]byte, err error) {
	it, err := b.NewIter(&pebble.IterOptions{
		LowerBound: format.AppendEntryKey(nil, stream, low), UpperBound: keyAfter(format.AppendEntryKey(nil, stream, high)),
		PointKeyFilters: onlyStream(stream),
	})
	if err != nil {
		return nil, err
	}
	for more := it.First(); more && len(keys) <= fewPacks; more = it.Next() {
		keys = append(keys, append([]byte(nil), it.Key()...))
	}
	return keys, it.Close()
}
