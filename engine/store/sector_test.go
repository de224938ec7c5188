package store_test

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// failingReads is a disk on which some reads fail with EIO.
type failingReads struct {
	vfs.FS

	mu    sync.Mutex // guards fails, and is held while it runs
	fails func(path string, from, to int64) bool
}

func (fs *failingReads) failIf(fails func(path string, from, to int64) bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.fails = fails
}

// spoil makes one byte of a file unreadable.
func (fs *failingReads) spoil(file string, at int) {
	fs.failIf(func(path string, from, to int64) bool { return path == file && from <= int64(at) && int64(at) < to })
}

func (fs *failingReads) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := fs.FS.Open(name, o...)
	if err != nil {
		return nil, err
	}
	return &failingFile{File: file, fs: fs, path: name}, nil
}

type failingFile struct {
	vfs.File
	fs   *failingReads
	path string
	next int64
}

func (f *failingFile) fails(from int64, p []byte) bool {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.fs.fails != nil && f.fs.fails(f.path, from, from+int64(len(p)))
}

func (f *failingFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.fails(offset, p) {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, offset)
}

func (f *failingFile) Read(p []byte) (int, error) {
	if f.fails(f.next, p) {
		return 0, syscall.EIO
	}
	n, err := f.File.Read(p)
	f.next += int64(n)
	return n, err
}

// blobWith returns the blob file that has an entry, the entry's offset in it, and its size.
func blobWith(t *testing.T, fs *vfs.MemFS, e replication.Entry) (path string, at, size int) {
	t.Helper()
	for _, name := range blobFiles(t, fs, "data/db") {
		content, _ := fs.UnsafeGetFileDataBuffer("data/db/" + name)
		if at := bytes.Index(content, e.Data[:32]); at >= 0 {
			return "data/db/" + name, at, len(content)
		}
	}
	t.Fatalf("entry %d is in no blob file", e.ID)
	return "", 0, 0
}

// partitionsOnDisk returns a disk with streams that share its files, and no open store.
func partitionsOnDisk(t *testing.T, streams, each int) (*vfs.MemFS, *failingReads, *partitions) {
	mem := vfs.NewMem()
	s := openPartitions(t, mem)
	defer closeStore(t, s)
	return mem, &failingReads{FS: mem}, writePartitions(t, s, streams, each)
}

// A bad sector must be damage, wherever it is: a node stops at any other error of the read for a peer. The entries must
// be readable once they have been written again.
func TestBadSector(t *testing.T) {
	for _, where := range []string{"an entry", "the footer of a blob file", "a table"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			mem, fs, p := partitionsOnDisk(t, 1, 300)
			victim := p.entries[0][30]
			path, at, size := blobWith(t, mem, victim)
			switch where {
			case "an entry":
				fs.spoil(path, at)
			case "the footer of a blob file":
				fs.spoil(path, size-1)
			default:
				fs.spoil(tableBefore(t, mem, path), 0)
			}
			s := openPartitions(t, fs)
			defer closeStore(t, s)
			done := s.Read(replication.Read{Stream: 1, From: victim.ID, To: victim.ID, MaxBytes: 1})
			if !errors.Is(done.Err, node.ErrDamaged) || done.Bad != victim.ID || s.DamageFound() == 0 {
				t.Fatalf("entry %d is bad, and %d places: %v", done.Bad, s.DamageFound(), done.Err)
			}
			if lost := p.unreadable(t, s, 1); lost > size/partitionEntry || where == "an entry" && lost > 32<<10/partitionEntry+1 {
				t.Errorf("%d entries are lost", lost)
			}
			writeSoon(t, s, replication.Write{Stream: 1, Entries: p.entries[0]})
			if err := errors.Join(s.Flush(), s.Compact()); err != nil {
				t.Fatal(err)
			}
			if lost := p.unreadable(t, s, 1); lost > 0 {
				t.Errorf("%d entries cannot be read after they were written again", lost)
			}
		})
	}
}

// tableBefore returns the table that was flushed with a blob file.
func tableBefore(t *testing.T, fs vfs.FS, blob string) (table string) {
	names, err := fs.List("data/db")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if path := "data/db/" + name; strings.HasSuffix(path, ".sst") && path < blob {
			table = max(table, path)
		}
	}
	return table
}

