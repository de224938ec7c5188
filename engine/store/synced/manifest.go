package synced

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// manifestFS records how far the manifest is synced. It writes that size to the file SYNCED before Pebble learns that a
// record is durable, and so before Pebble deletes the logs and tables that the record makes obsolete. Pebble changes
// its manifest and its marker from one goroutine at a time.
type manifestFS struct {
	vfs.FS      // makes a marker durable when it creates it: see markerFS
	synced      *File
	newest      *manifestFile
	beforeWrite func() error
}

// ManifestFS wraps fs, so that the manifest's synced size is recorded in the given File, and markers become durable in
// order. It calls beforeWrite before each write of the manifest, since that write may commit a flush.
func ManifestFS(fs vfs.FS, synced *File, beforeWrite func() error) vfs.FS {
	return &manifestFS{FS: markerFS{fs}, synced: synced, beforeWrite: beforeWrite}
}

// manifestCategory is how Pebble marks its manifests.
const manifestCategory vfs.DiskWriteCategory = "pebble-manifest"

func (fs *manifestFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	switch {
	case err != nil:
		return nil, err
	case c == manifestCategory:
		fs.newest = &manifestFile{File: file, fs: fs, end: End{Number: fileNumber(name)}}
		return fs.newest, nil
	case strings.HasPrefix(fs.PathBase(name), "marker.manifest."):
		// Pebble has synced the manifest that this marker names.
		fs.newest.current = true
		if err := fs.synced.Write(manifestSlot, fs.newest.end); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return file, nil
}

func (fs *manifestFS) Unwrap() vfs.FS { return fs.FS }

// manifestFile is a manifest that is being written.
type manifestFile struct {
	vfs.File
	fs      *manifestFS
	end     End  // what the slot will say once the written data is synced
	current bool // the marker names it; until then a crash leaves the previous manifest in force
}

func (f *manifestFile) Write(p []byte) (int, error) {
	if err := f.fs.beforeWrite(); err != nil {
		return 0, err
	}
	n, err := f.File.Write(p)
	f.end.Size += int64(n)
	return n, err
}

func (f *manifestFile) Sync() error {
	if err := f.File.Sync(); err != nil || !f.current {
		return err
	}
	return f.fs.synced.Write(manifestSlot, f.end)
}
