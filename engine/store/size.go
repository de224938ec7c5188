package store

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"

	"github.com/walle-log/walle/replication"
)

// DiskUsage estimates how many bytes a stream's entries take on disk: in tables, and in
// the log for entries that are in no table yet.
func (s *Store) DiskUsage(stream replication.StreamID) (uint64, error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.users.leave()
	all := entriesUpTo(stream, lastEntryID)
	size, err := s.db.EstimateDiskUsage(all.Start, all.End)
	if err != nil {
		return 0, err
	}
	logged, err := s.afterTables(all.Start, all.End)
	if err != nil {
		return 0, err
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: logged, UpperBound: all.End})
	if err != nil {
		return 0, err
	}
	for valid := it.First(); valid; valid = it.Next() {
		size += uint64(len(it.Value()))
	}
	return size, it.Close()
}

// SeekSize returns the first entry of from..to from which on the stream takes at most so many
// bytes in tables; to if even that entry takes more. Streams are trimmed by the result, so
// it rather counts too little. Entries that are only in the log count as they will once they are
// compressed: a new replica may have the whole stream there.
func (s *Store) SeekSize(stream replication.StreamID, from, to replication.EntryID, bytes uint64) (replication.EntryID, error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.users.leave()
	end := appendEntryKeyAfter(nil, stream, lastEntryID)
	logged, err := s.afterTables(appendEntryKey(nil, stream, from), end)
	if err != nil {
		return 0, err
	}
	beyond, left, err := s.fitCompressed(logged, end, bytes)
	if err != nil || beyond > 0 {
		return min(beyond+1, to), err
	}
	for mid := from; from < to; mid = from + (to-from)/2 { // mostly all entries fit
		used, err := s.tableBytes(appendEntryKey(nil, stream, mid), logged) // no further: the log may be flushed by now
		switch {
		case err != nil:
			return 0, err
		case used > left:
			from = mid + 1
		default:
			to = mid
		}
	}
	return from, nil
}

// afterTables returns the key after the last one of low..high that is in a table; low if none is.
func (s *Store) afterTables(low, high []byte) ([]byte, error) {
	tables, err := s.db.NewIter(&pebble.IterOptions{LowerBound: low, UpperBound: high, OnlyReadGuaranteedDurable: true})
	if err != nil {
		return nil, err
	}
	if tables.Last() {
		low = append(bytes.Clone(tables.Key()), 0)
	}
	return low, tables.Close()
}

// tableBytes estimates the space of the keys low..high in tables. Pebble also counts each table's block at
// high, which may hold a large entry of another stream. tableBytes leaves those blocks out.
func (s *Store) tableBytes(low, high []byte) (uint64, error) {
	if bytes.Compare(low, high) >= 0 {
		return 0, nil
	}
	with, err := s.db.EstimateDiskUsage(low, high)
	if err != nil {
		return 0, err
	}
	shared, err := s.db.EstimateDiskUsage(high, high)
	return with - min(with, shared), err
}

// fitCompressed compresses the packs of low..high in blocks as a table does, from the last one down, until they
// take more than limit. It returns the highest entry that does not fit, or 0 and what is left of the limit.
func (s *Store) fitCompressed(low, high []byte, limit uint64) (beyond replication.EntryID, left uint64, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: low, UpperBound: high})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	compressor := block.MakeCompressor(block.FastestCompression)
	defer compressor.Close()
	type packEnd struct {
		last  replication.EntryID
		bytes uint64 // of the block, up to the end of this pack
	}
	var plain, compressed []byte
	var packs []packEnd
	for valid := it.Last(); valid; {
		for plain, packs = plain[:0], packs[:0]; valid && len(plain) < blockBytes; valid = it.Prev() {
			_, last := splitEntryKey(it.Key())
			plain = append(plain, it.Value()...)
			packs = append(packs, packEnd{last, uint64(len(plain))})
		}
		_, compressed = compressor.Compress(compressed[:0], plain, blockkind.SSTableData)
		for _, p := range packs {
			if p.bytes*uint64(len(compressed))/max(1, uint64(len(plain))) > limit {
				return p.last, 0, nil
			}
		}
		limit -= min(limit, uint64(len(compressed)))
	}
	return 0, limit, nil
}
