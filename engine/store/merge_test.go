package store_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

const scatteredFiles = 150

// scatter leaves a directory in which streams 1, 2, … have the returned entries, with a blob file for each id. No
// simulated time passes, so nothing is merged.
func scatter(t *testing.T, fs vfs.FS, streams int) []replication.Entry {
	t.Helper()
	s := openQuiet(t, fs)
	defer closeStore(t, s)
	entries := (&storetest.Log{Term: 1}).Noise(scatteredFiles, 100)
	for i := range entries {
		for id := range replication.StreamID(streams) {
			writeSoon(t, s, replication.Write{Stream: id + 1, State: inTerms(1), Entries: entries[i : i+1]})
		}
		if err := s.Checkpoint(); err != nil {
			t.Fatal(err)
		}
	}
	return entries
}

func openQuiet(t *testing.T, fs vfs.FS) *store.Store {
	t.Helper()
	s, err := store.Open(store.Config{Dir: "data", FS: fs, MemTableBytes: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func wantStored(t *testing.T, s *store.Store, stream replication.StreamID, want []replication.Entry) {
	t.Helper()
	got, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: stream, To: storetest.AllEntries}))
	same := func(a, b replication.Entry) bool {
		return a.ID == b.ID && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
	}
	if err != nil || !slices.EqualFunc(got, want, same) {
		t.Errorf("stream %d has %d entries that differ from the %d expected: %v", stream, len(got), len(want), err)
	}
}

func wantMerged(t *testing.T, s *store.Store) {
	t.Helper()
	<-time.After(time.Minute)
	if m := s.Metrics(); m.BlobFiles.LiveCount > 3 || m.Total().TablesCount > scatteredFiles/2 {
		t.Errorf("%d blob files and %d tables are left", m.BlobFiles.LiveCount, m.Total().TablesCount)
	}
}

// observed calls a function before each operation on a disk.
func observed(fs vfs.FS, before func(errorfs.Op)) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		before(op)
		return nil
	}))
}

// The small files that a start finds must be merged although nothing is written, and then be left alone.
func TestSmallFilesAreMerged_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, streams := range []int{1, 5} {
		synctest.Test(t, func(t *testing.T) {
			fs := countingFS{vfs.NewMem(), new(atomic.Int64)}
			entries := scatter(t, fs, streams)
			s := openQuiet(t, fs)
			defer closeStore(t, s)
			wantMerged(t, s)
			for id := range replication.StreamID(streams) {
				wantStored(t, s, id+1, entries)
			}
			fs.written.Store(0)
			<-time.After(time.Hour)
			if n := fs.written.Load(); n > 0 {
				t.Errorf("an idle store has written %d bytes", n)
			}
		})
	}
}

// A merge must not bring back the entries that are trimmed, replaced or dropped while it reads.
func TestMergeKeepsLaterChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		entries := scatter(t, mem, 3)
		var armed atomic.Bool
		paused := make(chan struct{})
		s := openQuiet(t, observed(mem, func(op errorfs.Op) {
			if strings.HasSuffix(op.Path, ".blob") && op.Kind == errorfs.OpOpen && armed.Swap(false) {
				paused <- struct{}{}
				<-paused
			}
		}))
		defer closeStore(t, s)
		for id := range replication.StreamID(3) { // opens the files that the changes read
			for _, at := range []replication.EntryID{1, 50, 100, scatteredFiles} {
				if _, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: id + 1, From: at, To: at + 2})); err != nil {
					t.Fatal(err)
				}
			}
		}
		armed.Store(true)
		<-paused
		replaced := entries[100]
		replaced.Term = 2
		replaced.Seal(entries[99].Chain)
		writeSoon(t, s, replication.Write{Stream: 1, Below: 51})
		writeSoon(t, s, replication.Write{Stream: 2, Truncate: true, Above: 100, Entries: []replication.Entry{replaced}})
		if err := s.Drop(3); err != nil {
			t.Error(err)
		}
		close(paused)
		wantMerged(t, s)
		wantStored(t, s, 1, entries[50:])
		wantStored(t, s, 2, append(entries[:100:100], replaced))
		wantStored(t, s, 3, nil)
	})
}

// A power cut at any sync of a merge must lose nothing, and the next start must finish the merge.
func TestCrashDuringMerge_Slow(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewCrashableMem()
		entries := scatter(t, mem, 1)
		var armed atomic.Bool
		crashes := make(chan *vfs.MemFS, 1000)
		s := openQuiet(t, observed(mem, func(op errorfs.Op) {
			if armed.Load() && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) {
				crashes <- mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(1, uint64(len(crashes))))})
			}
		}))
		armed.Store(true)
		wantMerged(t, s)
		closeStore(t, s)
		close(crashes)
		if len(crashes) < 4 {
			t.Errorf("the merge has made only %d syncs", len(crashes))
		}
		for fs := range crashes {
			s := openQuiet(t, fs)
			wantMerged(t, s)
			wantStored(t, s, 1, entries)
			closeStore(t, s)
		}
	})
}

// A damaged file must cost only its own entry, and must not keep the other files from being merged.
func TestMergeMeetsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		entries := scatter(t, fs, 1)
		if err := storetest.Damage(fs, "data", entries[10].Data[:32]); err != nil {
			t.Fatal(err)
		}
		s := openQuiet(t, fs)
		<-time.After(time.Minute)
		if lost := (&partitions{[][]replication.Entry{entries}}).unreadable(t, s, 1); lost != 1 {
			t.Errorf("%d entries are lost", lost)
		}
		writeSoon(t, s, replication.Write{Stream: 1, Entries: entries[10:11]})
		closeStore(t, s)
		s = openQuiet(t, fs)
		defer closeStore(t, s)
		wantMerged(t, s)
		wantStored(t, s, 1, entries)
	})
}

// A merge needs space before it frees any, so it must wait while the disk is nearly full.
func TestMergeWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := storetest.NewQuota(vfs.NewMem(), 32<<20)
		scatter(t, disk, 1)
		s := openQuiet(t, disk)
		defer closeStore(t, s)
		taken := disk.Free() - 4<<20
		disk.Take(taken)
		s.CheckSpace()
		<-time.After(time.Hour)
		if files := s.Metrics().BlobFiles.LiveCount; files != scatteredFiles {
			t.Errorf("a disk with %+v has %d blob files", s.Space(), files)
		}
		disk.Take(-taken)
		s.CheckSpace()
		wantMerged(t, s)
	})
}
