package store_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// crashesOf runs work on mem, and returns what crashes before each of its changes leave. What survives is random.
// There are many crashes before a sync, since then the most is at stake.
func crashesOf(mem *vfs.MemFS, work func(vfs.FS)) (left []*vfs.MemFS) {
	var mu sync.Mutex // Pebble's goroutines change the disk too
	rng := rand.New(rand.NewPCG(1, 1))
	work(storetest.Inject(mem, func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		crash := func(percent int) {
			left = append(left, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}))
		}
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crash(rng.IntN(101))
		}
		if op.Kind == errorfs.OpFileSync {
			for range 8 {
				crash(50)
			}
		}
		return nil
	}))
	return left
}

// After a crash while a directory is made, it can be opened, as that of a new node or of
// the one that was being made.
func TestCrashWhileCreating_Slow(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("opens hundreds of stores")
	}
	for i, left := range crashesOf(vfs.NewCrashableMem(), func(fs vfs.FS) { closeStore(t, open(t, fs)) }) {
		s := open(t, left)
		born := s.Identity()
		closeStore(t, s)
		s = open(t, left)
		if s.Identity() != born {
			t.Fatalf("crash %d: %v, then %v", i, born, s.Identity())
		}
		closeStore(t, s)
	}
}

// A crash may keep a removal and lose what came before it, which the file system in memory never does. So the
// marker of the old manifest may be removed only when that of the new one is durable.
func TestMarkerIsNeverMissing(t *testing.T) {
	mem := vfs.NewCrashableMem()
	closeStore(t, open(t, mem))
	removed := 0
	closeStore(t, open(t, storetest.Inject(mem, func(op errorfs.Op) error {
		if op.Kind != errorfs.OpRemove || !strings.Contains(op.Path, "marker.manifest.") {
			return nil
		}
		removed++
		left := mem.CrashClone(vfs.CrashCloneCfg{})
		if err := left.Remove(op.Path); err != nil {
			t.Error(err)
		}
		if found, err := pebble.Peek("data/db", left); err != nil || !found.Exists {
			t.Errorf("without %s there is no database: %v", op.Path, err)
		}
		return nil
	})))
	if removed == 0 {
		t.Error("no marker was removed")
	}
}

// A crash during a start must lose nothing. Each start writes a new manifest, and the log to a table.
func TestCrashWhileOpening_Slow(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("opens hundreds of stores")
	}
	mem := vfs.NewCrashableMem()
	w := newWriter(t, open(t, mem), 1)
	for range 10 {
		w.step(t)
	}
	closeStore(t, w.store)
	want := w.dumps[len(w.dumps)-1]
	for i, left := range crashesOf(mem, func(fs vfs.FS) { closeStore(t, open(t, fs)) }) {
		s := open(t, left)
		if got := mustDump(t, s); got != want {
			t.Fatalf("crash %d: got\n%s\nwant\n%s", i, got, want)
		}
		closeStore(t, s)
	}
}

// Data that are reported as durable must survive, even if nothing else does.
func TestDurable(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, mem)
	log := storetest.Log{Term: 1}
	reopen := func() *store.Store { return open(t, mem.CrashClone(vfs.CrashCloneCfg{})) }

	if err := s.Form("n1", 7); err != nil {
		t.Fatal(err)
	}
	left := reopen()
	if left.Identity() != s.Identity() {
		t.Errorf("%v after a crash, not %v", left.Identity(), s.Identity())
	}
	closeStore(t, left)

	if err := s.SetMeta("a", []byte("b")); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: log.Next(3)}}, false); err != nil {
		t.Fatal(err)
	}
	// A synced empty batch makes the batches before it durable.
	p, err := s.Apply(nil, true)
	if err == nil {
		err = p.Wait()
	}
	if err != nil {
		t.Fatal(err)
	}
	left = reopen()
	if got, want := mustDump(t, left), mustDump(t, s); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if v, ok, err := left.Meta("a"); string(v) != "b" || !ok || err != nil {
		t.Errorf("record is %q, %v, %v", v, ok, err)
	}
	closeStore(t, left)
	closeStore(t, s)
}

// writer applies a scenario and records the content of the store after each batch.
type writer struct {
	store *store.Store
	story *scenario
	model memstore.Store
	dumps []string // [i] after i batches
	waits []node.Pending
	safe  int // batches that are surely durable
}

