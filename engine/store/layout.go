package store

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"

	"github.com/walle-log/walle/engine/store/datadir"
)

// layout lists files of the database as they were at one moment. Pebble deletes none of them until close.
type layout struct {
	tables  []table // by level, and within a level below 0 by key
	mapping blob.FileMapping
	blobs   func(blobID) (blobFile, bool)
	pin     *pebble.Iterator
}

// table is a table of the database.
type table struct {
	pebble.TableInfo
	level      int
	virtual    bool // it is only a part of its file
	path       string
	fileSize   uint64
	blobs      []blobID // the blob files that hold its values
	references sstable.BlobReferences
}

// blobID is how tables refer to a blob file. It stays the same when Pebble rewrites the file under another name.
type blobID uint64

type blobFile struct {
	path string
	size uint64
}

var (
	allEntries = pebble.KeyRange{Start: []byte{entrySpace}, End: []byte{entrySpace + 1}}
	noKeys     = pebble.KeyRange{Start: []byte{0}, End: []byte{metaSpace}}
)

// layoutOf returns the tables with keys in a span. It uses DebugCurrentVersion, since only that tells where the
// values of a table are.
func (s *Store) layoutOf(span pebble.KeyRange) (*layout, error) {
	version := s.db.DebugCurrentVersion()
	pin, err := s.db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	if s.db.DebugCurrentVersion() != version { // the iterator may have pinned another one
		if err := pin.Close(); err != nil {
			return nil, err
		}
		return s.layoutOf(span)
	}
	l := &layout{mapping: &version.BlobFiles, pin: pin}
	bounds := span.UserKeyBounds()
	for level := range version.Levels {
		for t := range version.Overlaps(level, bounds).All() {
			if !t.Overlaps(bytes.Compare, &bounds) { // in level 0, Overlaps adds the neighbors of such tables
				continue
			}
			found := table{
				TableInfo: t.TableInfo(), level: level, virtual: t.Virtual, references: &t.BlobReferences,
				path: s.tablePath(t.TableBacking.DiskFileNum), fileSize: t.TableBacking.Size,
			}
			for _, r := range t.BlobReferences {
				found.blobs = append(found.blobs, blobID(r.FileID))
			}
			l.tables = append(l.tables, found)
		}
	}
	l.blobs = func(id blobID) (blobFile, bool) {
		file, ok := version.BlobFiles.LookupPhysical(sameType(pebble.LazyFetcher{}.BlobFileID, id))
		if !ok {
			return blobFile{}, false
		}
		return blobFile{s.blobPath(file.FileNum), file.Size}, true
	}
	return l, nil
}

// sameType converts id to the type of its first argument, which Pebble does not export.
func sameType[T ~uint64](_ T, id blobID) T { return T(id) }

func (l *layout) close() { l.pin.Close() } // errors of its reads are of no interest

func (s *Store) tablePath(number fmt.Stringer) string {
	return s.disk.PathJoin(s.dir.File(datadir.DatabaseName), number.String()+".sst")
}

func (s *Store) blobPath(number fmt.Stringer) string {
	return s.disk.PathJoin(s.dir.File(datadir.DatabaseName), number.String()+blobSuffix)
}

// bounds returns the span of the table's keys.
func (t *table) bounds() pebble.KeyRange {
	if t.Largest.IsExclusiveSentinel() {
		return pebble.KeyRange{Start: t.Smallest.UserKey, End: t.Largest.UserKey}
	}
	return pebble.KeyRange{Start: t.Smallest.UserKey, End: keyAfter(t.Largest.UserKey)}
}

func (t *table) overlaps(span pebble.KeyRange) bool {
	b := t.bounds()
	return bytes.Compare(span.Start, b.End) < 0 && bytes.Compare(b.Start, span.End) < 0
}

// checkFileSizes returns an error if a table or a blob file is missing or has the wrong size. Pebble checks only its
// tables, and only when it opens.
func (s *Store) checkFileSizes() error {
	l, err := s.layoutOf(pebble.KeyRange{Start: noKeys.Start, End: allEntries.End})
	if err != nil {
		return err
	}
	defer l.close()
	files, seen := make(map[string]uint64), make(map[blobID]bool)
	for _, t := range l.tables {
		files[t.path] = t.fileSize
		for _, id := range t.blobs {
			if seen[id] {
				continue
			}
			file, ok := l.blobs(id)
			if !ok {
				return fmt.Errorf("the manifest lacks a blob file of %s", t.path)
			}
			files[file.path], seen[id] = file.size, true
		}
	}
	for path, size := range files {
		info, err := s.disk.Stat(path)
		if err != nil {
			return err
		}
		if uint64(info.Size()) != size {
			return fmt.Errorf("%s has %d bytes, not %d", path, info.Size(), size)
		}
	}
	return nil
}

// IsTableOfEntries reports whether the content of a file is a complete table that begins with the key of an entry.
// Tools that inject faults choose their files by it.
func IsTableOfEntries(content []byte) bool {
	table, err := sstable.NewMemReader(content, sstable.ReaderOptions{})
	if err != nil {
		return false
	}
	defer table.Close()
	it, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.DebugHandlesBlobContext)
	if err != nil {
		return false
	}
	defer it.Close()
	first := it.First()
	return first != nil && first.K.UserKey[0] == entrySpace
}
