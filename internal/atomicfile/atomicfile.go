// Package atomicfile replaces files so that readers, and the file system after a crash, have either the whole old
// content or the whole new one.
//
// To test it: go test ./internal/atomicfile
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// TempSuffix ends the name of a file that is being written. A crash may leave one behind.
const TempSuffix = ".tmp"

// Write replaces the file at path, or creates it, and returns once that is durable. The file gets exactly the
// permissions perm, whatever the umask is.
func Write(path string, data []byte, perm fs.FileMode) error {
	return WriteFunc(path, func(f *os.File) error {
		_, err := f.Write(data)
		return errors.Join(err, f.Chmod(perm))
	})
}

// WriteFunc is like Write, but fill writes the new file and sets its attributes. Until fill changes that, only the
// file's owner can read it.
func WriteFunc(path string, fill func(*os.File) error) error {
	dir := filepath.Dir(path)
	temp, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*"+TempSuffix)
	if err != nil {
		return err
	}
	if err = fill(temp); err == nil {
		err = temp.Sync()
	}
	if err = errors.Join(err, temp.Close()); err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp.Name()))
	}
	return SyncDir(dir)
}

// SyncDir returns once the names in a directory are durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
