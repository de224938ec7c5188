package store

import (
	"fmt"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/engine/store/journal"
	"github.com/walle-log/walle/engine/store/synced"
	"github.com/walle-log/walle/replication/incarnation"
)

func newJournaled(s *Store) *journaled {
	j := &journaled{store: s, packs: newOpenPacks(), dir: journal.Dir{FS: s.files.disk, Path: s.dir.File(datadir.DatabaseName)}}
	j.checkpoints.journaled = j
	return j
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

// recover applies the changes that the method check has found (S3), and makes a new checkpoint. A read-only store keeps
// the changes in a batch that it never commits.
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
