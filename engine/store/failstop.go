package store

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// failure holds the store's first fatal error. Once it is set, the disk is never changed again.
type failure struct {
	notify func(error) // called once, with the first error; may be nil
	cause  atomic.Pointer[error]
}

// fail records err, unless there was an error before, and returns the first one.
func (f *failure) fail(err error) error {
	err = failedError{err}
	if f.cause.CompareAndSwap(nil, &err) && f.notify != nil {
		f.notify(err)
	}
	return f.first()
}

// first returns the first error, or nil.
func (f *failure) first() error {
	if err := f.cause.Load(); err != nil {
		return *err
	}
	return nil
}

// failstopFS is the file system below Pebble. After the first failed change, it makes no more changes to the disk.
// The reason is that a kernel that fails an fsync may drop the dirty pages and let the next fsync succeed, so a retry
// could report success for lost data.
//
// From then on, failstopFS tells Pebble that its changes succeed, but does not make them. The Store checks failure
// before it answers a call, so no caller sees such a false success.
//
// Passing the error to Pebble would not work. Pebble retries a failed flush or compaction, and Apply waits for ever
// if the retries never succeed. After a failed write of the manifest, Pebble expects the process to end. If it cannot
// close a log file or create the next one, it panics, and then unlocks a mutex that is not locked. That ends the
// process in a way that recover cannot catch.
//
// Reads continue as before. A failure to remove a file or to preallocate space does not stop the store.
//
// One change may fail without stopping the rest: the output of a compaction that finds no
// space. No caller depends on it. Pebble removes the file, keeps the tables that it wanted
// to compact, and tries again when compactionRoom allows it.
type failstopFS struct {
	vfs.FS
	failure *failure
	room    *compactionRoom
	void    *vfs.MemFS // takes the place of the disk after a failure; nothing is written to it
}

func newFailstopFS(fs vfs.FS, failure *failure, room *compactionRoom) failstopFS {
	return failstopFS{FS: fs, failure: failure, room: room, void: vfs.NewMem()}
}

// compactionOutput is how Pebble marks the files that a compaction writes.
const compactionOutput vfs.DiskWriteCategory = "pebble-compaction"

// isFull reports whether err says that there is no room on the disk.
func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// change makes one change of the disk; after a failure it does nothing.
func (fs failstopFS) change(what, name string, do func() error) {
	if fs.failure.first() != nil {
		return
	}
	if err := do(); err != nil {
		fs.failure.fail(changeError(what, name, err))
	}
}

// changeError adds the change and the file to err, unless the operating system has named them. The system's name for
// the change is more exact: the sync of a table, for example, may fail while it writes the rest of its buffer.
func changeError(what, name string, err error) error {
	if named, ok := errors.AsType[*os.PathError](err); ok && named.Path == name {
		return err
	}
	return fmt.Errorf("%s %s: %w", what, name, err)
}

// create makes a change that opens a file.
func (fs failstopFS) create(what, name string, do func() (vfs.File, error)) (vfs.File, error) {
	var file vfs.File
	fs.change(what, name, func() (err error) {
		file, err = do()
		return err
	})
	if file == nil {
		var err error
		if file, err = fs.void.Create("file", vfs.WriteCategoryUnspecified); err != nil {
			return nil, err
		}
	}
	return failstopFile{File: file, fs: fs, name: name}, nil
}

func (fs failstopFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == compactionOutput && fs.failure.first() == nil {
		return fs.createOutput(name)
	}
	return fs.create("create", name, func() (vfs.File, error) { return fs.FS.Create(name, c) })
}

// createOutput creates the output file of a compaction, if there is space.
func (fs failstopFS) createOutput(name string) (vfs.File, error) {
	var file vfs.File
	err := fs.roomForOutput(name, 0)
	if err == nil {
		file, err = fs.FS.Create(name, compactionOutput)
	}
	if err == nil {
		return &outputFile{failstopFile: failstopFile{File: file, fs: fs, name: name}}, nil
	}
	err = changeError("create", name, err)
	if !isFull(err) {
		fs.failure.fail(err)
	}
	return nil, err
}

// roomForOutput counts n more bytes of a compaction, and returns an error if they would use up the
// space that it must leave free.
func (fs failstopFS) roomForOutput(name string, n int) error {
	usage, err := fs.GetDiskUsage(fs.PathDir(name))
	if err == nil && !fs.room.take(uint64(n), usage.AvailBytes) {
		return fmt.Errorf("%d bytes are free: %w", usage.AvailBytes, syscall.ENOSPC)
	}
	return nil
}

