package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// ErrGone says that the data directory, or a file that it needs to open, was deleted, moved or replaced while in use.
var ErrGone = errors.New("was deleted, moved or replaced while the node was running")

// Watch notices when the files of a directory are gone. Writes and syncs of a deleted file keep succeeding, so the
// store itself would not notice. One goroutine uses a Watch.
type Watch struct {
	path string
	// held has the database's directory and the journal's files, by path. They are kept open, because some file systems
	// change the inode number of a file that no process has open. Such a file would look replaced.
	held map[string]*os.File
}

// NewWatch returns the Watch of an open directory on the disk. The first Check records the directory's files.
func NewWatch(path string) *Watch { return &Watch{path: path, held: make(map[string]*os.File)} }

// Check returns an error with ErrGone, or nil. It ignores other failures of the disk, which the store notices when it
// writes.
func (w *Watch) Check() error {
	database := filepath.Join(w.path, DatabaseName)
	for _, path := range []string{filepath.Join(w.path, StampName), database} {
		if _, err := os.Stat(path); isMissing(err) {
			return fmt.Errorf("%s %w", path, ErrGone)
		}
	}
	for _, path := range []string{database, filepath.Join(database, "0.journal"), filepath.Join(database, "1.journal")} {
		if !w.isInPlace(path) {
			return fmt.Errorf("%s %w", path, ErrGone)
		}
	}
	return nil
}

// isInPlace reports whether path still names the file that Check first found there. It also reports true for a file
// that has never existed, because the journal may be created later.
func (w *Watch) isInPlace(path string) bool {
	file := w.held[path]
	if file == nil {
		if file, err := os.Open(path); err == nil {
			w.held[path] = file
		}
		return true
	}
	now, err := os.Stat(path)
	before, heldErr := file.Stat()
	return !isMissing(err) && (err != nil || heldErr != nil || os.SameFile(before, now))
}

func isMissing(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// Close lets go of the files.
func (w *Watch) Close() {
	for _, file := range w.held {
		file.Close() // it was only read
	}
}
