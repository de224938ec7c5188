package place

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/internal/atomicfile"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/writeback"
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

func (d Directory) Put(ctx context.Context, name string, data []byte) error {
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
		w := writeback.Writer{File: f, Uncached: true}
		for piece := range slices.Chunk(data, pieceBytes) {
			if _, err := w.Write(piece); err != nil {
				return err
			}
			progress.Report(ctx)
		}
		return nil
	})
}

func (d Directory) Get(ctx context.Context, name string) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var data bytes.Buffer
	if info, err := f.Stat(); err == nil {
		data.Grow(int(info.Size()) + bytes.MinRead)
	}
	if _, err := data.ReadFrom(inPieces{ctx, f}); err != nil {
		return nil, err
	}
	return data.Bytes(), nil
}

// pieceBytes is how much of a file is read or written between two reports of progress.
const pieceBytes = 256 << 10

// inPieces is a reader that reports its progress.
type inPieces struct {
	ctx    context.Context
	source io.Reader
}

func (r inPieces) Read(p []byte) (int, error) {
	n, err := r.source.Read(p[:min(len(p), pieceBytes)])
	if n > 0 {
		progress.Report(r.ctx)
	}
	return n, err
}

// List follows links, as Put and Get do.
func (d Directory) List(ctx context.Context, folder string) ([]File, error) {
	files, err := d.list(ctx, folder, nameRange{}, func(string) {})
	return sorted(files), err
}

// listBatch is how many entries of a folder are in memory at a time. A folder may have millions of entries, of which
// only a few are wanted.
const listBatch = 256

// list returns the files of a range that are below a folder, in no particular order. It calls the function temporary
// for each temporary file.
func (d Directory) list(ctx context.Context, folder string, names nameRange, temporary func(name string)) (files []File, _ error) {
	dir, err := os.Open(d.path(folder))
	if err != nil {
		return nil, unlessGone(err)
	}
	defer dir.Close()
	for ctx.Err() == nil {
		entries, err := dir.ReadDir(listBatch)
		if err != nil {
			return files, unlessGone(err)
		}
		for _, entry := range entries {
			switch name := folder + entry.Name(); {
			case !entry.IsDir() && path.Ext(name) == atomicfile.TempSuffix:
				temporary(name)
			case entry.IsDir() || names.has(name):
				found, err := d.listEntry(ctx, name, names, temporary)
				if err != nil {
					return nil, err
				}
				files = append(files, found...)
			}
		}
		if names.enough > 0 && len(files) > 2*names.enough {
			files = sorted(files)
			files, names.before = files[:names.enough], files[names.enough].Name[len(names.folder):]
		}
		progress.Report(ctx)
	}
	return nil, ctx.Err()
}

func (d Directory) listEntry(ctx context.Context, name string, names nameRange, temporary func(name string)) ([]File, error) {
	info, err := os.Stat(d.path(name))
	switch {
	case err != nil:
		return nil, unlessGone(err)
	case info.IsDir():
		return d.list(ctx, name+"/", names, temporary)
	}
	return []File{{Name: name, Size: info.Size()}}, nil
}

// unlessGone returns err, or nil if err only means that a folder has no more entries or that a file does not exist.
func unlessGone(err error) error {
	if err == io.EOF || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Remove is durable, so removals take effect in order even across a crash. It also removes the file's folder if that is
// empty now.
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

// unfinished matches the names of the temporary files that package atomicfile creates. It must match no other files,
// because a user may keep files in the same directory.
var unfinished = regexp.MustCompile(`^\..+\.\d+` + regexp.QuoteMeta(atomicfile.TempSuffix) + `$`)

// abandonedAfter is the age at which a temporary file counts as abandoned. It is far longer than a write takes.
const abandonedAfter = time.Hour

// removeAbandoned removes a temporary file if a killed Put has left it. If the clocks disagree and that Put is still
// running, it fails at its rename, so nothing is lost that was reported as written.
func (d Directory) removeAbandoned(name string) {
	info, err := os.Lstat(d.path(name))
	if err == nil && unfinished.MatchString(info.Name()) && time.Since(info.ModTime()) > abandonedAfter {
		_ = os.Remove(d.path(name)) // a leftover file is harmless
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
			_ = os.Remove(d.path(name)) // a leftover file is harmless
		}
		return nil
	})
	return func() { _ = held.Close() }, nil // the process ends soon, and its locks with it
}
