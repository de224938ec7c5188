package store

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// files gives direct access to the tables and blob files of the database, for all that Pebble's API cannot do.
type files struct {
	db      *pebble.DB // nil while Pebble opens it
	disk    vfs.FS     // the file system that Pebble uses
	path    string     // of the database
	options *pebble.Options
	damaged *damagedFiles
	failure *failure
	log     *slog.Logger
}

func (f *files) tablePath(number fmt.Stringer) string {
	return f.disk.PathJoin(f.path, number.String()+".sst")
}

func (f *files) blobPath(number fmt.Stringer) string {
	return f.disk.PathJoin(f.path, number.String()+blobSuffix)
}

func (f *files) openReadable(path string, access vfs.OpenOption) (objstorage.Readable, error) {
	file, err := f.disk.Open(path, access)
	if err != nil {
		return nil, err
	}
	content, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return content, nil
}

// reportBlob makes a blob file due for replacement if err says that it is damaged.
func (f *files) reportBlob(id blobID, path string, err error) {
	if pebble.IsCorruptionError(err) && f.failure.first() == nil && f.damaged.report(damagedFile{path: path, blob: id}) {
		f.log.Error("stored data is damaged", "file", path, "error", firstLine(err))
	}
}

// inUse reports whether a table is still part of the database. A read that began before it was replaced may report it again.
func (f *files) inUse(t *damagedFile) bool {
	l, err := f.layoutOf(pebble.KeyRange{Start: t.low, End: t.high})
	if err != nil {
		return true
	}
	defer l.close()
	return slices.ContainsFunc(l.tables, func(live table) bool { return live.path == t.path })
}

// tableBytes returns Pebble's estimate of the space that the keys low..high take in tables and blob files. The
// estimate is good for tables that lie wholly in the range. For other tables, Pebble counts the blocks of keys, and
// gives each block an equal share of the table's values. tableBytes leaves out the block at high, which may hold only
// keys of other streams.
func (f *files) tableBytes(low, high []byte) (uint64, error) {
	if string(low) >= string(high) {
		return 0, nil
	}
	with, err := f.db.EstimateDiskUsage(low, high)
	if err != nil {
		return 0, err
	}
	shared, err := f.db.EstimateDiskUsage(high, high)
	return with - min(with, shared), err
}

// checkFileSizes returns an error if a table or a blob file is missing or has the wrong size. Pebble checks only its
// tables, and only when it opens.
func (f *files) checkFileSizes() error {
	l, err := f.layoutOf(pebble.KeyRange{Start: noKeys.Start, End: allEntries.End})
	if err != nil {
		return err
	}
	defer l.close()
	sizes, seen := make(map[string]uint64), make(map[blobID]bool)
	for _, t := range l.tables {
		sizes[t.path] = t.fileSize
		for _, id := range t.blobs {
			if seen[id] {
				continue
			}
			file, ok := l.blobs(id)
			if !ok {
				return fmt.Errorf("the manifest lacks a blob file of %s", t.path)
			}
			sizes[file.path], seen[id] = file.size, true
		}
	}
	for path, size := range sizes {
		info, err := f.disk.Stat(path)
		if err != nil {
			return err
		}
		if uint64(info.Size()) != size {
			return fmt.Errorf("%s has %d bytes, not %d", path, info.Size(), size)
		}
	}
	return nil
}
