package store_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// partitions are streams that take turns to append, so that all of them share each file.
type partitions struct {
	entries [][]replication.Entry // of streams 1, 2, …
}

const partitionEntry = 2000

func writePartitions(t *testing.T, s *store.Store, streams, each int) *partitions {
	t.Helper()
	p := &partitions{entries: make([][]replication.Entry, streams)}
	noise := (&storetest.Log{Term: 1}).Noise(streams*each, partitionEntry)
	for i := range each {
		writes := make([]replication.Write, streams)
		for id := range writes {
			e, before := noise[i*streams+id], replication.Chain(0)
			e.ID = replication.EntryID(i + 1)
			if i > 0 {
				before = p.entries[id][i-1].Chain
			} else {
				writes[id].State = inTerms(1)
			}
			e.Seal(before)
			p.entries[id] = append(p.entries[id], e)
			writes[id].Stream, writes[id].Entries = replication.StreamID(id+1), p.entries[id][i:]
		}
		if _, err := s.Apply(writes, false); err != nil {
			t.Fatal(err)
		}
		check(t, s.ClosePacksInTables())
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	return p
}

// unreadable returns how many entries of a stream cannot be read. All others must be as they were written.
func (p *partitions) unreadable(t *testing.T, s *store.Store, stream replication.StreamID) (lost int) {
	t.Helper()
	for _, want := range p.entries[stream-1] {
		got, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: stream, From: want.ID, To: want.ID}))
		switch {
		case errors.Is(err, node.ErrDamaged) || err == nil && len(got) == 0:
			lost++
		case err != nil || !bytes.Equal(got[0].Data, want.Data):
			t.Fatalf("entry %d of stream %d is %v: %v", want.ID, stream, got, err)
		}
	}
	return lost
}

func blobFiles(t *testing.T, fs vfs.FS, dir string) []string {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".blob") })
}

func openPartitions(t *testing.T, fs vfs.FS) *store.Store {
	t.Helper()
	s, err := store.Open(store.Config{Dir: "data", FS: storetest.NewQuota(fs, 1<<30), MinFree: 1 << 20, MemTableBytes: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// countingFS counts the bytes that are written to tables and blob files.
type countingFS struct {
	vfs.FS
	written *atomic.Int64
}

type countingFile struct {
	vfs.File
	written *atomic.Int64
}

func (fs countingFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, c)
	if err != nil || !storetest.IsDataFile(name) {
		return file, err
	}
	return countingFile{file, fs.written}, nil
}

func (f countingFile) Write(p []byte) (int, error) {
	f.written.Add(int64(len(p)))
	return f.File.Write(p)
}

// Compactions must not write entries again, however many streams share the files.
func TestEntriesAreWrittenOnce(t *testing.T) {
	fs := countingFS{vfs.NewMem(), new(atomic.Int64)}
	s := openPartitions(t, fs)
	defer closeStore(t, s)
	const streams, each = 100, 40
	writePartitions(t, s, streams, each)
	if err := s.Compact(); err != nil {
		t.Fatal(err)
	}
	if written, stored := fs.written.Load(), int64(streams*each*partitionEntry); written < stored || written > stored*12/10 {
		t.Errorf("%d bytes were written to store %d", written, stored)
	}
}

// The space of trimmed and dropped streams must be freed although they share every file with others, and although
// nothing else is written. Damage in such a file must neither end the process nor keep the space.
func TestSharedFilesAreFreed_Slow(t *testing.T) {
	longtest.Slow(t)
	const streams, each = 20, 60
	for name, damaged := range map[string]int{"intact": 0, "damage in a dead entry": 2, "damage in a live entry": 1} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := openPartitions(t, fs)
			p := writePartitions(t, s, streams, each)
			closeStore(t, s)
			if damaged > 0 {
				if err := storetest.Damage(fs, "data", p.entries[damaged-1][30].Data[:32]); err != nil {
					t.Fatal(err)
				}
			}
			s = openPartitions(t, fs)
			defer closeStore(t, s)
			for id := replication.StreamID(2); id <= streams; id += 4 {
				writeSoon(t, s, replication.Write{Stream: id, Below: each + 1})
				if err := s.Drop(id + 2); err != nil {
					t.Fatal(err)
				}
			}
			awaitBlobBytes(t, s, streams*each*partitionEntry*6/10, func() {
				s.EndRest()
				s.CheckSpace()
				if _, err := s.Apply(nil, false); err != nil { // replaces damaged files
					t.Fatal(err)
				}
			})
			lost := 0
			for id := replication.StreamID(1); id <= streams; id += 2 {
				lost += p.unreadable(t, s, id)
			}
			if damaged == 0 && lost > 0 || damaged == 1 && lost == 0 || lost > 32<<10/partitionEntry {
				t.Errorf("%d entries are lost", lost)
			}
		})
	}
}

