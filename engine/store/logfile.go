package store

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// logFS makes Pebble's logs grow in large steps, by writing zeros ahead of the data. The
// sync of a file that has grown waits for the file system's own journal, and so for all
// other syncs there. The sync of a file of which only the content has changed waits only
// for the device. Pebble reuses its logs, so after a while they stop growing, but a new
// node writes some hundred megabytes before that.
type logFS struct {
	vfs.FS
	ahead  []byte // the zeros that are written at a time
	synced *lastSync
}

// lastSync is how far the newest log is synced.
type lastSync struct {
	mu  sync.Mutex // guards end
	end syncedEnd
}

func (l *lastSync) set(end syncedEnd) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = end
}

func (l *lastSync) get() syncedEnd {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end
}

const (
	// logCategory is how Pebble marks its logs.
	logCategory vfs.DiskWriteCategory = "pebble-wal"
	// logAhead is the most zeros that are written at a time. More would make the next sync
	// slow, and reduce throughput.
	logAhead = 256 << 10
)

// newLogFS is for logs that each hold one memtable of the given size.
func newLogFS(fs vfs.FS, memTableBytes uint64) logFS {
	return logFS{FS: fs, ahead: make([]byte, min(logAhead, memTableBytes/4)), synced: new(lastSync)}
}

func (fs logFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	if err != nil || c != logCategory {
		return file, err
	}
	return fs.logFile(file, name, 0), nil
}

func (fs logFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.ReuseForWrite(old, name, c)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return fs.logFile(file, name, info.Size()), nil
}

func (fs logFS) logFile(file vfs.File, name string, size int64) *logFile {
	number, _ := logNumber(fs.PathBase(name))
	return &logFile{File: file, ahead: fs.ahead, synced: fs.synced, number: number, size: size}
}

func (fs logFS) Unwrap() vfs.FS { return fs.FS }

// logFile is a log file, which is written once from beginning to end.
type logFile struct {
	vfs.File
	ahead     []byte
	synced    *lastSync
	number    uint32
	end, size int64 // end of the written data, and size of the file
}

func (f *logFile) Write(p []byte) (int, error) {
	if end := f.end + int64(len(p)); end > f.size {
		n, _ := f.WriteAt(f.ahead, end) // if this fails, syncs are only slower
		f.size = end + int64(n)
	}
	n, err := f.File.Write(p)
	f.end += int64(n)
	return n, err
}

// SyncData is how Pebble syncs a log. It never writes to the log at the same time.
func (f *logFile) SyncData() error {
	err := f.File.SyncData()
	if err == nil {
		f.synced.set(syncedEnd{number: uint64(f.number), size: f.end})
	}
	return err
}
