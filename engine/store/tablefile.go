package store

import (
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/directio"
)

// tableFS writes the tables and blob files of flushes in large pieces. Pebble makes two system calls for each block of 32 KiB, and
// neither of them fills whole pages.
//
// The tables of compactions are not buffered, because each of their writes has to report whether it found space.
type tableFS struct {
	vfs.FS
	cache *cachePolicy
}

// pieces has buffers that are aligned for direct I/O. The pool is global, because as a field it would keep a closed
// store in memory for two garbage collections.
var pieces = sync.Pool{New: func() any { return (*[tablePiece]byte)(directio.Aligned(make([]byte, tablePiece))) }}

const (
	// flushOutput is how Pebble marks the files that a flush of memtables writes.
	flushOutput vfs.DiskWriteCategory = "pebble-memtable-flush"
	// tablePiece is how many bytes are written at a time.
	tablePiece = 1 << 20
)

func (fs *tableFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	if err != nil || c != flushOutput {
		return file, err
	}
	direct := strings.HasSuffix(name, blobSuffix) && fs.cache.bypass.Load() && directio.Enable(file)
	return &tableFile{File: file, piece: pieces.Get().(*[tablePiece]byte), direct: direct}, nil
}

func (fs *tableFS) Unwrap() vfs.FS { return fs.FS }

// tableFile is the output of a flush. Pebble writes it with Write only, and syncs it before it uses it. Close does
// not write the buffer, because the disk must not change after a failure: see failstopFS.
type tableFile struct {
	vfs.File
	piece  *[tablePiece]byte // the buffer; nil after Close
	filled int
	direct bool
}

func (f *tableFile) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		copied := copy(f.piece[f.filled:], p[n:])
		n, f.filled = n+copied, f.filled+copied
		if f.filled == tablePiece {
			err = f.write(tablePiece)
		}
	}
	return n, err
}

// write writes the first n bytes of the buffer to the underlying file.
func (f *tableFile) write(n int) error {
	if n == 0 {
		return nil
	}
	_, err := f.File.Write(f.piece[:n])
	f.filled = copy(f.piece[:], f.piece[n:f.filled])
	return err
}

// drain empties the buffer. That ends direct I/O, which cannot write a part of a page.
func (f *tableFile) drain() error {
	if f.direct {
		f.direct = false
		if err := f.write(f.filled - f.filled%directio.PageSize); err != nil {
			return err
		}
		if err := directio.Disable(f.File); err != nil {
			return err
		}
	}
	return f.write(f.filled)
}

func (f *tableFile) Close() error {
	if f.piece != nil {
		pieces.Put(f.piece)
		f.piece = nil
	}
	return f.File.Close()
}

func (f *tableFile) Sync() error {
	if err := f.drain(); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f *tableFile) SyncData() error {
	if err := f.drain(); err != nil {
		return err
	}
	return f.File.SyncData()
}

// SyncTo only starts to write. It never reports a full sync, since the buffer is not part of it.
func (f *tableFile) SyncTo(length int64) (full bool, err error) {
	_, err = f.File.SyncTo(length)
	return false, err
}
