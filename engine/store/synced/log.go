package synced

import (
	"errors"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// WithoutLogs discards the empty log that Pebble creates at each start, even if its log is turned off.
func WithoutLogs(fs vfs.FS) vfs.FS { return logFS{fs} }

type logFS struct{ vfs.FS }

// logCategory is how Pebble marks its logs.
const logCategory vfs.DiskWriteCategory = "pebble-wal"

func (fs logFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c != logCategory {
		return fs.FS.Create(name, c)
	}
	file, err := vfs.NewMem().Create("log", logCategory)
	return discardedLog{file}, err
}

func (fs logFS) Unwrap() vfs.FS { return fs.FS }

type discardedLog struct{ vfs.File }

func (discardedLog) Write(p []byte) (int, error) { return len(p), nil }

// RemoveLogs removes all of Pebble's logs. They must have been flushed.
func RemoveLogs(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	for _, name := range names {
		if _, ok := logNumber(name); !ok {
			continue
		}
		if failed := fs.Remove(fs.PathJoin(dir, name)); !oserror.IsNotExist(failed) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
