package store

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
)

// Reread reads the blocks with the entries from..to of a stream from their files. A scan may get them from the block
// cache, which hides later damage. Reread replaces a damaged table and returns a CorruptError; a scan then shows which
// entries are lost. It also fails if a compaction deletes a table meanwhile.
func (s *Store) Reread(stream replication.StreamID, from, to replication.EntryID) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	// The key of the pack with entry to may be above that entry.
	span := pebble.KeyRange{Start: appendEntryKey(nil, stream, from), End: appendEntryKeyAfter(nil, stream, lastEntryID)}
	last := appendEntryKey(nil, stream, to)
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(span.Start, span.End))
	if err != nil {
		return err
	}
	for level, tables := range levels {
		for _, t := range tables {
			if err := s.rereadTable(&t, span, last); errors.Is(err, errBadBlock) {
				return &CorruptError{Stream: stream, Entry: from, Err: err}
			} else if err != nil {
				return err
			}
			if level > 0 && bytes.Compare(t.Smallest.UserKey, last) >= 0 {
				break // the tables of these levels are in order
			}
		}
	}
	return nil
}

var errBadBlock = errors.New("a block cannot be read")

// rereadTable reads a table's keys in span, up to the first one at or above last.
func (s *Store) rereadTable(t *pebble.SSTableInfo, span pebble.KeyRange, last []byte) error {
	r := s.newTableReader(t, span)
	defer r.close()
	err := r.open(s)
	for err == nil && !r.damaged() && r.key.UserKey != nil && bytes.Compare(r.key.UserKey, last) < 0 {
		err = r.next()
	}
	if err != nil || !r.damaged() {
		return err
	}
	info := pebble.DataCorruptionInfo{Path: r.path}
	info.Bounds.Start, info.Bounds.End.Key = t.Smallest.UserKey, t.Largest.UserKey
	s.damaged.report(info)
	s.replacedSince(0)
	return fmt.Errorf("%s: %w", r.path, errBadBlock)
}
