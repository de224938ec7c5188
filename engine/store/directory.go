package store

import (
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The files of a data directory.
const (
	LockName     = "LOCK"      // held while a process has the directory open
	stampName    = "WALLE"     // the stamp: says what the directory is, and which node owns it
	newStampName = "WALLE.new" // the next stamp while it is written
	databaseName = "db"        // Pebble's files
	damagedName  = "damaged"   // damaged files of db that were replaced
	salvageName  = "salvage"   // the replacement of a damaged file, while it is written
)

// directory is a locked data directory.
type directory struct {
	fs   vfs.FS
	path string
	lock io.Closer

	mu    sync.Mutex // guards stamp once the store is open
	stamp stamp
}

// InspectDir returns the identity of the node whose data a directory holds, without
// opening or locking it. The identity is zero if the directory is new or missing. A nil fs
// is the disk.
func InspectDir(fs vfs.FS, path string) (Identity, error) {
	d := directory{fs: orDisk(fs), path: path}
	err := d.readStamp()
	if oserror.IsNotExist(err) {
		err = d.checkEmpty()
	}
	if oserror.IsNotExist(err) {
		err = nil
	}
	return d.stamp.identity, err
}

func orDisk(fs vfs.FS) vfs.FS {
	if fs == nil {
		return vfs.Default
	}
	return fs
}

// openDirectory locks a directory and reads its stamp. Unless readOnly, a missing or empty
// directory becomes that of a new node.
func openDirectory(fs vfs.FS, path string, readOnly bool) (_ *directory, err error) {
	d := &directory{fs: fs, path: path}
	if readOnly {
		if _, err := fs.Stat(path); err != nil {
			return nil, err
		}
	} else if err := makeDir(fs, path); err != nil {
		return nil, d.refuse(Unusable, err)
	}
	if d.lock, err = fs.Lock(d.file(LockName)); err != nil {
		if errors.As(err, new(*iofs.PathError)) { // the lock file cannot be opened, so no other process holds the lock
			return nil, d.refuse(Unusable, err)
		}
		return nil, d.refuse(Locked, err)
	}
	if err := d.readOrMakeStamp(readOnly); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// makeDir makes a directory and its missing parents, and syncs each of them.
func makeDir(fs vfs.FS, path string) error {
	if _, err := fs.Stat(path); err == nil || !oserror.IsNotExist(err) {
		return err
	}
	parent := fs.PathDir(path)
	if err := makeDir(fs, parent); err != nil {
		return err
	}
	if err := fs.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return syncDir(fs, parent)
}

// restrictAccess removes the access of other users. Pebble makes its files readable for all users,
// so the directory itself must be closed to them, also one that existed before. Its group
// keeps its access, for backups and the like.
func (d *directory) restrictAccess() error {
	if d.fs != vfs.Default {
		return nil // other file systems have no modes
	}
	const others = 0o007
	info, err := os.Stat(d.path)
	if err != nil || info.Mode()&others == 0 {
		return err
	}
	return os.Chmod(d.path, info.Mode()&^others)
}

func (d *directory) readOrMakeStamp(readOnly bool) error {
	err := d.readStamp()
	if err == nil && !readOnly && d.stamp.format < packFormat {
		return d.updateStamp(func(s *stamp) { s.format = packFormat })
	}
	if !oserror.IsNotExist(err) || readOnly {
		return err
	}
	if err := d.checkEmpty(); err != nil {
		return err
	}
	return d.writeStamp(stamp{format: packFormat, identity: Identity{NodeID: newNodeID()}})
}

// checkEmpty returns an error if the directory holds anything but what a crash before the
// first stamp leaves behind.
func (d *directory) checkEmpty() error {
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		if name != LockName && name != newStampName && name != "lost+found" {
			return d.refuse(Foreign, fmt.Errorf("it has no file %s, but one named %s", stampName, name))
		}
	}
	return nil
}

// readStamp reads the stamp file. If there is none, it returns the file system's error
// unchanged.
func (d *directory) readStamp() error {
	file, err := d.fs.Open(d.file(stampName))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(file, 4096))
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("read %s: %w", d.file(stampName), err)
	}
	d.stamp, err = parseStamp(text)
	switch {
	case errors.Is(err, errNewer):
		return d.refuse(Newer, err)
	case err != nil:
		return d.refuse(Damaged, fmt.Errorf("%s: %w", stampName, err))
	}
	return nil
}

func (d *directory) identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stamp.identity
}

// updateStamp changes the stamp durably.
func (d *directory) updateStamp(update func(*stamp)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.stamp
	update(&s)
	return d.writeStamp(s)
}

// writeStamp replaces the stamp atomically: after a crash it is either the old or the new
// one.
func (d *directory) writeStamp(s stamp) error {
	file, err := d.fs.Create(d.file(newStampName), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write([]byte(s.String()))
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := d.fs.Rename(d.file(newStampName), d.file(stampName)); err != nil {
		return err
	}
	if err := syncDir(d.fs, d.path); err != nil {
		return err
	}
	d.stamp = s
	return nil
}

func (d *directory) close() error { return d.lock.Close() }

func (d *directory) file(name string) string { return d.fs.PathJoin(d.path, name) }

func (d *directory) refuse(kind Refusal, err error) error {
	return &DirectoryError{Dir: d.path, Kind: kind, Err: err}
}

// refuseDatabase returns the DirectoryError for a database that cannot be opened. It
// counts as damaged, unless the operating system reports an error other than a missing
// file.
func (d *directory) refuseDatabase(err error) error {
	if errors.As(err, new(*DirectoryError)) {
		return err
	}
	if errors.As(err, new(syscall.Errno)) && !oserror.IsNotExist(err) {
		return d.refuse(Unusable, err)
	}
	return d.refuse(Damaged, errors.New(firstLine(err))) // Pebble may add a line for each table
}

// syncDir makes the names in a directory durable.
func syncDir(fs vfs.FS, path string) error {
	dir, err := fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
