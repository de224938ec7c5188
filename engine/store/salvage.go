package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// salvager replaces damaged files with copies of what can still be read. This comment is about tables. For blob
// files, see replaceBlob.
//
// Writing a damaged entry again does not repair its table. Pebble merges all versions of a key from all tables, so a
// scan still fails on the damaged block below the new entry. A compaction cannot get past that block either, so the
// levels above fill up until writes stop.
//
// So the salvager replaces the whole table. Pebble can only replace a span of keys in all its tables at once.
// Therefore every key between the table's first and last key is copied to a new table, from whichever file has it:
// see entryCopier and valueCopier. Afterwards only the entries of the damaged blocks are missing, and the replica
// fetches them like any damaged entry.
//
// A replica must never come back with a shorter log, or with older promises, than it had. So if a lost entry may have
// been the end of a log, the salvager stores an unreadable entry in its place. A lost state is replaced by the copy
// in memory, or by a lostValue. These substitutes are in the new table, so a crash cannot leave the loss without
// them. Load then still reports the replica as damaged, and so do earlier releases.
//
// No entries change during a salvage, since Store.writing is held. Apply replaces damaged tables before its own writes.
// A read that has failed replaces them too, and then tries again, because the wanted entries may be intact in another
// table. Without the second try, the replica would needlessly fetch those entries from other members.
type salvager struct{ store *Store }

// replaceDamaged replaces the tables in which damage was found. A table that cannot be
// replaced stays, and its entries stay damaged.
func (v *salvager) replaceDamaged() {
	s := v.store
	for _, t := range s.damaged.take() {
		replace, kind := v.replaceTable, "table"
		if t.blob != 0 {
			replace, kind = v.replaceBlob, "blob file"
		}
		replaced, err := replace(t)
		s.damaged.done(t, err)
		if err != nil {
			s.config.Logger.Error("cannot replace a damaged "+kind, "file", t.path, "error", err.Error())
		} else if replaced {
			s.scheduler.resume()
			s.config.Logger.Warn("replaced a damaged "+kind, "file", t.path, "kept_in", s.dir.File(datadir.DamagedName))
		}
	}
}

// replaceIfDue replaces the tables that are due, before a write.
func (v *salvager) replaceIfDue() {
	if v.store.damaged.due.Load() {
		if v.store.replaying {
			v.store.rememberAll()
		}
		v.replaceDamaged()
	}
}

// replacedSince replaces the tables that are due, on behalf of a read that has failed. It reports whether the read is
// worth another try. The parameter gone is the value of damagedFiles.gone from before the read.
func (v *salvager) replacedSince(gone uint64) bool {
	s := v.store
	if s.config.ReadOnly || s.failure.first() != nil {
		return false
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	v.replaceDamaged()
	return s.damaged.gone.Load() > gone
}

// findDamageAtCuts reads the packs that the writes will split, so that a damaged table in the way is replaced first.
// Otherwise filling.erase could not read such a pack, and would lose the entries of the pack that should stay.
func (v *salvager) findDamageAtCuts(writes []replication.Write) {
	for i := range writes {
		w := &writes[i]
		if w.Truncate && w.Above < format.LastEntryID {
			v.touch(w.Stream, w.Above+1)
		}
		if len(w.Entries) > 0 {
			v.touch(w.Stream, w.Entries[0].ID)
		}
	}
}

// touch reads the packs that hold an entry and the entry before it, if the entry may be stored. Pebble reports any
// damage to damagedFiles.
func (v *salvager) touch(stream replication.StreamID, id replication.EntryID) {
	if e, known := v.store.extents[stream]; known && id > e.high {
		return
	}
	for _, id := range []replication.EntryID{id - 1, id} {
		if c, err := v.store.newCursor(v.store.db, stream, id, format.LastEntryID); err == nil {
			c.enter(c.it.First(), id)
			c.it.Close() // the write will meet the same error
		}
	}
}

// checkStays fails the store if a damaged table cannot be replaced, and blocks compactions so much that writes are
// about to stall. Otherwise the next writes would wait for ever, without an error.
func (v *salvager) checkStays() error {
	why := v.store.damaged.stays.Load()
	if why == nil || v.store.db.Metrics().Levels[0].Sublevels < maxSublevels-maxMemTables {
		return nil
	}
	return v.store.failure.fail(fmt.Errorf("compactions cannot go on: %w", *why))
}

// replaceTable replaces everything between a table's first and last key by what can be
// read there, unless the table is gone already.
func (v *salvager) replaceTable(t *damagedFile) (replaced bool, err error) {
	if !v.store.files.inUse(t) {
		return false, nil
	}
	return true, v.replaceKeysOf(t)
}

func (v *salvager) replaceKeysOf(t *damagedFile) error {
	if t.low[0] == format.MetaSpace {
		return errors.New("it holds records of the node, which must not be lost")
	}
	if err := v.store.dir.Keep(t.path); err != nil {
		return err
	}
	span := pebble.KeyRange{Start: t.low, End: t.high}
	if t.low[0] != format.EntrySpace {
		return v.replaceSpan(span, func(to *sstable.Writer) (int, error) {
			c := valueCopier{store: v.store, table: t, to: to, next: t.low}
			err := c.run()
			return c.keys, err
		})
	}
	if err := v.store.db.Flush(); err != nil { // copyEntries reads only tables
		return err
	}
	for {
		err := v.replaceSpan(span, func(to *sstable.Writer) (int, error) { return v.copyEntries(span, to) })
		wider, ok := errors.AsType[*widerDamage](err)
		if !ok {
			return err
		}
		span = wider.span
	}
}

// replaceSpan replaces a span of the database with the keys that the function write adds to a new table.
func (v *salvager) replaceSpan(span pebble.KeyRange, write func(*sstable.Writer) (keys int, err error)) error {
	s := v.store
	size, err := s.files.tableBytes(span.Start, span.End)
	if err == nil {
		err = v.checkRoomFor(size)
	}
	if err != nil {
		return err
	}
	path := s.dir.File(datadir.SalvageName)
	file, err := s.files.disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer s.files.disk.Remove(path) // if this fails, the next replacement overwrites the file
	tableFormat := s.db.FormatMajorVersion().MaxTableFormat()
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), s.files.options.MakeWriterOptions(0, tableFormat))
	keys, err := write(w)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	if keys == 0 {
		return s.files.excise(span)
	}
	return s.files.excise(span, path)
}

// checkRoomFor returns an error if a copy of the given size would fill the disk, which would end the process.
func (v *salvager) checkRoomFor(size uint64) error {
	usage, err := v.store.config.FS.GetDiskUsage(v.store.config.Dir)
	if need := size + lastReserve(v.store.space.reserve); err == nil && usage.AvailBytes < need {
		return fmt.Errorf("that needs %d free bytes, and the disk has %d", need, usage.AvailBytes)
	}
	return nil
}

// ignoreDamage returns nil if err reports damage: Close repeats errors that reads have
// returned already.
func ignoreDamage(err error) error {
	if pebble.IsCorruptionError(revealed(err)) {
		return nil
	}
	return err
}
