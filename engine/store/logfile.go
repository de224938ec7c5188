package store

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/replication/node"
)

// Until BeginJournal, changes become durable in Pebble's own log, so that release 0.3 can still open the directory.
// Only this file and checkLog deal with that log.

// commitToLog makes b visible to readers, and starts its sync. The caller has to wait for the result.
func (s *Store) commitToLog(b *pebble.Batch, raisesMark bool) (node.Pending, error) {
	var err error
	if b.Empty() { // it would not be synced, nor the unsynced batches before it
		err = b.LogData(nil, nil)
	}
	if err == nil {
		err = s.db.ApplyNoSyncWait(b, pebble.Sync)
	}
	if err != nil {
		return nil, s.failure.fail(fmt.Errorf("apply: %w", err))
	}
	return pendingBatch(sync.OnceValue(func() error {
		if err := b.SyncWait(); err != nil {
			s.failure.fail(fmt.Errorf("sync: %w", err))
		}
		if err := s.failure.first(); err != nil { // see failstopFS
			return err
		}
		// An empty batch uses no number, and Pebble forgets that of a very large one. The next batch covers both.
		if raisesMark && b.Count() > 0 && b.SeqNum() > 0 {
			raiseMark(&s.mark, uint64(b.SeqNum())+uint64(b.Count()))
		}
		return b.Close()
	})), s.failure.first()
}

type pendingBatch func() error

func (wait pendingBatch) Wait() error { return wait() }

// sealLog syncs the log, and records how far it is synced.
func (s *Store) sealLog() error {
	p, err := s.commitToLog(s.db.NewBatch(), false)
	if err != nil {
		return err
	}
	if err := p.Wait(); err != nil {
		return err
	}
	return s.synced.write(logSlot, *s.logs.synced.Load())
}

// logFS notes how far Pebble's newest log is synced. Pebble can turn its log off only when it opens, so logFS also
// discards the logs of the run in which the journal begins.
type logFS struct {
	vfs.FS
	synced  atomic.Pointer[syncedEnd]
	discard atomic.Bool // for the logs that are created from now on
}

// logCategory is how Pebble marks its logs.
const logCategory vfs.DiskWriteCategory = "pebble-wal"

func (fs *logFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c != logCategory {
		return fs.FS.Create(name, c)
	}
	return fs.newLog(name, func() (vfs.File, error) { return fs.FS.Create(name, c) })
}

func (fs *logFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.newLog(name, func() (vfs.File, error) { return fs.FS.ReuseForWrite(old, name, c) })
}

func (fs *logFS) newLog(name string, create func() (vfs.File, error)) (vfs.File, error) {
	if fs.discard.Load() {
		file, err := vfs.NewMem().Create("log", logCategory)
		return discardedLog{file}, err
	}
	file, err := create()
	if err != nil {
		return nil, err
	}
	number, _ := logNumber(fs.PathBase(name))
	return &logFile{File: file, fs: fs, end: syncedEnd{number: uint64(number)}}, nil
}

func (fs *logFS) Unwrap() vfs.FS { return fs.FS }

// logFile is a log, which is written once from beginning to end.
type logFile struct {
	vfs.File
	fs  *logFS
	end syncedEnd // once the written data are synced
}

func (f *logFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.end.size += int64(n)
	return n, err
}

// SyncData is how Pebble syncs a log. It never writes to the log at the same time.
func (f *logFile) SyncData() error {
	err := f.File.SyncData()
	if err == nil {
		end := f.end
		f.fs.synced.Store(&end)
	}
	return err
}

type discardedLog struct{ vfs.File }

func (discardedLog) Write(p []byte) (int, error) { return len(p), nil }

// removeLogs removes the flushed logs that Pebble keeps for reuse.
func removeLogs(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	for _, name := range names {
		if _, ok := logNumber(name); !ok {
			continue
		}
		if failed := fs.Remove(fs.PathJoin(dir, name)); !oserror.IsNotExist(failed) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
