package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
)

// A running store hides damage: scans get blocks from the cache, the newest writes are in memory, and only Open
// reads the log and the manifest. The methods here read the files themselves. They replace a damaged table, and a scan
// then shows which entries are lost.

// Reread reads the blocks with the entries from..to of a stream. It returns a CorruptError if one was damaged.
func (s *Store) Reread(stream replication.StreamID, from, to replication.EntryID) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	// The key of the pack with entry to may be above that entry.
	span := pebble.KeyRange{Start: appendEntryKey(nil, stream, from), End: appendEntryKeyAfter(nil, stream, lastEntryID)}
	last := appendEntryKey(nil, stream, to)
	below := func(r *tableReader) bool { return bytes.Compare(r.key.UserKey, last) < 0 }
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(span.Start, span.End))
	if err != nil {
		return err
	}
	for level, tables := range levels {
		for _, t := range tables {
			if damaged, err := s.rereadTable(&t, span, below); damaged {
				return &CorruptError{Stream: stream, Entry: from, Err: errBadBlock(s.tablePath(&t))}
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

// RereadStart reads what the next start needs: the log, the manifest, the node's records and the states of its replicas.
// It writes a damaged log or state again from memory, and returns a DirectoryError for other damage.
func (s *Store) RereadStart() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	check := func() error { return checkDatabase(s.config.FS, s.dir.file(databaseName)) }
	if check() != nil && check() != nil { // a write during the check can look like damage
		if err := s.db.Flush(); err != nil {
			return err
		}
		if err := check(); err != nil {
			return s.dir.refuseDatabase(err)
		}
		s.config.Logger.Warn("replaced a damaged log")
	}
	span := pebble.KeyRange{Start: []byte{metaSpace}, End: []byte{entrySpace}}
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(span.Start, span.End))
	if err != nil {
		return err
	}
	for _, t := range slices.Concat(levels...) {
		if _, err := s.rereadTable(&t, span, func(*tableReader) bool { return true }); err != nil {
			return s.dir.refuseDatabase(err)
		}
	}
	return nil
}

// RereadSome reads the entries of randomly chosen tables, about twice as much as the cache can hold. In a small store
// that is everything, and in a large one most scans reach the files anyway. It calls pace with the size of each value,
// and stops if that returns false.
func (s *Store) RereadSome(pace func(bytes int) bool) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	span := pebble.KeyRange{Start: []byte{entrySpace}, End: []byte{entrySpace + 1}}
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(span.Start, span.End))
	tables := slices.Concat(levels...)
	rand.Shuffle(len(tables), func(i, j int) { tables[i], tables[j] = tables[j], tables[i] })
	going := true
	more := func(r *tableReader) bool { going = pace(len(r.value)); return going }
	for i, left := 0, 2*s.options.CacheSize; i < len(tables) && left > 0 && going; i++ {
		_, failed := s.rereadTable(&tables[i], span, more)
		left, err = left-int64(tables[i].Size), errors.Join(err, failed)
	}
	return err
}

func errBadBlock(path string) error { return fmt.Errorf("%s: a block cannot be read", path) }

// rereadTable reads a table's keys in span, until more returns false for one. Damage is an error only if the table
// cannot be replaced.
func (s *Store) rereadTable(
	t *pebble.SSTableInfo, span pebble.KeyRange, more func(*tableReader) bool,
) (damaged bool, err error) {
	r := s.newTableReader(t, span)
	defer r.close()
	err = r.open(s)
	for err == nil && !r.damaged() && r.key.UserKey != nil && more(r) {
		err = r.next()
	}
	inUse := func() bool { return s.inUse(&damagedTable{path: r.path, low: r.bounds.Start, high: r.bounds.End}) }
	switch {
	case oserror.IsNotExist(err) && !inUse(): // a compaction has written its keys anew
		return false, nil
	case err != nil || !r.damaged():
		return false, err
	}
	info := pebble.DataCorruptionInfo{Path: r.path}
	info.Bounds.Start, info.Bounds.End.Key = t.Smallest.UserKey, t.Largest.UserKey
	s.damaged.report(info)
	if s.replacedSince(0); inUse() {
		return true, errBadBlock(r.path)
	}
	return true, nil
}
