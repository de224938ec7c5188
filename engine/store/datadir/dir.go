// Package datadir manages everything in a data directory except its database: the lock, the stamp, the ballast, and
// the damaged files that are kept. The stamp is a text file that says which node owns the directory. Package store
// shows the layout.
//
// To test it: go test ./engine/store/datadir ./engine/store
package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The files of a data directory.
const (
	LockName     = "LOCK"      // held while a process has the directory open
	StampName    = "WALLE"     // the stamp: says what the directory is, and which node owns it
	newStampName = "WALLE.new" // the next stamp while it is written
	DatabaseName = "db"        // Pebble's files
	DamagedName  = "damaged"   // damaged files of db that were replaced
	SalvageName  = "salvage"   // the replacement of a damaged file, while it is written
)

// Dir is a locked data directory.
type Dir struct {
	fs   vfs.FS
	path string
	lock io.Closer

	mu    sync.Mutex // guards stamp once Open has returned
	stamp stamp
}

// Inspect returns the identity of the node whose data a directory holds, without
// opening or locking it. The identity is zero if the directory is new or missing. A nil fs
// is the disk.
func Inspect(fs vfs.FS, path string) (Identity, error) {
	d := Dir{fs: cmp.Or(fs, vfs.Default), path: path}
	err := d.readStamp()
	if oserror.IsNotExist(err) {
		err = d.checkEmpty()
	}
	if oserror.IsNotExist(err) {
		err = nil
	}
	return d.stamp.identity, err
}

// NeedsConversion reports whether path is the directory of a node in a cluster, and still has Pebble's log instead of
// a journal.
func NeedsConversion(path string) bool {
	d := Dir{fs: vfs.Default, path: path}
	return d.readStamp() == nil && d.Identity().Formed() && !d.HasJournal()
}

// Open locks a directory and reads its stamp. Unless readOnly, a missing or empty
// directory becomes that of a new node. A directory of a later release is left untouched.
func Open(fs vfs.FS, path string, readOnly bool) (_ *Dir, err error) {
	if _, err := Inspect(fs, path); errors.Is(err, errNewer) { // even the lock creates or truncates a file
		return nil, err
	}
	d := &Dir{fs: fs, path: path}
	if readOnly {
		if _, err := fs.Stat(d.File(StampName)); oserror.IsNotExist(err) { // leave no lock file in some other directory
			return nil, err
		}
	} else if err := makeDir(fs, path); err != nil {
		return nil, d.Refuse(Unusable, err)
	}
	if d.lock, err = fs.Lock(d.File(LockName)); err != nil {
		if errors.As(err, new(*iofs.PathError)) { // the lock file cannot be opened, so no other process holds the lock
			return nil, d.Refuse(Unusable, err)
		}
		return nil, d.Refuse(Locked, err)
	}
	if err := d.readOrMakeStamp(readOnly); err != nil {
		return nil, errors.Join(err, d.Close())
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
	return Sync(fs, parent)
}

// RestrictAccess closes the directory to other users, even if it existed before. That is needed because Pebble makes
// its files readable for all users. The directory's group keeps its access, for backups and the like.
func (d *Dir) RestrictAccess() error {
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

func (d *Dir) readOrMakeStamp(readOnly bool) error {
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
func (d *Dir) checkEmpty() error {
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		if name != LockName && name != newStampName && name != "lost+found" {
			return d.Refuse(Foreign, fmt.Errorf("it has no file %s, but one named %s", StampName, name))
		}
	}
	return nil
}

// readStamp reads the stamp file. If there is none, it returns the file system's error
// unchanged.
func (d *Dir) readStamp() error {
	file, err := d.fs.Open(d.File(StampName))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(file, 4096))
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("read %s: %w", d.File(StampName), err)
	}
	d.stamp, err = parseStamp(text)
	switch {
	case errors.Is(err, errNewer):
		return d.Refuse(Newer, err)
	case err != nil:
		return d.Refuse(Damaged, fmt.Errorf("%s: %w", StampName, err))
	}
	return nil
}

func (d *Dir) current() stamp {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stamp
}

// Identity returns the identity of the node that owns the directory.
func (d *Dir) Identity() Identity { return d.current().identity }

// Created reports whether the database has been made. If it is missing later, it was lost.
func (d *Dir) Created() bool { return d.current().created }

// HasJournal reports whether a journal has taken the place of Pebble's log.
func (d *Dir) HasJournal() bool { return d.current().format >= journalFormat }

// Form binds the directory to a named node of a cluster. Like SetCreated and SetJournal, it returns when the change
// is durable.
func (d *Dir) Form(name string, cluster uint64) error {
	return d.updateStamp(func(s *stamp) { s.identity.Name, s.identity.Cluster = name, cluster })
}

// SetCreated records that the database has been made.
func (d *Dir) SetCreated() error { return d.updateStamp(func(s *stamp) { s.created = true }) }

// SetJournal records that the journal has begun. From then on release 0.3 refuses the directory.
func (d *Dir) SetJournal() error { return d.updateStamp(func(s *stamp) { s.format = journalFormat }) }

// Format returns the format of the directory.
func (d *Dir) Format() int { return d.current().format }

// RaiseFormat durably raises the directory's format to at least format. The directory must have a journal.
func (d *Dir) RaiseFormat(format int) error {
	return d.updateStamp(func(s *stamp) { s.format = max(s.format, format) })
}

// updateStamp changes the stamp durably.
func (d *Dir) updateStamp(update func(*stamp)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.stamp
	update(&s)
	return d.writeStamp(s)
}

// writeStamp replaces the stamp atomically: after a crash it is either the old or the new
// one.
func (d *Dir) writeStamp(s stamp) error {
	file, err := d.fs.Create(d.File(newStampName), vfs.WriteCategoryUnspecified)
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
	if err := d.fs.Rename(d.File(newStampName), d.File(StampName)); err != nil {
		return err
	}
	if err := Sync(d.fs, d.path); err != nil {
		return err
	}
	d.stamp = s
	return nil
}

// Keep links files into the directory of damaged files, where Pebble does not delete them. An operator may be able to
// recover more from them than this program can. The links are durable when Keep returns, so the caller may then
// replace the files.
func (d *Dir) Keep(paths ...string) error {
	fs, dir := d.fs, d.File(DamagedName)
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, path := range paths {
		if err := fs.Link(path, fs.PathJoin(dir, fs.PathBase(path))); err != nil && !oserror.IsExist(err) {
			return err
		}
	}
	return errors.Join(Sync(fs, dir), Sync(fs, d.path))
}

// Close releases the lock.
func (d *Dir) Close() error { return d.lock.Close() }

// File returns the path of a file in the directory.
func (d *Dir) File(name string) string { return d.fs.PathJoin(d.path, name) }

// Refuse returns an Error for the directory.
func (d *Dir) Refuse(kind Refusal, err error) error {
	return &Error{Dir: d.path, Kind: kind, Err: err}
}

// RefuseDatabase returns the Error for a database that cannot be opened. It
// counts as damaged, unless the operating system reports an error other than a missing
// file.
func (d *Dir) RefuseDatabase(err error) error {
	if errors.As(err, new(*Error)) {
		return err
	}
	if errors.As(err, new(syscall.Errno)) && !oserror.IsNotExist(err) {
		return d.Refuse(Unusable, err)
	}
	line, _, _ := strings.Cut(err.Error(), "\n") // Pebble may add a line for each table
	return d.Refuse(Damaged, errors.New(line))
}

// Sync makes the names in a directory durable.
func Sync(fs vfs.FS, path string) error {
	dir, err := fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
