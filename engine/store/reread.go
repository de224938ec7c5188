package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/engine/store/synced"
	"github.com/walle-log/walle/replication"
)

// A running store hides damage: scans get blocks from the cache, the newest writes are in memory, and only Open reads
// the journal and the manifest. The methods here read the files themselves. They replace a damaged file, and a scan
// then shows which entries are lost.

// Reread reads the blocks with the entries from..to of a stream. It returns a CorruptError if one was damaged.
func (s *Store) Reread(stream replication.StreamID, from, to replication.EntryID) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	// A pack is stored under the key of its last entry, so the key of the last wanted pack may lie above the requested
	// range.
	span := pebble.KeyRange{Start: format.AppendEntryKey(nil, stream, from), End: format.AppendEntryKeyAfter(nil, stream, format.LastEntryID)}
	last := format.AppendEntryKey(nil, stream, to)
	l, err := s.files.layoutOf(span)
	if err != nil {
		return err
	}
	defer l.close()
	below := func(r *tableReader) bool { return bytes.Compare(r.key.UserKey, last) < 0 }
	finished := -1 // a level whose remaining tables all lie above last
	for _, t := range l.tables {
		if t.level == finished {
			continue
		}
		if t.level > 0 && bytes.Compare(t.Smallest.UserKey, last) >= 0 { // the tables of these levels are in order
			finished = t.level
		}
		if damaged, err := s.rereadTable(l, &t, span, below); damaged {
			return &CorruptError{Stream: stream, Entry: from, Err: errBadBlock(t.path)}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// DamageFound returns how many damaged files and bad sectors have been found since the start.
func (s *Store) DamageFound() uint64 { return s.damaged.found.Load() + s.sectors.Found() }

// RereadStart reads everything that the next start needs: the stamp, the journal, the manifest, the sizes of all files,
// the node's records and the states of its replicas. It rewrites a damaged journal or state from memory. For other
// damage it returns a datadir.Error.
func (s *Store) RereadStart() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	if _, err := datadir.Inspect(s.config.FS, s.config.Dir); err != nil {
		if refused, ok := errors.AsType[*datadir.Error](err); ok && refused.Kind != datadir.Unusable {
			refused.Kind = datadir.Damaged // without its stamp the directory would look foreign
		}
		return err
	}
	if err := s.files.checkFileSizes(); err != nil {
		return s.dir.RefuseDatabase(err)
	}
	check := func() error {
		path := s.dir.File(datadir.DatabaseName)
		if desc, err := pebble.Peek(path, s.config.FS); err != nil || !desc.Exists {
			return cmp.Or(err, errors.New("the marker of its manifest is missing"))
		}
		return errors.Join(synced.CheckDatabase(s.sectors, path, false), s.journaled.Load().checkpoints.reread())
	}
	damage := check()
	if damage != nil { // a write during the check can look like damage
		damage = check()
	}
	if damage != nil {
		if err := cmp.Or(s.Checkpoint(), s.Checkpoint()); err != nil { // one for each file of the journal
			return err
		}
		if err := check(); err != nil {
			return s.dir.RefuseDatabase(err)
		}
		s.config.Logger.Warn("replaced a damaged log", "error", firstLine(damage))
	}
	span := pebble.KeyRange{Start: []byte{format.MetaSpace}, End: []byte{format.EntrySpace}}
	l, err := s.files.layoutOf(span)
	if err != nil {
		return err
	}
	defer l.close()
	for _, t := range l.tables {
		if _, err := s.rereadTable(l, &t, span, func(*tableReader) bool { return true }); err != nil {
			return s.dir.RefuseDatabase(err)
		}
	}
	return nil
}

// RereadSome reads the entries of randomly chosen tables, about twice as much as the cache can hold. In a small store,
// that covers all tables. In a large store, most scans miss the cache, and so find damage by themselves.
//
// After each piece, it calls pace with the size of that piece, and stops if pace returns false. No file is open
// during that call, so a pause does not delay the freeing of space.
func (s *Store) RereadSome(pace func(bytes int) bool) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	l, err := s.files.layoutOf(allEntries)
	if err != nil {
		return err
	}
	l.close()
	rand.Shuffle(len(l.tables), func(i, j int) { l.tables[i], l.tables[j] = l.tables[j], l.tables[i] })
	left := 2 * s.files.options.CacheSize
	for _, t := range l.tables {
		for rest := t.bounds(); contains(rest, rest.Start); {
			read, next, failed := s.rereadPiece(&t, rest)
			err, rest.Start, left = errors.Join(err, failed), next, left-int64(read)
			if !pace(read) || left <= 0 {
				return err
			}
		}
	}
	return err
}

// rereadPieceBytes is how much RereadSome reads at a time. It opens the table again for each piece.
const rereadPieceBytes = 1 << 20

// rereadPiece reads the first entries of a table within a span, and returns the key at which to continue. That is the end
// of the span if the table is finished, or is no longer a part of the database.
func (s *Store) rereadPiece(t *table, span pebble.KeyRange) (read int, next []byte, err error) {
	next = span.End
	l, err := s.files.layoutOf(span)
	if err != nil {
		return 0, next, err
	}
	defer l.close()
	i := slices.IndexFunc(l.tables, func(live table) bool { return live.FileNum == t.FileNum })
	if i < 0 {
		return 0, next, nil
	}
	_, err = s.rereadTable(l, &l.tables[i], span, func(r *tableReader) bool {
		read += r.value.Len() + keyEffort
		if read >= rereadPieceBytes {
			next = bytes.Clone(r.from)
		}
		return read < rereadPieceBytes
	})
	return read, next, err
}

func errBadBlock(path string) error {
	return fmt.Errorf("%s: a block of it or of its blob files cannot be read", path)
}

// rereadTable reads a table's keys in span and their values, until the function more returns false for a key. Damage
// is an error only if the file cannot be replaced.
func (s *Store) rereadTable(l *layout, t *table, span pebble.KeyRange, more func(*tableReader) bool) (damaged bool, err error) {
	r, blobs := newTableReader(t, span), s.files.newBlobReader(l)
	defer r.close()
	defer blobs.close()
	for err = r.open(&s.files); err == nil && !r.damaged() && r.key.UserKey != nil; err = r.next() {
		if _, _, err = blobs.read(r.value); err != nil || !more(r) {
			break
		}
	}
	if err != nil || !r.damaged() && len(blobs.lost) == 0 {
		return false, err
	}
	file := damagedFile{path: t.path, low: t.Smallest.UserKey, high: keyAfter(t.Largest.UserKey)}
	if r.damaged() {
		s.damaged.report(file)
	}
	s.salvager.replacedSince(0)
	if r.damaged() && s.files.inUse(&file) || !r.damaged() && (s.config.ReadOnly || s.damaged.stays.Load() != nil) {
		return true, errBadBlock(t.path)
	}
	return true, nil
}
