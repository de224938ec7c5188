package store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"path"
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

func purge(t *testing.T, s *store.Store) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	return s.Purge(ctx, func(string, uint64) {})
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filesWith returns the suffixes of the files that have a part of some entries, which must be noise.
func filesWith(t *testing.T, fs vfs.FS, entries []replication.Entry) string {
	t.Helper()
	names, err := fs.List("data/db")
	noError(t, err)
	var found []string
	for _, name := range names {
		f, err := fs.Open("data/db/" + name)
		noError(t, err)
		content, err := io.ReadAll(f)
		noError(t, errors.Join(err, f.Close()))
		if slices.ContainsFunc(entries, func(e replication.Entry) bool { return bytes.Contains(content, e.Data[100:116]) }) {
			found = append(found, path.Ext(name))
		}
	}
	slices.Sort(found)
	return strings.Join(slices.Compact(found), " ")
}

// deleteSome trims one stream within a pack, truncates another and drops a third. It returns the deleted entries.
func (p *partitions) deleteSome(t *testing.T, s *store.Store) []replication.Entry {
	kept := len(p.entries[1]) - 2
	deleted := slices.Concat(p.entries[0][:1], p.entries[1][kept:], p.entries[2])
	p.entries[0], p.entries[1], p.entries[2] = p.entries[0][1:], p.entries[1][:kept], nil
	writeSoon(t, s, replication.Write{Stream: 1, Below: 2})
	writeSoon(t, s, replication.Write{Stream: 2, Truncate: true, Above: replication.EntryID(kept)})
	noError(t, s.Drop(3))
	return deleted
}

func (p *partitions) wantAll(t *testing.T, s *store.Store) {
	t.Helper()
	for i := range p.entries {
		if lost := p.unreadable(t, s, replication.StreamID(i+1)); lost > 0 {
			t.Errorf("stream %d has lost %d entries", i+1, lost)
		}
	}
}

// No file may have a deleted entry after a purge, even if the power fails right then.
func TestPurgeLeavesNoDeletedEntry(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfs.NewCrashableMem()
			s := openPartitions(t, mem)
			p := writePartitions(t, s, 30, 15)
			deleted := p.deleteSome(t, s)
			if restart { // the store forgets what was deleted
				noError(t, s.Checkpoint())
				noError(t, s.Compact())
				closeStore(t, s)
				s = openPartitions(t, mem)
			}
			defer closeStore(t, s)
			synctest.Wait()
			if got := filesWith(t, mem, deleted); got != ".blob .journal" {
				t.Fatalf("before the purge, the entries are in %q", got)
			}
			noError(t, purge(t, s))
			left := mem.CrashClone(vfs.CrashCloneCfg{})
			if got := filesWith(t, left, deleted); got != "" {
				t.Errorf("deleted entries are in %q", got)
			}
			again := openPartitions(t, left)
			defer closeStore(t, again)
			p.wantAll(t, again)
		})
	}
}

// An entry that is deleted before the journal has written it must not get there after the wipe.
func TestPurgeOfUnwrittenEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := openPartitions(t, mem)
		entries := (&storetest.Log{Term: 1}).Noise(10, 1000)
		writeSoon(t, s, replication.Write{Stream: 1, State: inTerms(1), Entries: entries})
		noError(t, errors.Join(s.Drop(1), purge(t, s), s.Close()))
		if got := filesWith(t, mem, entries); got != "" {
			t.Errorf("deleted entries are in %q", got)
		}
	})
}

// A cut leaves the file of a table whole, with the entries of release 0.2 or with its blob files.
func TestPurgeOfCutTables(t *testing.T) {
	for _, valuesInTables := range []bool{false, true} {
		withCrowded(t, valuesInTables, func(t *testing.T, c *crowded) {
			noError(t, purge(t, c.Store))
			noError(t, c.ExciseStream(3))
			deleted := c.entries[2][:10]
			c.entries[2] = nil
			synctest.Wait()
			if filesWith(t, c.disk, deleted) == "" {
				t.Fatal("the cut has left nothing")
			}
			noError(t, purge(t, c.Store))
			if got := filesWith(t, c.disk, deleted); got != "" {
				t.Errorf("deleted entries are in %q", got)
			}
			c.wantAll(t, c.Store)
		})
	}
}

// A purge with nothing to remove may write keys, but no entry.
func TestPurgeRewritesNoLiveFile(t *testing.T) {
	withCrowded(t, false, func(t *testing.T, c *crowded) {
		for range 2 {
			before := blobFiles(t, c.disk, "data/db")
			c.written.Store(0)
			noError(t, purge(t, c.Store))
			after := blobFiles(t, c.disk, "data/db")
			slices.Sort(before)
			slices.Sort(after)
			if !slices.Equal(before, after) || c.written.Load() > crowdedBytes/100 {
				t.Errorf("%d bytes were written, and the blob files %v are now %v", c.written.Load(), before, after)
			}
			c.deleteSome(t, c.Store)
			noError(t, purge(t, c.Store))
		}
	})
}

// A reader keeps the replaced files on the disk, so the purge is not done before it is.
func TestPurgeWaitsForReaders(t *testing.T) {
	withCrowded(t, false, func(t *testing.T, c *crowded) {
		scan := c.Scan(node.ScanRequest{Stream: 4, From: 1, To: crowdedEntries})
		scan.Next()
		deleted := c.deleteSome(t, c.Store)
		if err := purge(t, c.Store); !errors.Is(err, store.ErrFileInUse) {
			t.Errorf("beside a reader: %v", err)
		}
		noError(t, errors.Join(scan.Close(), purge(t, c.Store)))
		if got := filesWith(t, c.disk, deleted[:10]); got != "" {
			t.Errorf("deleted entries are in %q", got)
		}
	})
}

