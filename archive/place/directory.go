package place

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/internal/atomicfile"
)

// Directory is a place in the file system.
type Directory string

func openDirectory(name string, create bool) (Place, error) {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && create:
		err = makeDirectory(filepath.Clean(name))
	case err == nil && !info.IsDir():
		err = fmt.Errorf("%s is not a directory", name)
	}
	return Directory(name), err
}

// makeDirectory is a durable os.MkdirAll.
func makeDirectory(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := makeDirectory(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

func (d Directory) String() string { return string(d) }

func (d Directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d Directory) Put(_ context.Context, name string, data []byte) error {
	folder := d.path(path.Dir(name))
	if err := makeDirectory(folder); err != nil {
		return err
	}
	info, err := os.Stat(folder)
	if err != nil {
		return err
	}
	return atomicfile.WriteFunc(d.path(name), func(f *os.File) error {
		_ = f.Chmod(info.Mode() & 0o640) // the group may read if it may read the folder; not all mounts have modes
		_, err := f.Write(data)
		return err
	})
}

func (d Directory) Get(_ context.Context, name string) ([]byte, error) {
	return os.ReadFile(d.path(name))
}

// List follows links, as Put and Get do.
func (d Directory) List(ctx context.Context, folder string) ([]File, error) {
	return d.list(ctx, folder, "", func(string) {})
}

// list leaves out the names up to after, and passes those of temporary files to temporary.
func (d Directory) list(ctx context.Context, folder, after string, temporary func(name string)) (files []File, err error) {
	err = fs.WalkDir(os.DirFS(string(d)), path.Clean(folder), func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || entry.IsDir():
		case path.Ext(name) == atomicfile.TempSuffix:
			temporary(name)
		case name > after:
			var info fs.FileInfo
			if info, err = os.Stat(d.path(name)); err == nil && info.IsDir() {
				linked, err := d.List(ctx, name+"/")
				files = append(files, linked...)
				return err
			} else if err == nil {
				files = append(files, File{Name: name, Size: info.Size()})
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // else it was never there, or has just been removed
			return fmt.Errorf("%s: %w", d, err)
		}
		return nil
	})
	return sorted(files), err
}

// Remove is durable, so that a crash cannot bring back a file without those that were removed after it. It also
// removes the file's folder if that is empty now.
func (d Directory) Remove(_ context.Context, name string) error {
	folder := d.path(path.Dir(name))
	err := os.Remove(d.path(name))
	if err == nil {
		err = atomicfile.SyncDir(folder)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if path.Dir(name) != "." {
		_ = syscall.Rmdir(folder) // os.Remove would also remove a link to a folder
	}
	return nil
}

// unfinished matches the names that atomicfile gives, and spares other files: the directory may hold a user's own.
var unfinished = regexp.MustCompile(`^\..+\.\d+` + regexp.QuoteMeta(atomicfile.TempSuffix) + `$`)

// abandonedAfter is far longer than a write takes.
const abandonedAfter = time.Hour

// removeAbandoned removes a temporary file if a killed Put has left it. If the clocks disagree and that Put is still
// running, it fails at its rename, so nothing is lost that was reported as written.
func (d Directory) removeAbandoned(name string) {
	info, err := os.Lstat(d.path(name))
	if err == nil && unfinished.MatchString(info.Name()) && time.Since(info.ModTime()) > abandonedAfter {
		_ = os.Remove(d.path(name)) // it only takes space
	}
}

// Lock also removes the unfinished files of runs that were killed.
func (d Directory) Lock(context.Context) (func(), error) {
	held, err := vfs.Default.Lock(d.path(lockName))
	if _, cannotCreate := errors.AsType[*fs.PathError](err); cannotCreate {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrLocked, err)
	}
	_ = fs.WalkDir(os.DirFS(string(d)), ".", func(name string, _ fs.DirEntry, _ error) error {
		if unfinished.MatchString(path.Base(name)) {
			_ = os.Remove(d.path(name)) // it only takes space
		}
		return nil
	})
	return func() { _ = held.Close() }, nil // the process ends soon, and its locks with it
}
