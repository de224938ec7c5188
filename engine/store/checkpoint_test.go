package store_test

import (
	"bytes"
	"math/rand/v2"
	"sync"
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

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openWith(t *testing.T, c store.Config) *store.Store {
	t.Helper()
	c.Dir = "data"
	s, err := store.Open(c)
	check(t, err)
	return s
}

// wantPrefix checks that a tool and a node find the same whole batches on a disk, and at least safe of them.
func (w *writer) wantPrefix(t *testing.T, left vfs.FS, safe int) {
	t.Helper()
	var found []string
	for _, readOnly := range []bool{true, false} {
		s := openWith(t, store.Config{FS: left, ReadOnly: readOnly})
		found = append(found, mustDump(t, s))
		closeStore(t, s)
	}
	if batches := lastIndex(w.dumps, found[1]); batches < safe || found[0] != found[1] {
		t.Fatalf("%d batches were durable, the store is like after %d (-1: none):\n%s\nread-only:\n%s", safe, batches, found[1], found[0])
	}
}

// The power fails before each change of the disk: while Pebble flushes by itself, during
// checkpoints that reuse both files, and during the replay.
func TestCrashAtEveryStep_Slow(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("opens hundreds of stores")
	}
	for seed := range longtest.Or[uint64](1, 20) {
		var (
			mem, rng = vfs.NewCrashableMem(), rand.New(rand.NewPCG(seed, 4))
			safe     atomic.Int64
			mu       sync.Mutex // guards rng and crashes
			crashes  = make(map[*vfs.MemFS]int)
		)
		closeStore(t, openWith(t, store.Config{FS: mem}))
		config := store.Config{SealAfter: time.Hour, FS: storetest.Inject(mem, func(op errorfs.Op) error {
			if canFail(op) {
				mu.Lock()
				defer mu.Unlock()
				durable := int(safe.Load())
				crashes[mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng})] = durable
			}
			return nil
		})}
		w := newWriter(t, openWith(t, config), seed)
		flush, checkpoint := w.store.FlushMemtables, w.store.Checkpoint
		for _, then := range []func() error{flush, checkpoint, checkpoint, flush, flush} {
			for range 12 {
				w.step(t)
				safe.Store(int64(w.safe))
			}
			w.drop(t, replication.StreamID(1+w.story.rng.IntN(4)))
			check(t, then())
		}
		w.wait(t, len(w.waits))
		closeStore(t, w.store)
		safe.Store(int64(len(w.dumps) - 1))
		closeStore(t, openWith(t, config))
		for left, safe := range crashes {
			w.wantPrefix(t, left, safe)
		}
	}
}

// S2 after kill -9: the last frame is only in the page cache, and the power fails while its replay is being flushed.
func TestReplaySyncsJournalFirst(t *testing.T) {
	mem := vfs.NewCrashableMem()
	disk := newFaultyDisk(mem)
	s := open(t, disk)
	disk.fail(func(op errorfs.Op) bool { return op.Kind == errorfs.OpFileSyncData })
	if s.SetMeta("unsynced", nil) == nil || s.Close() == nil {
		t.Fatal("the sync has not failed")
	}
	var left atomic.Pointer[vfs.MemFS]
	disk.fail(func(op errorfs.Op) bool {
		if op.Kind == errorfs.OpCreate && storetest.IsDataFile(op.Path) {
			left.CompareAndSwap(nil, mem.CrashClone(vfs.CrashCloneCfg{}))
		}
		return false
	})
	closeStore(t, open(t, disk))
	s = open(t, left.Load())
	defer closeStore(t, s)
	if _, ok, err := s.Meta("unsynced"); !ok {
		t.Errorf("a flush has begun with a change that is not durable in the journal: %v", err)
	}
}

