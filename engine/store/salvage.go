package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/replication"
)

// damagedFiles are the files of the database in which damage was found. For blob files, see replaceBlob.
//
// Writing a damaged entry again does not repair its table. Pebble merges all versions of a
// key from all tables, so a scan still fails on the damaged block below the new entry. Nor
// can a compaction get past that block, so the levels above fill up until writes stop. So
// the whole table is replaced. Pebble can only replace a span of keys in all its tables at once, so
// every key between the table's first and last one is copied to a new table, from whichever file has it:
// see entryCopier and valueCopier. Only the entries in damaged blocks are missing afterwards,
// and the replica fetches them like any damaged entry.
//
// A replica must never come back with a shorter log, or with older promises, than it had. So
// what may have been the end of a log is replaced by an entry that cannot be read, and a state
// by that in memory, or by a lostValue. These are in the new table, so no crash can separate
// them from the loss. Load takes such a replica for damaged, as it did before, and so do the
// earlier releases.
//
// No entries change meanwhile, since Store.writing is held. Apply replaces tables before its own writes. A read that
// has failed does so too, and tries again: its entries may be intact in another table, and would become a gap.
type damagedFiles struct {
	due   atomic.Bool           // some table is due for replacement
	found atomic.Uint64         // how many files have been reported
	gone  atomic.Uint64         // how many reported tables have been replaced
	stays atomic.Pointer[error] // why a table could not be replaced; nil if all could
	mu    sync.Mutex            // guards below
	files map[string]*damagedFile
}

// damagedFile is a table or a blob file.
type damagedFile struct {
	path     string
	low      []byte // the lowest key of a table
	high     []byte // above its highest key
	blob     blobID // 0 for a table
	due      bool
	failures int
	rest     int // how many more reports to ignore before the next try
}

// report records damage, which is reported at every read of the file.
// news is true for the first report of a file. If a file could not be replaced, report
// makes it due again at growing intervals: the obstacle may be gone.
func (d *damagedFiles) report(file damagedFile) (news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := fmt.Sprintf("%s %x", file.path, file.low)
	t := d.files[name]
	if news = t == nil; news {
		file.low, t = bytes.Clone(file.low), &file
		if d.files == nil {
			d.files = make(map[string]*damagedFile)
		}
		d.files[name] = t
		d.found.Add(1)
	}
	if t.rest > 0 {
		t.rest--
		return news
	}
	t.due = true
	d.due.Store(true)
	return news
}

// take returns the tables that are due for replacement. Those with states come first, since the
// others need them: see entryCopier. Blob files come last, since they need the keys.
func (d *damagedFiles) take() []*damagedFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	var due []*damagedFile
	for _, t := range d.files {
		if t.due {
			due = append(due, t)
		}
	}
	d.due.Store(false)
	slices.SortFunc(due, func(a, b *damagedFile) int { return cmp.Or(cmp.Compare(a.blob, b.blob), bytes.Compare(a.low, b.low)) })
	return due
}

// done records that t was replaced, or why it could not be.
func (d *damagedFiles) done(t *damagedFile, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	t.due = false
	if err != nil {
		err = fmt.Errorf("the damaged file %s cannot be replaced: %w", t.path, err)
		d.stays.Store(&err)
		t.failures = min(t.failures+1, 16)
		t.rest = 1 << t.failures
		return
	}
	d.gone.Add(1)
	stays := false
	for name, other := range d.files {
		if other == t {
			delete(d.files, name)
		} else {
			stays = stays || other.failures > 0
		}
	}
	if !stays {
		d.stays.Store(nil)
	}
}