// On a full disk a purge succeeds or says that it has no room. It never stops the store.
func TestPurgeOnFullDisk(t *testing.T) {
	for free, want := range map[int64]error{0: store.ErrNoRoom, crowdedReserve / 4: store.ErrNoRoom, crowdedReserve / 2: nil} {
		withCrowded(t, free == crowdedReserve/4, func(t *testing.T, c *crowded) { // tables with entries need more room
			deleted := c.deleteSome(t, c.Store)
			c.leave(free)
			if err := purge(t, c.Store); !errors.Is(err, want) {
				t.Fatalf("with %d free bytes: %v, want %v", free, err, want)
			}
			c.leave(4 * crowdedReserve)
			noError(t, purge(t, c.Store))
			if got := filesWith(t, c.disk, deleted[:10]); got != "" {
				t.Errorf("deleted entries are in %q", got)
			}
			c.wantAll(t, c.Store)
		})
	}
}

// Damaged files are kept for the operator, and hold the purge back until they are gone.
func TestPurgeKeepsDamagedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := openPartitions(t, mem)
		defer closeStore(t, s)
		p := writePartitions(t, s, 30, 3)
		noError(t, storetest.Damage(mem, "data", p.entries[20][0].Data[100:132]))
		deleted := p.deleteSome(t, s)
		for range 2 { // before and after the file is replaced
			if err := purge(t, s); !errors.Is(err, store.ErrDamagedFiles) {
				t.Fatalf("the purge ends with %v", err)
			}
			writeSoon(t, s, replication.Write{Stream: 4, Commit: 1})
		}
		if len(blobFiles(t, mem, "data/damaged")) == 0 {
			t.Error("the damaged file is gone")
		}
		noError(t, errors.Join(mem.RemoveAll("data/damaged"), purge(t, s)))
		if got := filesWith(t, mem, deleted); got != "" {
			t.Errorf("deleted entries are in %q", got)
		}
	})
}

// A checkpoint has switched files, and waits for its flush. Both files are needed then, whether it succeeds or fails.
func TestPurgeBesideCheckpoint(t *testing.T) {
	for _, outcome := range []error{nil, errorfs.ErrInjected} {
		mem, flushing, resume := vfs.NewCrashableMem(), make(chan struct{}), make(chan struct{})
		var armed atomic.Bool
		s := openPartitions(t, storetest.Inject(mem, func(op errorfs.Op) error {
			if op.Kind != errorfs.OpCreate || !storetest.IsDataFile(op.Path) || !armed.Swap(false) {
				return nil
			}
			close(flushing)
			<-resume
			return outcome
		}))
		s.StopBackgroundCheckpoints()
		writePartitions(t, s, 3, 3)
		noError(t, s.SetMeta("in the other file", nil))
		var left *vfs.MemFS
		interfered := false
		err := s.Purge(t.Context(), func(string, uint64) {
			if interfered {
				return
			}
			interfered = true
			noError(t, s.SetMeta("only in the journal", nil))
			armed.Store(true)
			go s.Checkpoint()
			<-flushing
			time.AfterFunc(50*time.Millisecond, func() { // time for a wipe that does not wait
				left = mem.CrashClone(vfs.CrashCloneCfg{})
				close(resume)
			})
		})
		if !errors.Is(err, outcome) {
			t.Errorf("the purge ends with %v, want %v", err, outcome)
		}
		s.Close()
		for _, fs := range []vfs.FS{left, mem} {
			s = openPartitions(t, fs)
			if _, ok, err := s.Meta("only in the journal"); !ok {
				t.Errorf("a synced record is lost: %v", err)
			}
			closeStore(t, s)
		}
	}
}

// The power fails before each change that a purge makes, while writes go on. None that was synced may be lost.
func TestCrashWhilePurging_Slow(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Or[uint64](2, 20) {
		synctest.Test(t, func(t *testing.T) { testCrashWhilePurging(t, seed) })
	}
}

func testCrashWhilePurging(t *testing.T, seed uint64) {
	type crash struct {
		left *vfs.MemFS
		safe int64
	}
	mem, crashes := vfs.NewCrashableMem(), make(chan crash, 1000)
	var safe atomic.Int64 // 0 before the purge
	w := newWriter(t, open(t, storetest.Inject(mem, func(op errorfs.Op) error {
		if n := safe.Load(); n > 0 && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose {
			rng := rand.New(rand.NewPCG(seed, uint64(len(crashes))))
			select {
			case crashes <- crash{mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng}), n}:
			default:
			}
		}
		return nil
	})), seed)
	for range 30 {
		w.step(t)
	}
	w.drop(t, 2)
	write := func(string, uint64) {
		w.step(t)
		w.wait(t, len(w.waits))
		safe.Store(int64(w.safe))
	}
	write("", 0)
	noError(t, errors.Join(w.store.Purge(t.Context(), write), w.store.Close()))
	close(crashes)
	t.Logf("seed %d: %d crashes", seed, len(crashes))
	for c := range crashes {
		s := open(t, c.left)
		got := mustDump(t, s)
		closeStore(t, s)
		if batches := lastIndex(w.dumps, got); batches < int(c.safe) {
			t.Fatalf("seed %d: %d batches were durable, and the store is like after %d (-1: none)", seed, c.safe, batches)
		}
	}
}
