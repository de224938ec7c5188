package segment

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/walle-log/walle/internal/writeback"
)

// Dir is the directory that holds the segments' files. It is safe for concurrent use, but two goroutines must not
// write a file of the same name at once.
type Dir interface {
	List() ([]string, error)
	// Open opens a file, which stays readable if it is removed.
	Open(name string) (File, error)
	// Write creates a file with the bytes that fill writes. The file appears atomically. Unless durable is set, a
	// power failure may damage it.
	Write(name string, durable bool, fill func(io.Writer) error) error
	Remove(name string) error
	// Sync makes the removals so far durable.
	Sync() error
}

// File is a file that is open for reading.
type File interface {
	io.ReaderAt
	io.Closer
}

// Disk implements Dir for the directory with this path. The directory is created together with its first file.
type Disk string

func (d Disk) path(name string) string { return filepath.Join(string(d), name) }

// List implements Dir.
func (d Disk) List() (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// Open implements Dir.
func (d Disk) Open(name string) (File, error) { return os.Open(d.path(name)) }

// Remove implements Dir.
func (d Disk) Remove(name string) error { return os.Remove(d.path(name)) }

// Sync implements Dir.
func (d Disk) Sync() error {
	f, err := os.Open(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Write implements Dir.
func (d Disk) Write(name string, durable bool, fill func(io.Writer) error) error {
	if err := os.Mkdir(string(d), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := os.Create(d.path(name + ".new"))
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(&writeback.Writer{File: f}, 16*blockBytes)
	if err = errors.Join(fill(w), w.Flush()); err == nil && durable {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), d.path(name))
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