// replaceDamaged replaces the tables in which damage was found. A table that cannot be
// replaced stays, and its entries stay damaged.
func (s *Store) replaceDamaged() {
	for _, t := range s.damaged.take() {
		replace, kind := s.replaceTable, "table"
		if t.blob != 0 {
			replace, kind = s.replaceBlob, "blob file"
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
func (s *Store) replaceIfDue() {
	if s.damaged.due.Load() {
		if s.replaying {
			s.rememberAll()
		}
		s.replaceDamaged()
	}
}

// replacedSince replaces the tables that are due, for a read that has failed. It reports whether the read is worth
// another try: gone is damagedFiles.gone from before it began.
func (s *Store) replacedSince(gone uint64) bool {
	if s.config.ReadOnly || s.failure.first() != nil {
		return false
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	s.replaceDamaged()
	return s.damaged.gone.Load() > gone
}

// findDamageAtCuts reads the packs that writes cut in two, so that a damaged table in the way is replaced
// first. erase cannot keep the lower part of a pack that it cannot read.
func (s *Store) findDamageAtCuts(writes []replication.Write) {
	for i := range writes {
		w := &writes[i]
		if w.Truncate && w.Above < lastEntryID {
			s.touch(w.Stream, w.Above+1)
		}
		if len(w.Entries) > 0 {
			s.touch(w.Stream, w.Entries[0].ID)
		}
	}
}

// touch reads the packs of an entry and of the one before it, if the entry may be stored.
// Pebble reports any damage to damagedFiles.
func (s *Store) touch(stream replication.StreamID, id replication.EntryID) {
	if e, known := s.extents[stream]; known && id > e.high {
		return
	}
	for _, id := range []replication.EntryID{id - 1, id} {
		if c, err := s.newCursor(s.db, stream, id, lastEntryID); err == nil {
			c.enter(c.it.First(), id)
			c.it.Close() // the write will meet the same error
		}
	}
}

// checkStays fails the store if a damaged table stays and compactions can no longer make room for
// writes because of it. Pebble would let the next writes wait, without an end and without an error.
func (s *Store) checkStays() error {
	why := s.damaged.stays.Load()
	if why == nil || s.db.Metrics().Levels[0].Sublevels < maxSublevels-maxMemTables {
		return nil
	}
	return s.failure.fail(fmt.Errorf("compactions cannot go on: %w", *why))
}

// replaceTable replaces everything between a table's first and last key by what can be
// read there, unless the table is gone already.
func (s *Store) replaceTable(t *damagedFile) (replaced bool, err error) {
	if !s.inUse(t) {
		return false, nil
	}
	return true, s.replaceKeysOf(t)
}

func (s *Store) replaceKeysOf(t *damagedFile) error {
	if t.low[0] == metaSpace {
		return errors.New("it holds records of the node, which must not be lost")
	}
	if err := s.dir.Keep(t.path); err != nil {
		return err
	}
	span := pebble.KeyRange{Start: t.low, End: t.high}
	if t.low[0] != entrySpace {
		return s.replaceSpan(span, func(to *sstable.Writer) (int, error) {
			c := valueCopier{store: s, table: t, to: to, next: t.low}
			err := c.run()
			return c.keys, err
		})
	}
	if err := s.db.Flush(); err != nil { // copyEntries reads only tables
		return err
	}
	for {
		err := s.replaceSpan(span, func(to *sstable.Writer) (int, error) { return s.copyEntries(span, to) })
		wider, ok := errors.AsType[*widerDamage](err)
		if !ok {
			return err
		}
		span = wider.span
	}
}

// replaceSpan puts the keys that write writes in the place of a span.
func (s *Store) replaceSpan(span pebble.KeyRange, write func(*sstable.Writer) (keys int, err error)) error {
	size, err := s.tableBytes(span.Start, span.End)
	if err == nil {
		err = s.checkRoomFor(size)
	}
	if err != nil {
		return err
	}
	path := s.dir.File(datadir.SalvageName)
	file, err := s.disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer s.disk.Remove(path) // if this fails, the next replacement overwrites the file
	format := s.db.FormatMajorVersion().MaxTableFormat()
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), s.options.MakeWriterOptions(0, format))
	keys, err := write(w)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	if keys == 0 {
		return s.excise(span)
	}
	return s.excise(span, path)
}

// checkRoomFor returns an error if a copy of so many bytes would fill the disk, which would end the process.
func (s *Store) checkRoomFor(size uint64) error {
	usage, err := s.config.FS.GetDiskUsage(s.config.Dir)
	if need := size + lastReserve(s.space.reserve); err == nil && usage.AvailBytes < need {
		return fmt.Errorf("that needs %d free bytes, and the disk has %d", need, usage.AvailBytes)
	}
	return nil
}

// inUse reports whether a table is still part of the database. A read that began before it was replaced may report it again.
func (s *Store) inUse(t *damagedFile) bool {
	l, err := s.layoutOf(pebble.KeyRange{Start: t.low, End: t.high})
	if err != nil {
		return true
	}
	defer l.close()
	return slices.ContainsFunc(l.tables, func(live table) bool { return live.path == t.path })
}

// ignoreDamage returns nil if err reports damage: Close repeats errors that reads have
// returned already.
func ignoreDamage(err error) error {
	if pebble.IsCorruptionError(revealed(err)) {
		return nil
	}
	return err
}