// Trims must be noticed although each stream has far less than a block of keys.
func TestManySmallTrimsAreFreed(t *testing.T) {
	const streams, each = 40, 20
	s := openPartitions(t, vfs.NewMem())
	defer closeStore(t, s)
	writePartitions(t, s, streams, each)
	for id := range replication.StreamID(streams) {
		writeSoon(t, s, replication.Write{Stream: id + 1, Below: each/2 + 1})
	}
	awaitBlobBytes(t, s, streams*each*partitionEntry*6/10, func() { s.CheckSpace() })
}

// What a cut leaves of a shared table refers to all its values, so Pebble sees no garbage there. It must be freed too.
func TestCutOfSharedTableIsFreed(t *testing.T) {
	s := openPartitions(t, vfs.NewMem())
	defer closeStore(t, s)
	logs := []*storetest.Log{{Term: 1}, {Term: 1}, {Term: 1}}
	for i, entries := range []int{1, 20, 1} {
		writeSoon(t, s, replication.Write{Stream: replication.StreamID(i + 1), State: inTerms(1), Entries: logs[i].Noise(entries, partitionEntry)})
	}
	if err := errors.Join(s.Flush(), s.Compact()); err != nil {
		t.Fatal(err)
	}
	writeSoon(t, s, replication.Write{Stream: 2, Entries: logs[1].Noise(80, 2*partitionEntry)})
	if err := s.Flush(); err != nil { // a table that only this stream has
		t.Fatal(err)
	}
	writeSoon(t, s, replication.Write{Stream: 2, Below: 101})
	s.CheckSpace()
	await(t, s, "the compaction of the parts", func() bool { return s.Metrics().NumVirtual() == 0 })
	awaitBlobBytes(t, s, 3*partitionEntry, func() { s.CheckSpace() })
}

// await waits for the store's background work.
func await(t *testing.T, s *store.Store, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !done(); <-time.After(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain for %s:\n%s", what, s.Metrics())
		}
	}
}

// awaitBlobBytes repeats a step until the blob files have at most so many bytes.
func awaitBlobBytes(t *testing.T, s *store.Store, most uint64, step func()) {
	t.Helper()
	await(t, s, "smaller blob files", func() bool {
		step()
		return s.Metrics().BlobFiles.LiveSize <= most
	})
}

// Damage in a blob file must cost only the entries of its block. The file must leave the database, and be kept.
func TestDamagedBlobFileIsReplaced_Slow(t *testing.T) {
	longtest.Slow(t)
	const streams, each = 10, 30
	fs := vfs.NewMem()
	s := openPartitions(t, fs)
	p := writePartitions(t, s, streams, each)
	closeStore(t, s)
	if err := storetest.Damage(fs, "data", p.entries[4][each-1].Data[:32]); err != nil {
		t.Fatal(err)
	}
	s = openPartitions(t, fs)
	if _, ok, err := s.Load(5); ok || !errors.Is(err, node.ErrDamaged) {
		t.Errorf("the end of the log is lost, and the load says %v, %v", ok, err)
	}
	kept := blobFiles(t, fs, "data/damaged")
	if len(kept) != 1 {
		t.Fatalf("%v are kept", kept)
	}
	await(t, s, "the end of the damaged file", func() bool { return !slices.Contains(blobFiles(t, fs, "data/db"), kept[0]) })
	closeStore(t, s)
	s = openPartitions(t, fs)
	defer closeStore(t, s)
	if _, ok, err := s.Load(5); ok || !errors.Is(err, node.ErrDamaged) {
		t.Errorf("after the replacement the load says %v, %v", ok, err)
	}
	lost := 0
	for id := replication.StreamID(1); id <= streams; id++ {
		lost += p.unreadable(t, s, id)
		writeSoon(t, s, replication.Write{Stream: id, Entries: p.entries[id-1]})
		if n := p.unreadable(t, s, id); n > 0 {
			t.Errorf("%d entries of stream %d cannot be read after they were written again", n, id)
		}
	}
	if lost == 0 || lost > 32<<10/partitionEntry+1 {
		t.Errorf("%d entries were lost", lost)
	}
}