func (fs failstopFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return fs.create("open", name, func() (vfs.File, error) { return fs.FS.OpenReadWrite(name, c, o...) })
}

func (fs failstopFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.create("reuse "+old+" as", name, func() (vfs.File, error) { return fs.FS.ReuseForWrite(old, name, c) })
}

// OpenDir opens a directory to sync it.
func (fs failstopFS) OpenDir(name string) (vfs.File, error) {
	file, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return failstopFile{File: file, fs: fs, name: name}, nil
}

func (fs failstopFS) Link(old, name string) error {
	fs.change("link", name, func() error { return fs.FS.Link(old, name) })
	return nil
}

func (fs failstopFS) Rename(old, name string) error {
	fs.change("rename", name, func() error { return fs.FS.Rename(old, name) })
	return nil
}

func (fs failstopFS) MkdirAll(name string, perm os.FileMode) error {
	fs.change("make directory", name, func() error { return fs.FS.MkdirAll(name, perm) })
	return nil
}

func (fs failstopFS) Remove(name string) error {
	if fs.failure.first() != nil {
		return nil
	}
	return fs.FS.Remove(name)
}

func (fs failstopFS) RemoveAll(name string) error {
	if fs.failure.first() != nil {
		return nil
	}
	return fs.FS.RemoveAll(name)
}

func (fs failstopFS) Unwrap() vfs.FS { return fs.FS }

// failstopFile is a file of a failstopFS that was opened for writing.
type failstopFile struct {
	vfs.File
	fs   failstopFS
	name string
}

func (f failstopFile) Write(p []byte) (int, error) {
	f.fs.change("write", f.name, func() error {
		_, err := f.File.Write(p)
		return err
	})
	return len(p), nil
}

func (f failstopFile) WriteAt(p []byte, off int64) (int, error) {
	f.fs.change("write", f.name, func() error {
		_, err := f.File.WriteAt(p, off)
		return err
	})
	return len(p), nil
}

func (f failstopFile) Sync() error {
	f.fs.change("sync", f.name, f.File.Sync)
	return nil
}

func (f failstopFile) SyncData() error {
	f.fs.change("sync", f.name, f.File.SyncData)
	return nil
}

func (f failstopFile) SyncTo(length int64) (full bool, err error) {
	f.fs.change("sync", f.name, func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, nil
}

// Preallocate does nothing once less than the reserve is free, since a new log would then take the space that a flush
// needs.
func (f failstopFile) Preallocate(offset, length int64) error {
	usage, err := f.fs.GetDiskUsage(f.fs.PathDir(f.name))
	if f.fs.failure.first() != nil || err == nil && usage.AvailBytes < f.fs.room.reserve {
		return nil
	}
	return f.File.Preallocate(offset, length)
}

// Close closes the file even after a failure, so that no file stays open.
func (f failstopFile) Close() error {
	if err := f.File.Close(); err != nil {
		f.fs.failure.fail(changeError("close", f.name, err))
	}
	return nil
}

// outputFile is the output of a compaction. Pebble writes it with Write only, and syncs it
// once it is complete.
type outputFile struct {
	failstopFile
	full bool // a write has found no space
}

// pebbleBuffer is the size of Pebble's buffer for an output. A write of at most this size may be the last write to its
// file, and Pebble (v2.1.7) panics if the last write to a blob file fails. So such a write may use the space that
// compactionRoom keeps free, and never reports an error.
const pebbleBuffer = 4 << 10

func (f *outputFile) Write(p []byte) (n int, err error) {
	if len(p) <= pebbleBuffer && strings.HasSuffix(f.name, blobSuffix) {
		f.fs.room.count(uint64(len(p)))
		return f.failstopFile.Write(p)
	}
	f.fs.change("write", f.name, func() error {
		if err = f.fs.roomForOutput(f.name, len(p)); err == nil {
			n, err = f.File.Write(p)
		}
		if isFull(err) {
			f.full = true
			return nil
		}
		return err
	})
	if err != nil {
		return n, err
	}
	return len(p), nil
}

// Close removes a blob file that has found no space. Pebble (v2.1.7) would keep it until the next start.
func (f *outputFile) Close() error {
	if f.full && strings.HasSuffix(f.name, blobSuffix) {
		defer f.fs.Remove(f.name)
	}
	return f.failstopFile.Close()
}
