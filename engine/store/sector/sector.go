// Package sector distinguishes a bad sector from a disk that is failing as a whole.
//
// To test it: go test ./engine/store
package sector

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// FS reports a bad sector as Pebble reports a wrong checksum, so that both are repaired in the same way.
//
// An I/O error is a bad sector if it repeats at one place while the disk answers other reads. Otherwise it stays an
// I/O error: a disk that is cut off for a moment has lost nothing, and its files must not be replaced.
type FS struct {
	vfs.FS
	probe string // a file that is read to see whether the disk answers
	log   *slog.Logger

	Mismatches Mismatches

	mu  sync.Mutex // guards bad
	bad map[place]bool
}

// place is where a read begins.
type place struct {
	path   string
	offset int64
}

// pauses are the pauses before the tries that follow an I/O error.
var pauses = [...]time.Duration{time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond}

// New returns an FS on top of fs. probe is the path of a small file.
func New(fs vfs.FS, probe string, log *slog.Logger) *FS {
	return &FS{FS: fs, probe: probe, log: log, bad: make(map[place]bool)}
}

// isIOError reports whether err is how a device or a file system says that it cannot return what was written.
func isIOError(err error) bool { return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) }

// judge decides whether the I/O error of a read is a bad sector. It repeats the read by calling its function argument,
// and returns nil if a repetition succeeds.
func (fs *FS) judge(at place, err error, again func() error) error {
	if !fs.isBad(at) { // a disk may take seconds for each try
		for _, pause := range pauses {
			time.Sleep(pause)
			if !fs.diskAnswers() {
				return err
			}
			if err = again(); !isIOError(err) {
				return err
			}
		}
		if !fs.diskAnswers() {
			return err
		}
		fs.add(at, err)
	}
	// The cause is quoted, not wrapped: if the error contained a syscall.Errno, the directory would be reported as
	// unusable instead of damaged.
	return fmt.Errorf("bad sector after byte %d: %v: %w", at.offset, err, pebble.ErrCorruption)
}

// diskAnswers reads the probe file from the device.
func (fs *FS) diskAnswers() bool {
	file, err := fs.FS.Open(fs.probe)
	if err != nil {
		return false
	}
	defer file.Close() // it was only read
	dropCached(file)
	_, err = file.ReadAt(make([]byte, 1), 0)
	return err == nil
}

func (fs *FS) isBad(at place) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.bad[at]
}

func (fs *FS) add(at place, cause error) {
	fs.log.Error("the disk has a bad sector", "file", at.path, "after_byte", at.offset, "error", cause.Error())
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.bad[at] = true
}

// Found returns how many places have turned out to be bad.
func (fs *FS) Found() uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return uint64(len(fs.bad))
}

func (fs *FS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := fs.FS.Open(name, o...)
	if err != nil {
		return nil, err
	}
	return &sectorFile{File: file, fs: fs, path: name}, nil
}

func (fs *FS) Unwrap() vfs.FS { return fs.FS }

// sectorFile is a file of a FS that was opened for reading.
type sectorFile struct {
	vfs.File
	fs   *FS
	path string
	next int64 // where Read continues
}

func (f *sectorFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.fs.Mismatches.known(place{f.path, offset}); err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(p, offset)
	if isIOError(err) {
		err = f.fs.judge(place{f.path, offset}, err, func() (err error) {
			n, err = f.File.ReadAt(p, offset)
			return err
		})
	}
	return n, err
}

func (f *sectorFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.next)
	f.next += int64(n)
	if n > 0 && err == io.EOF {
		err = nil
	}
	return n, err
}
