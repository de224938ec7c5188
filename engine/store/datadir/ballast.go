package datadir

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const ballastName = "BALLAST"

// Ballast is a file that only takes up space. When the disk is full it is deleted, and it is written again when there is
// enough space. The store's reserve should prevent that, but other programs write to the disk, too. One goroutine at a
// time may use it.
type Ballast struct {
	Dir   *Dir
	Bytes uint64
	Log   *slog.Logger

	filled bool // the file exists, or cannot be made
}

// DropIfFull frees the ballast's space unless the disk has as much anyway.
func (b *Ballast) DropIfFull() error {
	usage, err := b.Dir.fs.GetDiskUsage(b.Dir.path)
	if err != nil || usage.AvailBytes >= b.Bytes {
		return nil
	}
	return b.Drop(usage.AvailBytes)
}

// Drop deletes the file, if there is one. The free bytes of the disk are for the warning.
func (b *Ballast) Drop(free uint64) error {
	fs, name := b.Dir.fs, b.Dir.File(ballastName)
	info, err := fs.Stat(name)
	if err != nil {
		return nil
	}
	b.filled = false
	if err := fs.Remove(name); err != nil {
		return fmt.Errorf("remove ballast: %w", err)
	}
	b.Log.Warn("the disk is full: deleted the ballast file", "dir", b.Dir.path, "free_bytes", free, "ballast_bytes", info.Size())
	return nil
}

// Fill writes the file if it is missing. If that fails, as on a file system that cannot allocate blocks in advance, it is
// not tried again until the next start.
func (b *Ballast) Fill() {
	if b.filled {
		return
	}
	b.filled = true
	fs, name := b.Dir.fs, b.Dir.File(ballastName)
	if info, err := fs.Stat(name); err == nil && uint64(info.Size()) == b.Bytes {
		return
	}
	if err := writeBallast(fs, name, b.Bytes); err != nil {
		b.Log.Warn("cannot write the ballast file", "error", errors.Join(err, fs.Remove(name)))
	}
}

// writeBallast makes a file whose blocks are allocated. Writing its last byte sets its
// size.
func writeBallast(fs vfs.FS, name string, size uint64) error {
	file, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	err = file.Preallocate(0, int64(size))
	if err == nil {
		_, err = file.WriteAt([]byte{0}, int64(size)-1)
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
