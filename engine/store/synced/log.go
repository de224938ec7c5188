package synced

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// LogFS notes how far Pebble's newest log is synced. Pebble can turn its log off only when it opens, so LogFS also
// discards the logs of the run in which the journal begins.
type LogFS struct {
	vfs.FS
	synced  atomic.Pointer[End]
	Discard atomic.Bool // for the logs that are created from now on
}

// Seal records in f how far the log is synced. It must have been synced at least once.
func (fs *LogFS) Seal(f *File) error { return f.Write(logSlot, *fs.synced.Load()) }

// logCategory is how Pebble marks its logs.
const logCategory vfs.DiskWriteCategory = "pebble-wal"

func (fs *LogFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c != logCategory {
		return fs.FS.Create(name, c)
	}
	return fs.newLog(name, func() (vfs.File, error) { return fs.FS.Create(name, c) })
}

func (fs *LogFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.newLog(name, func() (vfs.File, error) { return fs.FS.ReuseForWrite(old, name, c) })
}

func (fs *LogFS) newLog(name string, create func() (vfs.File, error)) (vfs.File, error) {
	if fs.Discard.Load() {
		file, err := vfs.NewMem().Create("log", logCategory)
		return discardedLog{file}, err
	}
	file, err := create()
	if err != nil {
		return nil, err
	}
	number, _ := logNumber(fs.PathBase(name))
	return &logFile{File: file, fs: fs, end: End{Number: uint64(number)}}, nil
}

func (fs *LogFS) Unwrap() vfs.FS { return fs.FS }

// logFile is a log, which is written once from beginning to end.
type logFile struct {
	vfs.File
	fs  *LogFS
	end End // once the written data are synced
}

func (f *logFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.end.Size += int64(n)
	return n, err
}

// SyncData is how Pebble syncs a log. It never writes to the log at the same time.
func (f *logFile) SyncData() error {
	err := f.File.SyncData()
	if err == nil {
		end := f.end
		f.fs.synced.Store(&end)
	}
	return err
}

type discardedLog struct{ vfs.File }

func (discardedLog) Write(p []byte) (int, error) { return len(p), nil }

// RemoveLogs removes the flushed logs that Pebble keeps for reuse.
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
