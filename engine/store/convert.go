package store

import (
	"fmt"

	"github.com/walle-log/walle/engine/store/synced"
	"github.com/walle-log/walle/replication"
)

// beginJournal gives a directory its journal: a new directory, or one of release 0.3 or earlier, which made changes
// durable in Pebble's own log. Pebble has just replayed that log into tables.
//
// After a crash, the stamp (the file that holds the directory's format version) decides whether Pebble's log or the
// journal is replayed. At the moment when the stamp changes, all data is in tables, and both the log and the journal
// are empty. Until then Pebble's new log has to exist, or the next start would consider it lost.
func (s *Store) beginJournal() error {
	if err := newJournaled(s).create(); err != nil {
		return s.failure.fail(fmt.Errorf("begin the journal: %w", err))
	}
	return nil
}

func (j *journaled) create() error {
	s := j.store
	start, err := j.dir.Create(uint64(nextSeqNum(s.db))) // see Mark
	if err != nil {
		return err
	}
	j.id = start.Journal
	if err := j.checkpoints.save(start); err != nil {
		return err
	}
	if err := j.sealAt(start.Record); err != nil {
		return err
	}
	s.rememberAll()
	if err := s.dir.SetJournal(); err != nil {
		return err
	}
	// Record where each stream ends (format.CommitValue.End). Do that only after the stamp has changed, which keeps
	// release 0.3 from opening the directory. That release would take these values for damage.
	for stream := range s.extents {
		if err := j.writeToPebble(replication.Write{Stream: stream}); err != nil {
			return err
		}
	}
	if err := s.flush(); err != nil {
		return err
	}
	if err := synced.RemoveLogs(s.files.disk, j.dir.Path); err != nil {
		s.config.Logger.Warn("old logs stay on the disk until the next start", "error", err)
	}
	return j.startWriting(start)
}
