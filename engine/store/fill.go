package store

import (
	"fmt"
	"math/bits"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// A filling is a Pebble batch to which writes are being added.
type filling struct {
	store *Store
	batch *pebble.Batch
}

// fill adds a change to b. It returns b, or a batch that has replaced it.
func (s *Store) fill(b *pebble.Batch, c *format.Change) (*pebble.Batch, error) {
	f := filling{store: s, batch: b}
	switch c.Kind {
	case format.SetRecord:
		return b, b.Set(format.AppendMetaKey(nil, c.Name), c.Value, nil)
	case format.DropStream:
		err := f.drop(c.Stream)
		return f.batch, err
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		if err := f.add(w); err != nil {
			return nil, fmt.Errorf("stream %d, write %d: %w", w.Stream, w.Seq, err)
		}
	}
	return f.batch, nil
}

// add adds w to the batch. Pebble applies the operations of a batch in order, so an entry
// that is set after a range deletion over its key is kept.
func (f *filling) add(w *replication.Write) error {
	if w.Truncate && w.Above < format.LastEntryID {
		if err := f.truncate(w); err != nil {
			return err
		}
	}
	if w.Below > 0 {
		if err := f.erase(w.Stream, 0, w.Below-1); err != nil {
			return err
		}
	}
	if n := len(w.Entries); n > 0 {
		if err := f.addEntries(w.Stream, w.Entries); err != nil {
			return err
		}
	}
	last, err := f.store.valuesOf(w.Stream)
	if err != nil {
		return err
	}
	if err := f.setCommit(w, last); err != nil {
		return err
	}
	if w.State != nil {
		last.state = format.AppendState(last.state[:0], w.Stream, w.State)
		return f.batch.Set(format.AppendStreamKey(nil, format.StateSpace, w.Stream), last.state, nil)
	}
	return nil
}

// addEntries adds ascending entries. They replace stored entries with the same ids.
func (f *filling) addEntries(stream replication.StreamID, entries []replication.Entry) error {
	low, high := entries[0].ID, entries[len(entries)-1].ID
	if err := f.erase(stream, low, high); err != nil {
		return err
	}
	f.store.extents.include(stream, low, high)
	f.store.trims.written(stream, low)
	for len(entries) > 0 {
		n, bytes := 1, format.EntryValueSize(&entries[0])
		for ; n < len(entries) && format.IsConsecutive(entries[:n+1]) && bytes+format.EntryValueSize(&entries[n]) <= format.PackBytes; n++ {
			bytes += format.EntryValueSize(&entries[n])
		}
		op := f.batch.SetDeferred(format.EntryKeySize, format.PackSize(n, bytes))
		format.AppendEntryKey(op.Key[:0], stream, entries[n-1].ID)
		format.EncodePack(op.Value, entries[:n])
		if err := op.Finish(); err != nil {
			return err
		}
		f.store.hot.written(stream, bytes)
		entries = entries[n:]
	}
	return nil
}

// index turns the batch into an indexed one, whose content can be read.
func (f *filling) index() error {
	if f.batch.Indexed() {
		return nil
	}
	size := cap(f.batch.Repr())
	if size <= reusedBatchBytes { // a reused batch may have far more capacity than this change needs
		size = 0
	}
	indexed := f.store.db.NewIndexedBatchWithSize(size)
	if err := indexed.Apply(f.batch, nil); err != nil {
		return err
	}
	plain := f.batch
	f.batch = indexed
	return plain.Close()
}

// reusedBatchBytes is the size up to which Pebble reuses the memory of a batch.
const reusedBatchBytes = 4 << 20

// newBatch returns a batch with room for writes. The size is rounded up, so that the memory also fits later batches.
func (s *Store) newBatch(writes []replication.Write) *pebble.Batch {
	size := batchSize(writes)
	if size < reusedBatchBytes {
		size = 1 << bits.Len(uint(size))
	} else {
		size += size / 256 // room for the packs' keys, since a batch that is too small doubles in size
	}
	return s.db.NewBatchWithSize(size, pebble.WithInitialSizeBytes(size), pebble.WithMaxRetainedSizeBytes(reusedBatchBytes))
}

// batchSize estimates the size of a batch with writes, in bytes.
func batchSize(writes []replication.Write) int {
	n := 64
	for i := range writes {
		n += 64
		for j := range writes[i].Entries {
			n += format.EntryValueSize(&writes[i].Entries[j]) + 8
		}
	}
	return n
}
