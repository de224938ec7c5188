package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// tableReader reads the keys of one table within a span, directly and not through the database. It skips blocks that
// cannot be read, and records which keys they may have held.
type tableReader struct {
	*table
	span pebble.KeyRange // the part of the table that is read

	file      *sstable.Reader
	it        sstable.Iterator
	blockEnds [][]byte // a key just above each block; read when damage is first found
	deletions []rangeDeletion
	ends      map[replication.StreamID]replication.EntryID // see tableEnds
	deleted   map[packKey]bool                             // see tableDeletions

	key   sstable.InternalKey // the current one; UserKey is nil at the end
	value pebble.LazyValue    // see blobReader
	from  []byte              // the lowest key that may come next

	lost          []pebble.KeyRange // the unreadable key ranges found so far, in ascending order
	lostDeletions bool              // the range deletions cannot be read
}

// rangeDeletion deletes the keys in its range that are older than seq. The range deletions of one table do not
// overlap.
type rangeDeletion struct {
	pebble.KeyRange
	seq pebble.SeqNum
}

func newTableReader(t *table, span pebble.KeyRange) *tableReader {
	bounds := t.bounds()
	span = pebble.KeyRange{Start: maxKey(span.Start, bounds.Start), End: minKey(span.End, bounds.End)}
	return &tableReader{table: t, span: span, from: bytes.Clone(span.Start)}
}

func (f *files) openTable(path string) (*sstable.Reader, error) {
	content, err := f.openReadable(path, vfs.RandomReadsOption)
	if err != nil {
		return nil, err
	}
	table, err := sstable.NewReader(context.Background(), content, f.options.MakeReaderOptions())
	if err != nil {
		return nil, errors.Join(err, content.Close())
	}
	return table, nil
}

// open moves to the first key that can be read.
func (r *tableReader) open(f *files) (err error) {
	if r.file, err = f.openTable(r.path); err != nil {
		r.lost, r.lostDeletions = []pebble.KeyRange{r.span}, true
		return ignoreDamage(err)
	}
	r.ends, r.deleted = decodeEnds(r.file.UserProperties), decodeDeletions(r.file.UserProperties)
	err = r.readDeletions()
	r.lostDeletions = err != nil
	if err := ignoreDamage(err); err != nil {
		return err
	}
	return r.next()
}

func (r *tableReader) readDeletions() error {
	it, err := r.file.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if err != nil || it == nil {
		return err
	}
	defer it.Close()
	d, err := it.First()
	for ; d != nil; d, err = it.Next() {
		keys := pebble.KeyRange{Start: bytes.Clone(d.Start), End: bytes.Clone(d.End)}
		r.deletions = append(r.deletions, rangeDeletion{keys, r.seq(d.LargestSeqNum())})
	}
	return err
}

// seq returns the real sequence number of a key, given the number stored in the file. They differ for an ingested
// table, whose sequence number is not in its file.
func (r *tableReader) seq(stored pebble.SeqNum) pebble.SeqNum {
	if r.SmallestSeqNum == r.LargestSeqNum {
		return r.LargestSeqNum
	}
	return stored
}

// next moves to the next key that can be read.
func (r *tableReader) next() error {
	for bytes.Compare(r.from, r.span.End) < 0 {
		err := r.step()
		if !pebble.IsCorruptionError(err) {
			return err
		}
		if err := r.skipBlock(); err != nil {
			return err
		}
	}
	r.key = sstable.InternalKey{}
	return nil
}

// step moves to the next key, or to the first one at or above r.from if there is no iterator.
func (r *tableReader) step() error {
	r.key = sstable.InternalKey{}
	if r.it != nil {
		if kv := r.it.Next(); kv != nil {
			r.enter(kv.K, kv.LazyValue())
		}
		return r.it.Error()
	}
	it, err := r.file.NewIter(sstable.NoTransforms, nil, r.span.End, sstable.TableBlobContext{References: r.references})
	if err != nil {
		return err
	}
	r.it = it
	if kv := it.SeekGE(r.from, 0); kv != nil {
		r.enter(kv.K, kv.LazyValue())
	}
	return it.Error()
}

func (r *tableReader) enter(key sstable.InternalKey, value pebble.LazyValue) {
	key.SetSeqNum(r.seq(key.SeqNum()))
	r.key, r.value, r.from = key, value, append(append(r.from[:0], key.UserKey...), 0)
}

