package store

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// blobFS is a file system that shields Pebble from damaged blob files. Pebble (v2.1.7) panics if it cannot open a
// blob file, or finds damage while it rewrites one.
type blobFS struct {
	vfs.FS
	files      *files
	separation *separation
}

// blobRewriteOutput is how Pebble marks the file that the rewrite of a blob file writes.
const blobRewriteOutput vfs.DiskWriteCategory = "pebble-blob-file-rewrite"

// Create checks the blob file that Pebble is about to rewrite, before it creates the new file. It marks the new file
// as the output of a compaction, so that the layers below pace it and limit its space in the same way.
func (fs blobFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c != blobRewriteOutput {
		return fs.FS.Create(name, c)
	}
	input := fs.separation.rewriting.Load()
	path := fs.files.blobPath(input.DiskFileNum)
	if err := fs.files.readWholeBlob(path); err != nil {
		fs.files.reportBlob(blobID(input.BlobFileID), path, err)
		return nil, err
	}
	return fs.FS.Create(name, compactionOutput)
}

// Open checks the footer of a blob file.
func (fs blobFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	if strings.HasSuffix(name, blobSuffix) {
		file, err := fs.files.openBlob(name, vfs.RandomReadsOption)
		if err != nil {
			return nil, &blobOpenError{err}
		}
		file.Close() // it was only read
	}
	return fs.FS.Open(name, o...)
}

func (fs blobFS) Unwrap() vfs.FS { return fs.FS }

// blobOpenError hides its cause from Pebble: it has no Unwrap.
type blobOpenError struct{ cause error }

func (e *blobOpenError) Error() string { return e.cause.Error() }

// revealed returns the error that Pebble would have returned without blobFS.
func revealed(err error) error {
	if hidden, ok := errors.AsType[*blobOpenError](err); ok {
		return hidden.cause
	}
	return err
}

// valueOf returns the value at an iterator's key. Pebble reports damage in tables by itself, but not in blob files.
func (f *files) valueOf(it *pebble.Iterator) ([]byte, error) {
	stored := it.LazyValue()
	value, err := it.ValueAndErr()
	if stored.Fetcher == nil || err == nil {
		return value, err
	}
	id := blobID(stored.Fetcher.BlobFileID)
	if l, failed := f.layoutOf(noKeys); failed == nil {
		defer l.close()
		if file, ok := l.blobs(id); ok {
			f.reportBlob(id, file.path, revealed(err))
		}
	}
	return nil, revealed(err)
}
