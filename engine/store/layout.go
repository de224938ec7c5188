package store

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"

	"github.com/walle-log/walle/engine/store/format"
)

// layout lists files of the database as they were at one moment. Pebble deletes none of them until close.
type layout struct {
	tables  []table // ordered by level, and by key within each level other than 0
	mapping blob.FileMapping
	blobs   func(blobID) (blobFile, bool)
	pin     *pebble.Iterator
}

// table is a table of the database.
type table struct {
	pebble.TableInfo
	level      int
	virtual    bool // the table is only a part of its file
	path       string
	fileSize   uint64
	blobs      []blobID // the blob files that hold its values
	blobBytes  []uint64 // the length of its values in each of them; only an estimate if it is virtual
	references sstable.BlobReferences
}

// blobID is how tables refer to a blob file. It stays the same when Pebble rewrites the file under another name.
type blobID uint64

type blobFile struct {
	path   string
	size   uint64
	values uint64 // the length of its packs, before compression
}

var (
	allEntries = pebble.KeyRange{Start: []byte{format.EntrySpace}, End: []byte{format.EntrySpace + 1}}
	noKeys     = pebble.KeyRange{Start: []byte{0}, End: []byte{format.MetaSpace}}
)

// layoutOf returns the tables with keys in a span. It uses DebugCurrentVersion, since only that tells where the
// values of a table are.
func (f *files) layoutOf(span pebble.KeyRange) (*layout, error) {
	version := f.db.DebugCurrentVersion()
	pin, err := f.db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	if f.db.DebugCurrentVersion() != version { // the iterator may have pinned another version
		if err := pin.Close(); err != nil {
			return nil, err
		}
		return f.layoutOf(span)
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
				path: f.tablePath(t.TableBacking.DiskFileNum), fileSize: t.TableBacking.Size,
			}
			for _, r := range t.BlobReferences {
				found.blobs, found.blobBytes = append(found.blobs, blobID(r.FileID)), append(found.blobBytes, r.ValueSize)
			}
			l.tables = append(l.tables, found)
		}
	}
	l.blobs = func(id blobID) (blobFile, bool) {
		file, ok := version.BlobFiles.LookupPhysical(sameType(pebble.LazyFetcher{}.BlobFileID, id))
		if !ok {
			return blobFile{}, false
		}
		return blobFile{f.blobPath(file.FileNum), file.Size, file.ValueSize}, true
	}
	return l, nil
}

// sameType converts id to the type of its first argument, which Pebble does not export.
func sameType[T ~uint64](_ T, id blobID) T { return T(id) }

func (l *layout) close() { l.pin.Close() } // errors of its reads are of no interest

// spanOf returns the span of the tables that refer to some blob files.
func (l *layout) spanOf(wanted func(blobID) bool) pebble.KeyRange {
	span := pebble.KeyRange{Start: allEntries.End, End: allEntries.Start}
	for _, t := range l.tables {
		if b := t.bounds(); slices.ContainsFunc(t.blobs, wanted) {
			span = pebble.KeyRange{Start: minKey(span.Start, b.Start), End: maxKey(span.End, b.End)}
		}
	}
	return span
}

// referenced returns, for each blob file, the length of the values to which the tables refer.
func (l *layout) referenced() map[blobID]uint64 {
	lengths := make(map[blobID]uint64)
	for _, t := range l.tables {
		for i, id := range t.blobs {
			lengths[id] += t.blobBytes[i]
		}
	}
	return lengths
}

// lastSeqNum returns the sequence number of the newest key in the tables.
func (l *layout) lastSeqNum() (last pebble.SeqNum) {
	for _, t := range l.tables {
		last = max(last, t.LargestSeqNum)
	}
	return last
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
	return first != nil && first.K.UserKey[0] == format.EntrySpace
}