// skipBlock records that the block at r.from is lost, and moves past it. If the index cannot be read, the whole rest
// of the table counts as lost.
func (r *tableReader) skipBlock() (err error) {
	if r.it != nil {
		r.it.Close() // its error is known
		r.it = nil
	}
	if r.blockEnds == nil {
		if r.blockEnds, err = blockEnds(r.file); ignoreDamage(err) != nil {
			return err
		}
	}
	end := r.span.End
	if i := slices.IndexFunc(r.blockEnds, func(key []byte) bool { return bytes.Compare(key, r.from) > 0 }); i >= 0 {
		end = minKey(end, r.blockEnds[i])
	}
	r.lost = append(r.lost, pebble.KeyRange{Start: r.from, End: end})
	r.from = bytes.Clone(end)
	return nil
}

// blockEnds returns a key above the last one of each block of a table, from its index. A search for the end of the damage
// would be slow: at each block with a wrong checksum Pebble tests which bit may have flipped, for up to a second.
func blockEnds(table *sstable.Reader) (ends [][]byte, err error) {
	layout, err := table.Layout()
	if err != nil {
		return nil, err
	}
	if !layout.Format.BlockColumnar() { // no release has written such a table
		return nil, fmt.Errorf("table of format %v", layout.Format)
	}
	for _, at := range layout.Index {
		index, err := table.BlockReader().Read(context.Background(), block.NoReadEnv, nil, at, blockkind.SSTableIndex,
			func(*block.Metadata, []byte) error { return nil })
		if err != nil {
			return nil, err
		}
		var it colblk.IndexIter
		err = it.Init(table.Comparer, index.BlockData(), sstable.NoTransforms)
		for valid := err == nil && it.First(); valid; valid = it.Next() {
			ends = append(ends, keyAfter(it.Separator()))
		}
		index.Release()
		if err != nil {
			return nil, err
		}
	}
	return ends, nil
}

func (r *tableReader) close() {
	if r.it != nil {
		r.it.Close() // the method next has already returned the iterator's error
	}
	if r.file != nil {
		r.file.Close() // it was only read
	}
	r.it, r.file, r.blockEnds = nil, nil, nil
}

func (r *tableReader) damaged() bool { return r.lostDeletions || len(r.lost) > 0 }

// deletes reports whether a range deletion of the table hides a key of another table.
func (r *tableReader) deletes(key sstable.InternalKey) bool {
	i := sort.Search(len(r.deletions), func(i int) bool { return bytes.Compare(r.deletions[i].End, key.UserKey) > 0 })
	return i < len(r.deletions) && r.deletions[i].seq > key.SeqNum() && contains(r.deletions[i].KeyRange, key.UserKey) && contains(r.span, key.UserKey)
}

// mayHaveReplaced reports whether the table's lost blocks may have deleted or overwritten a key.
func (r *tableReader) mayHaveReplaced(key sstable.InternalKey) bool {
	if key.SeqNum() >= r.LargestSeqNum || !contains(r.span, key.UserKey) {
		return false
	}
	stream, id := format.SplitEntryKey(key.UserKey)
	_, has := r.ends[stream]
	return r.lostDeletions || (has || r.ends == nil) && r.hasLost(stream, id, id)
}

// mayHaveDeleted is like mayHaveReplaced, but considers only deletions, with or without a new value. The store deletes
// a key before it gives the key other entries, so a plain Set cannot have changed an entry.
func (r *tableReader) mayHaveDeleted(key sstable.InternalKey) bool {
	stream, id := format.SplitEntryKey(key.UserKey)
	return r.mayHaveReplaced(key) && (r.lostDeletions || r.deleted == nil || r.deleted[packKey{stream, id}])
}

// lastLost returns the highest entry in low..high that the table may have lost, or 0 if it has lost none of them.
func (r *tableReader) lastLost(stream replication.StreamID, low, high replication.EntryID) replication.EntryID {
	if r.ends != nil {
		high = min(high, r.ends[stream])
	}
	if low > high || !r.hasLost(stream, low, high) {
		return 0
	}
	return high
}

// hasLost reports whether some of the keys low..high of a stream cannot be read.
func (r *tableReader) hasLost(stream replication.StreamID, low, high replication.EntryID) bool {
	first, last := format.AppendEntryKey(nil, stream, low), format.AppendEntryKey(nil, stream, high)
	return slices.ContainsFunc(r.lost, func(lost pebble.KeyRange) bool {
		return bytes.Compare(lost.Start, last) <= 0 && bytes.Compare(first, lost.End) < 0
	})
}