// S2: if a damaged last frame passed for a torn one, the replay would put an older value over one that Pebble has.
func TestFlushSealsJournal(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, mem)
	defer closeStore(t, s)
	check(t, s.SetMeta("a", []byte("older")))
	check(t, s.SetMeta("a", []byte("newer")))
	check(t, s.FlushMemtables())
	left := mem.CrashClone(vfs.CrashCloneCfg{})
	path, content := newestFile(t, left, "0.journal")
	overwrite(t, left, path, bytes.ReplaceAll(content, []byte("newer"), []byte("never")))
	wantRefused(t, "the last frame", left)
}

// The journal must not grow without a limit, nor be the only copy of a quiet node's entries for long.
func TestCheckpointsRunByThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, log := vfs.NewMem(), storetest.Log{Term: 1}
		s := open(t, mem)
		defer closeStore(t, s)
		write := func() {
			p, err := s.Apply([]replication.Write{{Stream: 1, Entries: log.Next(1)}}, true)
			check(t, err)
			check(t, p.Wait())
			synctest.Wait()
		}
		write()
		<-time.After(11 * time.Minute)
		if s.Metrics().BlobFiles.LiveSize == 0 {
			t.Error("after eleven minutes, the entry is in no blob file")
		}
		for range 200 {
			write()
		}
		for _, file := range []string{"0.journal", "1.journal"} {
			if _, content := newestFile(t, mem, file); len(content) > 80<<10 {
				t.Errorf("%s has %d bytes, for memtables of 64 KiB", file, len(content))
			}
		}
	})
}

// A scan must keep its entries while their pack is closed, and its stream fills the next one.
func TestScanOutlivesOpenPack(t *testing.T) {
	s, log := openWith(t, store.Config{FS: vfs.NewMem()}), storetest.Log{Term: 1}
	defer closeStore(t, s)
	var scans []node.Scanner
	for i := range 100 {
		writeSoon(t, s, replication.Write{Stream: 1, Entries: log.Noise(1, 1000)})
		scans = append(scans, s.Scan(node.ScanRequest{Stream: 1, To: storetest.AllEntries, Descending: i%2 == 1}))
	}
	for i, scan := range scans {
		if entries, err := storetest.Collect(scan); err != nil || len(entries) != i+1 {
			t.Errorf("the scan after entry %d has %s: %v", i+1, storetest.Ranges(entries), err)
		}
	}
}

// A reader must see every applied entry once, wherever appends and checkpoints have moved it by then.
func TestReadsDuringCheckpoints(t *testing.T) {
	s, log := open(t, vfs.NewMem()), storetest.Log{Term: 1}
	defer closeStore(t, s)
	applied := make(chan replication.EntryID, 1)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer close(applied)
	reading.Go(func() {
		for last := range applied {
			read := s.Read(replication.Read{Stream: 1, From: max(last, 40) - 39, To: last, MaxBytes: 1 << 20})
			if read.Err != nil || len(read.Entries) != int(min(last, 40)) {
				t.Errorf("up to %d there are %s: %v", last, storetest.Ranges(read.Entries), read.Err)
			}
		}
	})
	for range 1000 {
		writeSoon(t, s, replication.Write{Stream: 1, Entries: log.Sized(1, 2000)})
		applied <- log.Prev.ID
	}
}

// retention_bytes must not take a whole pack for the few of its entries that are too many.
func TestSizesWithinPack(t *testing.T) {
	s, log := openWith(t, store.Config{FS: vfs.NewMem()}), storetest.Log{Term: 1}
	defer closeStore(t, s)
	for range 25 {
		writeSoon(t, s, replication.Write{Stream: 1, Entries: log.Noise(1, 1000)})
	}
	if size, err := s.DiskUsage(1); err != nil || size < 25_000 || size > 27_000 {
		t.Errorf("25 entries of 1,000 bytes take %d: %v", size, err)
	}
	if first, err := s.SeekSize(1, 1, 25, 10_700); first != 16 || err != nil {
		t.Errorf("the last ten of them begin at %d: %v", first, err)
	}
}
