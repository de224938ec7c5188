package store

import (
	"bufio"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableFS writes the tables and blob files of flushes in large pieces. Pebble makes two system calls for each block of 32 KiB, and
// neither of them fills whole pages.
//
// The tables of compactions are written directly: for them, each write has to report whether it has found space.
type tableFS struct{ vfs.FS }

const (
	// flushOutput is how Pebble marks the files that a flush of memtables writes.
	flushOutput vfs.DiskWriteCategory = "pebble-memtable-flush"
	// tablePiece is how many bytes are written at a time.
	tablePiece = 256 << 10
)

func (fs tableFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	if err != nil || c != flushOutput {
		return file, err
	}
	return &tableFile{File: file, buffer: bufio.NewWriterSize(file, tablePiece)}, nil
}

func (fs tableFS) Unwrap() vfs.FS { return fs.FS }

// tableFile is the output of a flush. Pebble writes it with Write only, and syncs it before it uses it. Close does
// not write the buffer, because the disk must not change after a failure: see failstopFS.
type tableFile struct {
	vfs.File
	buffer *bufio.Writer
}

func (f *tableFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

func (f *tableFile) Sync() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f *tableFile) SyncData() error {
	if err := f.buffer.Flush(); err != nil {
		return err
	}
	return f.File.SyncData()
}

// SyncTo only starts to write. It never reports a full sync, since the buffer is not part of it.
func (f *tableFile) SyncTo(length int64) (full bool, err error) {
	_, err = f.File.SyncTo(length)
	return false, err
}
