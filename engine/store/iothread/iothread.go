// Package iothread writes and syncs files on a thread that Go's scheduler does not know. The caller waits in the poller,
// as for a socket. So it does not keep a processor from other goroutines, or wake the runtime's monitor: see package quiet.
//
// The thread makes the usual calls, pwrite and fdatasync. One that fails or hangs affects only its caller.
package iothread

import (
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Category marks a file that one goroutine at a time writes, only with WriteAt, and syncs after each write.
const Category vfs.DiskWriteCategory = "synced-writes"

// Wrap returns a file system in which OpenReadWrite gives each file of Category a thread, where that is possible. It
// leaves any fs but the operating system's as it is, since the thread would bypass it.
func Wrap(fs vfs.FS) vfs.FS {
	if fs != vfs.Default {
		return fs
	}
	return threadedFS{fs}
}

type threadedFS struct{ vfs.FS }

func (fs threadedFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, c, o...)
	if err != nil || c != Category {
		return f, err
	}
	t, err := startThread()
	if err != nil {
		return f, nil
	}
	return &file{File: f, name: name, fd: f.Fd(), thread: t}, nil
}

func (fs threadedFS) Unwrap() vfs.FS { return fs.FS }

// file syncs within WriteAt, which saves a second exchange with the thread.
type file struct {
	vfs.File
	name   string
	fd     uintptr
	thread *thread // nil after Close
	synced bool    // by the last WriteAt
}

func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	if f.thread == nil {
		return 0, os.ErrClosed
	}
	n, err := f.thread.writeAndSync(f.fd, p, offset)
	f.synced = err == nil
	switch {
	case err == nil:
		return n, nil
	case n < len(p):
		return n, &os.PathError{Op: "write", Path: f.name, Err: err}
	}
	return n, &os.PathError{Op: "sync", Path: f.name, Err: err}
}

func (f *file) SyncData() error {
	if f.synced {
		return nil
	}
	return f.File.SyncData()
}

func (f *file) Close() error {
	t := f.thread
	f.thread = nil
	if t == nil {
		return os.ErrClosed
	}
	return errors.Join(t.stop(), f.File.Close())
}
