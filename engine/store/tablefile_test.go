package store

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// countBlobWrites returns a file system that counts the writes to blob files.
func countBlobWrites(fs vfs.FS) (vfs.FS, *atomic.Int64) {
	writes := new(atomic.Int64)
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, blobSuffix) {
			writes.Add(1)
		}
		return nil
	})), writes
}

// A flush must write its files in large pieces, and all of them before they replace the log.
func TestFlushWritesLargePieces(t *testing.T) {
	const pieces, size = 3, 1000
	entries := make([]replication.Entry, pieces*tablePiece/size)
	for i := range entries {
		entries[i] = replication.Entry{ID: replication.EntryID(i + 1), Term: 1, Data: make([]byte, size)}
		rand.Read(entries[i].Data) // cannot be compressed
		entries[i].Seal(0)
	}
	disk := vfs.NewCrashableMem()
	fs, writes := countBlobWrites(disk)
	s, err := Open(Config{Dir: "data", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	writes.Store(0)
	_, err = s.Apply([]replication.Write{{Stream: 1, Entries: entries}}, false)
	if err = errors.Join(err, s.db.Flush()); err != nil {
		t.Fatal(err)
	}
	if n := writes.Load(); n < pieces || n > pieces+2 {
		t.Errorf("%d writes for %d pieces", n, pieces)
	}

	crashed, err := Open(Config{Dir: "data", FS: disk.CrashClone(vfs.CrashCloneCfg{})})
	if err != nil {
		t.Fatal(err)
	}
	defer crashed.Close()
	scan, found := crashed.Scan(node.ScanRequest{Stream: 1, From: 1, To: format.LastEntryID}), 0
	for scan.Next() {
		found++
	}
	if err := errors.Join(scan.Err(), scan.Close()); err != nil || found != len(entries) {
		t.Errorf("%d of %d entries after a crash: %v", found, len(entries), err)
	}
}

// After a failure, the buffer of a table must not reach the disk.
func TestTableIsNotWrittenAfterFailure(t *testing.T) {
	disk, writes := countBlobWrites(vfs.NewMem())
	failed := new(failure)
	file, err := newFailstopFS(&tableFS{FS: disk}, failed, nil).Create("1.sst", flushOutput)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.Write([]byte("block"))
	failed.fail(errors.New("another file has failed"))
	if err = errors.Join(err, file.SyncData(), file.Close()); err != nil || writes.Load() > 0 {
		t.Errorf("%d writes: %v", writes.Load(), err)
	}
}

// A file that bypasses the page cache must be complete, wherever it ends within a page or a piece.
func TestDirectTableFile(t *testing.T) {
	fs := &tableFS{FS: vfs.Default, cache: new(cachePolicy)}
	fs.cache.bypass.Store(true)
	for _, size := range []int{1, 4096, 5000, tablePiece, tablePiece + 5000} {
		path, want := fs.PathJoin(t.TempDir(), "1"+blobSuffix), make([]byte, size)
		rand.Read(want)
		file, err := fs.Create(path, flushOutput)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.Write(want)
		if err = errors.Join(err, file.SyncData(), file.Close()); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes were written, and the file has %d others: %v", size, len(got), err)
		}
	}
}

// Only a large flush of streams that are neither hot nor read may bypass the page cache.
func TestCachePolicy(t *testing.T) {
	const large = 16 << 20
	p := cachePolicy{hot: newHotStreams(Config{MemTableBytes: 4 * large, FileBytes: defaultFileBytes}), large: large}
	flush := func(what string, bytes int64, bypass bool) {
		p.flushBegins(bytes)
		if p.bypass.Load() != bypass {
			t.Errorf("%s: bypass is not %v", what, bypass)
		}
	}
	flush("a small flush", large-1, false)
	p.read.Add(large / 8)
	flush("after reads", large, false)
	flush("without further reads", large, true)
	p.hot.written(1, p.hot.hotAt)
	flush("with a hot stream", large, false)
}
