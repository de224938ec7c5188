package storetest

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Inject returns a file system that calls its function argument ahead of every operation of fs and its files. If that
// function returns an error, the operation is not done and fails with that error.
func Inject(fs vfs.FS, before func(errorfs.Op) error) vfs.FS {
	return injected{errorfs.Wrap(fs, errorfs.InjectorFunc(before))}
}

type injected struct{ vfs.FS }

// ReuseForWrite renames the file and then opens it. The implementation in errorfs returns a file without injection,
// and Pebble writes its log to such files most of the time.
func (fs injected) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.Rename(old, name); err != nil {
		return nil, err
	}
	return fs.OpenReadWrite(name, c)
}
