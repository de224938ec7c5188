package synced

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/datadir"
)

// markerFS puts the changes of Pebble's markers in order. A marker is an empty file whose name says which manifest
// is the current one. Pebble makes the manifest, makes the new marker, removes the old one, and only then syncs the
// directory. A file system may keep any of these changes in a crash, and lose the others. Then the marker names a
// manifest that is not there, or there is no marker, and the database cannot be opened.
type markerFS struct{ vfs.FS }

// Create makes a marker after all earlier files are durable, and returns when it is durable itself.
func (fs markerFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if !strings.HasPrefix(fs.PathBase(name), "marker.") {
		return fs.FS.Create(name, c)
	}
	dir := fs.PathDir(name)
	if err := datadir.Sync(fs.FS, dir); err != nil {
		return nil, err
	}
	file, err := fs.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	if err := datadir.Sync(fs.FS, dir); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (fs markerFS) Unwrap() vfs.FS { return fs.FS }