func newWriter(t *testing.T, s *store.Store, seed uint64) *writer {
	w := &writer{store: s, story: newScenario(seed)}
	w.dumps = append(w.dumps, mustDump(t, &w.model))
	return w
}

// step applies a batch, and sometimes waits for earlier ones.
func (w *writer) step(t *testing.T) {
	writes := w.story.batch()
	if _, err := w.model.Apply(writes, true); err != nil {
		t.Fatal(err)
	}
	w.dumps = append(w.dumps, mustDump(t, &w.model))
	sync := w.story.rng.IntN(3) > 0
	p, err := w.store.Apply(writes, sync)
	if err != nil {
		t.Fatal(err)
	}
	if !sync {
		p = nil
	}
	w.waits = append(w.waits, p)
	if w.story.rng.IntN(4) == 0 {
		w.wait(t, w.story.rng.IntN(len(w.waits)+1))
	}
}

// wait waits for the oldest n batches.
func (w *writer) wait(t *testing.T, n int) {
	for _, p := range w.waits[:n] {
		first := len(w.dumps) - len(w.waits)
		w.waits = w.waits[1:]
		if p == nil {
			continue
		}
		if err := p.Wait(); err != nil {
			t.Fatal(err)
		}
		w.safe = first
	}
}

// After a crash at any moment the store holds exactly the content of the first batches,
// and at least of those that the writer has waited for.
func TestCrash_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Or[uint64](10, 40) {
		rng := rand.New(rand.NewPCG(seed, 2))
		mem := vfs.NewCrashableMem()
		w := newWriter(t, open(t, mem), seed)
		for range 1 + rng.IntN(40) {
			w.step(t)
		}
		// The copy is taken while Pebble syncs, flushes and compacts.
		safe := w.safe
		left := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		w.wait(t, len(w.waits))
		closeStore(t, w.store)

		s := open(t, left)
		got := mustDump(t, s)
		closeStore(t, s)
		batches := lastIndex(w.dumps, got)
		if batches < safe {
			t.Fatalf("seed %d: after %d batches, of which %d durable, the store is like after %d (-1: none):\n%s",
				seed, len(w.dumps)-1, safe, batches, got)
		}
	}
}

// drop drops a stream, which may come back with other entries.
func (w *writer) drop(t *testing.T, id replication.StreamID) {
	t.Helper()
	if err := errors.Join(w.store.Drop(id), w.model.Drop(id)); err != nil {
		t.Fatal(err)
	}
	delete(w.story.logs, id)
	w.dumps = append(w.dumps, mustDump(t, &w.model))
	w.waits = append(w.waits, nil)
}

// The same must hold on a nearly full disk, where trimmed and dropped entries are cut out of the tables at once.
func TestCrashWhileReclaiming(t *testing.T) {
	for seed := range longtest.Or[uint64](3, 10) {
		rng := rand.New(rand.NewPCG(seed, 3))
		mem := vfs.NewCrashableMem()
		mem.TestingSetDiskUsage(nearlyFull)
		w := newWriter(t, open(t, mem), seed)
		stop := make(chan struct{})
		var checking sync.WaitGroup
		checking.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					w.store.CheckSpace()
				}
			}
		})
		for range 1 + rng.IntN(150) {
			if rng.IntN(12) == 0 {
				w.drop(t, replication.StreamID(1+rng.IntN(4)))
			} else {
				w.step(t)
			}
		}
		safe := w.safe
		left := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		close(stop)
		checking.Wait()
		if got, want := mustDump(t, w.store), w.dumps[len(w.dumps)-1]; got != want {
			t.Fatalf("seed %d: got\n%s\nwant\n%s", seed, got, want)
		}
		w.wait(t, len(w.waits))
		closeStore(t, w.store)

		s := open(t, left)
		got := mustDump(t, s)
		closeStore(t, s)
		if batches := lastIndex(w.dumps, got); batches < safe {
			t.Fatalf("seed %d: after %d batches, of which %d durable, the store is like after %d (-1: none):\n%s",
				seed, len(w.dumps)-1, safe, batches, got)
		}
	}
}

// nearlyFull is a disk on which the store removes every trimmed entry at once.
var nearlyFull = vfs.DiskUsage{AvailBytes: 100 << 20, TotalBytes: 1 << 30}

// lastIndex returns the last index of dump in dumps, or -1.
func lastIndex(dumps []string, dump string) int {
	for i, dump0 := range slices.Backward(dumps) {
		if dump0 == dump {
			return i
		}
	}
	return -1
}
