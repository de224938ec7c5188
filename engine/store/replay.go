package store

import (
	"fmt"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/engine/store/journal"
	"github.com/walle-log/walle/engine/store/synced"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/incarnation"
)

func newJournaled(s *Store) *journaled {
	j := &journaled{store: s, packs: newOpenPacks(), dir: journal.Dir{FS: s.files.disk, Path: s.dir.File(datadir.DatabaseName)}}
	j.checkpoints.journaled = j
	return j
}

// BeginJournal ends Config.WithoutJournal. From then on release 0.3 refuses the directory. An error other than
// ErrClosed means that the store has failed.
func (s *Store) BeginJournal() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	if s.journaled.Load() != nil {
		return nil
	}
	s.switching.Lock()
	defer s.switching.Unlock()
	if err := s.flush(); err != nil { // so that writes wait only for a short one
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.journaled.Load() != nil {
		return nil
	}
	if err := newJournaled(s).create(); err != nil {
		return s.failure.fail(fmt.Errorf("begin the journal: %w", err))
	}
	return nil
}

// create replaces Pebble's log by an empty journal. The stamp decides which of them counts after a crash. When it
// changes, everything is in tables.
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
	if err := s.dir.SetJournal(); err != nil {
		return err
	}
	s.logs.Discard.Store(true)
	for stream := range s.extents { // see format.CommitValue.End
		if err := j.writeToPebble(replication.Write{Stream: stream}); err != nil {
			return err
		}
	}
	if err := s.flush(); err != nil { // Pebble closes its last real log
		return err
	}
	if err := synced.RemoveLogs(s.files.disk, j.dir.Path); err != nil {
		s.config.Logger.Warn("old logs stay on the disk until the next start", "error", err)
	}
	return j.startWriting(start)
}

// check finds the changes since the last checkpoint, before the database is opened. It returns the start of the
// segment after them, or an error if the journal is damaged.
func (j *journaled) check() (next journal.Start, err error) {
	saved, err := readStart(j.dir.Path, j.store.files.options)
	if err != nil {
		return next, err
	}
	sealed, err := synced.ReadEnd(j.dir.FS, j.dir.Path, synced.JournalSlot)
	if err != nil {
		return next, err
	}
	if sealed.Number != saved.Journal {
		j.store.config.Logger.Warn("the journal may be incomplete, since its seal is missing: if it was cut, streams end " +
			"at different moments, dropped ones may be back, and terms and entry ids may be issued again")
	}
	j.id, j.checkpoints.saved = saved.Journal, saved
	return j.dir.Check(saved, uint64(sealed.Of(saved.Journal)))
}

// recover applies the changes that check has found (S3), and makes a new checkpoint. A store that is read-only keeps
// them in a batch that it never commits.
func (j *journaled) recover(next journal.Start) error {
	s := j.store
	s.found = incarnation.Mark(next.Record)
	if s.config.ReadOnly {
		s.reader = s.db.NewIndexedBatch()
		return j.replay(next.Record)
	}
	if err := j.dir.Sync(); err != nil { // S2
		return err
	}
	if err := j.sealAt(next.Record); err != nil {
		return err
	}
	if err := j.replay(next.Record); err != nil {
		return err
	}
	if err := j.checkpoints.save(next); err != nil {
		return err
	}
	return j.startWriting(next)
}

// replay runs before the store has users, so it does not hold Store.writing.
func (j *journaled) replay(end uint64) error {
	j.store.replaying = true
	defer func() { j.store.replaying = false }()
	err := j.dir.Replay(j.checkpoints.saved, end, func(record []byte) error {
		c, err := format.DecodeChange(record)
		if err != nil {
			return fmt.Errorf("a record of the journal: %w", err)
		}
		return j.apply(&c)
	})
	if err != nil {
		return err
	}
	defer j.store.trims.replayed()
	return j.checkpoints.closeAndRelease(j.packs.streams())
}

func (j *journaled) startWriting(start journal.Start) (err error) {
	j.packs = j.store.open
	j.writer, err = j.dir.NewWriter(start)
	if err != nil {
		return err
	}
	if limit := j.store.config.MaxMemTableBytes; limit > 0 {
		j.writer.MaxSpare = int(limit / 4)
	}
	j.checkpoints.start()
	j.store.journaled.Store(j)
	return nil
}