// A compaction that meets a bad sector must have its table replaced, or no later compaction could pass.
func TestCompactionMeetsBadSector(t *testing.T) {
	t.Parallel()
	mem, fs, p := partitionsOnDisk(t, 2, 150)
	path, _, _ := blobWith(t, mem, p.entries[0][10])
	fs.spoil(tableBefore(t, mem, path), 0)
	s := openPartitions(t, fs)
	defer closeStore(t, s)
	if err := s.Compact(); err == nil || s.DamageFound() == 0 {
		t.Fatalf("the compaction has found %d bad places: %v", s.DamageFound(), err)
	}
	if _, err := s.Apply(nil, false); err != nil { // replaces damaged files
		t.Fatal(err)
	}
	if err := s.Compact(); err != nil {
		t.Error(err)
	}
	if lost := p.unreadable(t, s, 1); lost == 0 || lost == 150 {
		t.Errorf("%d entries are lost", lost)
	}
}

// The rewrite of a blob file with a bad sector must neither end the process nor keep the space.
func TestRewriteMeetsBadSector(t *testing.T) {
	t.Parallel()
	const streams, each = 20, 20
	mem, fs, p := partitionsOnDisk(t, streams, each)
	path, at, _ := blobWith(t, mem, p.entries[0][10])
	fs.spoil(path, at)
	s := openPartitions(t, fs)
	defer closeStore(t, s)
	for id := replication.StreamID(2); id <= streams; id += 2 {
		writeSoon(t, s, replication.Write{Stream: id, Below: each + 1})
	}
	for s.Metrics().BlobFiles.LiveSize > streams*each*partitionEntry*6/10 {
		s.EndRest()
		s.CheckSpace()
		if _, err := s.Apply(nil, false); err != nil {
			t.Fatal(err)
		}
		runtime.Gosched()
	}
	if lost := p.unreadable(t, s, 1); lost == 0 || lost > 32<<10/partitionEntry || s.DamageFound() == 0 {
		t.Errorf("%d entries are lost, and %d places count as bad", lost, s.DamageFound())
	}
}

// An I/O error that passes, or that hits the whole disk, must cost no entry.
func TestFailedReadIsNoDamage(t *testing.T) {
	t.Parallel()
	_, fs, p := partitionsOnDisk(t, 1, 100)
	s := openPartitions(t, fs)
	defer closeStore(t, s)
	fs.failIf(func(string, int64, int64) bool { return true })
	_, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, From: 1, To: 100}))
	if err == nil || errors.Is(err, node.ErrDamaged) {
		t.Errorf("while no read works: %v", err)
	}
	tries := 0
	fs.failIf(func(path string, _, _ int64) bool {
		if strings.HasSuffix(path, ".blob") {
			tries++
		}
		return strings.HasSuffix(path, ".blob") && tries <= 2
	})
	if lost := p.unreadable(t, s, 1); lost > 0 || s.DamageFound() > 0 {
		t.Errorf("%d entries are lost, and %d places count as bad", lost, s.DamageFound())
	}
}

// A running store must replace a log with a bad sector, and say that it cannot start with one in its manifest.
func TestBadSectorInStartFiles(t *testing.T) {
	t.Parallel()
	fs := &failingReads{FS: vfs.NewMem()}
	s := open(t, fs)
	defer closeStore(t, s)
	if err := s.SetMeta("a", nil); err != nil {
		t.Fatal(err)
	}
	log, _ := newestFile(t, fs, firstJournal)
	fs.spoil(log, 0)
	if err := s.RereadStart(); err != nil || s.DamageFound() == 0 {
		t.Errorf("in the log, %d bad places are found: %v", s.DamageFound(), err)
	}
	manifest, _ := newestFile(t, fs, "MANIFEST-")
	fs.spoil(manifest, 0)
	if refused, ok := errors.AsType[*datadir.Error](s.RereadStart()); !ok || refused.Kind != datadir.Damaged {
		t.Errorf("in the manifest: %v", refused)
	}
}