// Pebble would end the process when it opens a blob file with a damaged footer.
func TestDamagedBlobFooter(t *testing.T) {
	fs := vfs.NewMem()
	s := openPartitions(t, fs)
	p := writePartitions(t, s, 1, 300)
	closeStore(t, s)
	content, err := fs.UnsafeGetFileDataBuffer("data/db/" + blobFiles(t, fs, "data/db")[0])
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)-1] ^= 1
	s = openPartitions(t, fs)
	defer closeStore(t, s)
	if lost := p.unreadable(t, s, 1); lost == 0 || lost > len(content)/partitionEntry {
		t.Errorf("%d entries are lost with a file of %d bytes", lost, len(content))
	}
}

// A directory without one of its blob files is as damaged as one without a table.
func TestMissingBlobFile(t *testing.T) {
	fs := flushed(t)
	name := blobFiles(t, fs, "data/db")[0]
	if err := fs.Remove("data/db/" + name); err != nil {
		t.Fatal(err)
	}
	_, err := store.Open(store.Config{Dir: "data", FS: fs})
	if refused, ok := errors.AsType[*datadir.Error](err); !ok || refused.Kind != datadir.Damaged || !strings.Contains(err.Error(), name) {
		t.Errorf("opened with %v", err)
	}
}

// A store reads the tables of release 0.2, which have their values in them, beside its own blob files.
func TestSeparationBeginsLater(t *testing.T) {
	fs := vfs.NewMem()
	flushedOn(t, inTables{fs})
	if early := blobFiles(t, fs, "data/db"); len(early) > 0 {
		t.Fatalf("%v were written too early", early)
	}
	all := (&storetest.Log{Term: 1}).Marked(2002, 1000)
	for i := range 2 {
		s := open(t, fs)
		writeSoon(t, s, replication.Write{Stream: 1, Entries: all[2000+i : 2001+i]})
		if err := errors.Join(s.Flush(), s.Compact()); err != nil {
			t.Fatal(err)
		}
		got, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, To: storetest.AllEntries}))
		if files := s.Metrics().BlobFiles.LiveCount; err != nil || len(got) != 2001+i || files < uint64(1+i) {
			t.Errorf("%d entries in %d blob files: %v", len(got), files, err)
		}
		closeStore(t, s)
	}
}

// Trims that come while reclaim rests must be freed afterwards, although no further trim follows.
func TestTrimsDuringRestAreFreed(t *testing.T) {
	const streams, each = 40, 20
	s := openPartitions(t, vfs.NewMem())
	defer closeStore(t, s)
	writePartitions(t, s, streams, each)
	for id := range replication.StreamID(streams) {
		writeSoon(t, s, replication.Write{Stream: id + 1, Below: each + 1})
		s.CheckSpace()
	}
	awaitBlobBytes(t, s, streams*each*partitionEntry*3/10, func() { s.CheckSpace() })
}

// Only readers are a reason to fill the page cache. The scrub and the estimates of retention are not.
func TestScrubIsNoReader(t *testing.T) {
	s := openPartitions(t, vfs.NewMem())
	defer s.Close()
	writePartitions(t, s, 20, 30)
	if _, err := s.SeekSize(1, 1, 30, 10*partitionEntry); err != nil {
		t.Fatal(err)
	}
	for _, scrub := range []bool{true, false} {
		if _, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, From: 1, To: 30, Scrub: scrub})); err != nil {
			t.Fatal(err)
		}
		if read := s.ReadForCache(); scrub != (read == 0) {
			t.Errorf("%d bytes count after a scan with Scrub %t", read, scrub)
		}
	}
}
