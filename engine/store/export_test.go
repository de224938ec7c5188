package store

import (
	"context"
	"time"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// InTables returns c, which with on keeps entries out of blob files until SeparateValues.
func (c Config) InTables(on bool) Config {
	c.valuesInTables = on
	return c
}

func (s *Store) SeparateValues() { s.separation.inTables.Store(false) }

// ClosePacksInTables ends the open packs if values stay in tables: release 0.2 made a pack of each write.
func (s *Store) ClosePacksInTables() error {
	if !s.separation.inTables.Load() {
		return nil
	}
	c := &s.journaled.Load().checkpoints
	c.running.Lock()
	defer c.running.Unlock()
	return c.closePacks()
}

// StoredEnd returns the last entry of a stream according to its record.
func (s *Store) StoredEnd(id replication.StreamID) replication.EntryID {
	v, _ := s.storedCommit(id)
	return v.End
}

// Flush writes everything to tables.
func (s *Store) Flush() error { return s.Checkpoint() }

// FlushMemtables is a flush that Pebble begins by itself, without a checkpoint.
func (s *Store) FlushMemtables() error { return s.flush() }

// Compact compacts all tables of entries.
func (s *Store) Compact() error {
	return s.db.Compact(context.Background(), allEntries.Start, allEntries.End, false)
}

// SmallTables returns the number of tables in level 0 that have states, commits or the node's records.
func (s *Store) SmallTables() (n int) {
	for _, sublevel := range s.db.DebugCurrentVersion().L0SublevelFiles {
		for t := range sublevel.All() {
			if t.Smallest().UserKey[0] < format.EntrySpace {
				n++
			}
		}
	}
	return n
}

// ReadForCache returns the bytes that speak for keeping the next flush in the page cache.
func (s *Store) ReadForCache() int64 { return s.pageCache.read.Load() }

// EndRest lets blob files be rewritten at once after a failure.
func (s *Store) EndRest() {
	if s.separation.restUntil.Load() != nil {
		s.separation.restUntil.Store(new(time.Time))
	}
}

// StopBackgroundCheckpoints leaves only the checkpoints that a caller waits for.
func (s *Store) StopBackgroundCheckpoints() {
	c := &s.journaled.Load().checkpoints
	c.stop()
	c.quit = make(chan struct{})
}

// Fail makes the store fail as if its disk had, which ends the calls that wait.
func (s *Store) Fail(err error) { s.failure.fail(err) }

// StreamsInMemory returns the length of the longest of the maps that the store keeps by stream.
func (s *Store) StreamsInMemory() int {
	s.writing.Lock()
	defer s.writing.Unlock()
	return max(len(s.extents), len(s.values), len(s.sizes.of), len(s.hot.bytes), len(s.open.streams()), len(s.trims.list()))
}

// ExciseStream cuts a stream's entries out of the tables, which may have those of other streams too.
func (s *Store) ExciseStream(id replication.StreamID) error {
	return s.files.excise(entriesUpTo(id, 1<<62))
}

// CompactStream compacts the tables with a stream's entries, but only down to the lowest level that has any, plus one.
func (s *Store) CompactStream(id replication.StreamID) error {
	span := entriesUpTo(id, 1<<62)
	return s.db.Compact(context.Background(), span.Start, span.End, false)
}

// CopyPacks writes a stream's packs again, like the first step of a merge.
func (s *Store) CopyPacks(id replication.StreamID) error {
	files := make(map[blobID]bool)
	for _, t := range s.reclaimer.entryTables() {
		for _, file := range t.blobs {
			files[file] = true
		}
	}
	return (&packCopier{store: s}).copy(context.Background(), entriesUpTo(id, 1<<62), files)
}
