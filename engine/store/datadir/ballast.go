package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const ballastName = "BALLAST"

// Ballast is a file that only takes up space. When the disk is full it is deleted, and it is written again when there
// is enough space. The store's reserve should keep the disk from filling up, but other programs write to the disk,
// too. One goroutine at a time may use it.
type Ballast struct {
	Dir   *Dir
	Bytes uint64
	Log   *slog.Logger

	filled bool // the file exists, or an attempt to write it has failed
}

// DropIfFull deletes the ballast if the disk has less free space than the ballast's size.
func (b *Ballast) DropIfFull() error {
	usage, err := b.Dir.fs.GetDiskUsage(b.Dir.path)
	if err != nil || usage.AvailBytes >= b.Bytes {
		return nil
	}
	return b.Drop(usage.AvailBytes)
}

// Drop deletes the file, if there is one. free is the disk's free space, which is only logged.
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

// Missing returns how many bytes of the ballast are not allocated on the disk.
func (b *Ballast) Missing() uint64 {
	info, err := b.Dir.fs.Stat(b.Dir.File(ballastName))
	if err != nil {
		return b.Bytes
	}
	return b.Bytes - min(b.Bytes, allocated(info))
}

// Fill writes the file if it is missing, or if its blocks are not allocated. After a failure, it does not try again
// until the next start.
func (b *Ballast) Fill() {
	if b.filled {
		return
	}
	b.filled = true
	fs, name := b.Dir.fs, b.Dir.File(ballastName)
	if info, err := fs.Stat(name); err == nil && uint64(info.Size()) == b.Bytes && !isHollow(info) {
		return
	}
	if err := writeBallast(fs, name, b.Bytes); err != nil {
		b.Log.Warn("cannot write the ballast file", "error", errors.Join(err, fs.Remove(name)))
	}
}

// writeBallast makes a file whose blocks are allocated. Some file systems cannot preallocate, and ZFS reports success
// but reserves nothing. There the file is filled with random bytes, since zeros would be compressed away.
func writeBallast(fs vfs.FS, name string, size uint64) error {
	file, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if !preallocate(file, int64(size)) {
		_, err = io.CopyN(file, rand.Reader, int64(size))
	}
	return errors.Join(err, file.Sync(), file.Close())
}

// preallocate reports whether it has given the file its size and its blocks.
func preallocate(file vfs.File, size int64) bool {
	if file.Preallocate(0, size) != nil {
		return false
	}
	if _, err := file.WriteAt([]byte{0}, size-1); err != nil { // sets the size
		return false
	}
	info, err := file.Stat()
	return err == nil && !isHollow(info)
}

// isHollow reports whether a file has clearly fewer blocks than its size needs. It allows some slack, because RAID-Z
// counts a few percent too few.
func isHollow(info os.FileInfo) bool { return allocated(info) < uint64(info.Size())/8*7 }

// allocated returns how many bytes of the disk a file holds, or its size if the file system does not say.
func allocated(info os.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(stat.Blocks) * 512
	}
	return uint64(info.Size())
}
