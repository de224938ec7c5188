package store_test

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/memstore"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// faultyDisk is a file system whose changes fail while it is broken.
type faultyDisk struct {
	vfs.FS
	broken atomic.Pointer[func(errorfs.Op) bool]
	hits   atomic.Int64
}

func newFaultyDisk(mem vfs.FS) *faultyDisk {
	d := &faultyDisk{}
	d.FS = storetest.Inject(mem, func(op errorfs.Op) error {
		if fails := d.broken.Load(); fails != nil && (*fails)(op) {
			d.hits.Add(1)
			return errorfs.ErrInjected
		}
		return nil
	})
	return d
}

func (d *faultyDisk) fail(when func(errorfs.Op) bool) { d.broken.Store(&when) }
func (d *faultyDisk) repair()                         { d.broken.Store(nil) }

// failing is a store on a faulty disk, with the error that it reported.
type failing struct {
	*store.Store
	disk  *faultyDisk
	mem   *vfs.MemFS
	fatal chan error
	log   storetest.Log
}

func openFailing(t *testing.T) *failing {
	t.Helper()
	f := &failing{mem: vfs.NewMem(), fatal: make(chan error, 2), log: storetest.Log{Term: 1}}
	f.disk = newFaultyDisk(f.mem)
	var err error
	f.Store, err = store.Open(store.Config{
		Dir: "data", FS: f.disk, MemTableBytes: 64 << 10,
		OnFatal: func(err error) { f.fatal <- err },
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// apply appends one entry.
func (f *failing) apply(sync bool) (node.Pending, error) {
	return f.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: f.log.Sized(1, 1000)}}, sync)
}

// A failed sync must be final: the kernel may have dropped the pages, and a second sync
// would report lost data as durable. No caller may wait for ever.
func TestFailedSync(t *testing.T) {
	for name, kinds := range map[string][]errorfs.OpKind{
		"write": {errorfs.OpFileWrite, errorfs.OpFileWriteAt},
		"sync":  {errorfs.OpFileSync, errorfs.OpFileSyncData},
	} {
		t.Run(name, func(t *testing.T) {
			f := openFailing(t)
			p, err := f.apply(true)
			if err == nil {
				err = p.Wait()
			}
			if err != nil {
				t.Fatal(err)
			}
			f.disk.fail(func(op errorfs.Op) bool {
				return strings.HasSuffix(op.Path, firstJournal) && (op.Kind == kinds[0] || op.Kind == kinds[len(kinds)-1])
			})
			var waits []node.Pending
			for range 20 {
				if p, err := f.apply(true); err == nil {
					waits = append(waits, p)
				} else if !errors.Is(err, errorfs.ErrInjected) {
					t.Fatal(err)
				}
			}
			if len(waits) > 0 && waits[0].Wait() == nil {
				t.Fatal("a failed sync is reported as done")
			}
			if err := <-f.fatal; !errors.Is(err, errorfs.ErrInjected) {
				t.Fatal(err)
			}
			f.disk.repair()
			for _, p := range waits {
				if err := p.Wait(); !errors.Is(err, errorfs.ErrInjected) {
					t.Fatalf("waited for a batch after the failure: %v", err)
				}
			}
			if _, err := f.apply(true); !errors.Is(err, errorfs.ErrInjected) {
				t.Fatalf("applied after the failure: %v", err)
			}
			if err := f.Close(); !errors.Is(err, errorfs.ErrInjected) {
				t.Fatalf("closed: %v", err)
			}
			if hits := f.disk.hits.Load(); hits != 1 {
				t.Errorf("asked the failed disk %d times", hits)
			}
			f.checkReopened(t, 1)
		})
	}
}

// checkReopened opens the store again on the same disk, and demands at least the first n
// entries, without a hole.
func (f *failing) checkReopened(t *testing.T, n int) {
	t.Helper()
	s := open(t, f.mem)
	defer closeStore(t, s)
	entries, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, To: storetest.AllEntries}))
	if err != nil {
		t.Fatal(err)
	}
	if err := replication.CheckRun(replication.Position{}, entries); err != nil || len(entries) < n {
		t.Fatalf("%d entries after reopening, want %d: %v", len(entries), n, err)
	}
}

// After a failed write of the stamp, it must not be written again either.
func TestFailedForm(t *testing.T) {
	f := openFailing(t)
	f.disk.fail(func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileSync && strings.HasSuffix(op.Path, "WALLE.new")
	})
	if err := f.Form("n1", 7); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("formed: %v", err)
	}
	f.disk.repair()
	if err := f.Form("n1", 7); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("formed after the failure: %v", err)
	}
	if _, err := f.apply(true); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("applied after the failure: %v", err)
	}
	if err := f.Close(); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("closed: %v", err)
	}
}

// Pebble repeats a failed flush. After a failure of the disk the repetition must have no
// effect, and the owner must be told at once.
func TestFailedFlush(t *testing.T) {
	f := openFailing(t)
	f.disk.fail(func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".sst")
	})
	applied := 0
	for ; ; applied++ {
		p, err := f.apply(true)
		if err != nil || p.Wait() != nil {
			break
		}
	}
	if err := <-f.fatal; !errors.Is(err, errorfs.ErrInjected) { // a call may return the error just before this
		t.Fatal(err)
	}
	f.disk.repair()
	if _, err := f.apply(false); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("applied after the failure: %v", err)
	}
	if err := f.Close(); !errors.Is(err, errorfs.ErrInjected) {
		t.Fatalf("closed: %v", err)
	}
	if hits := f.disk.hits.Load(); hits != 1 {
		t.Errorf("asked the failed disk %d times", hits)
	}
	f.checkReopened(t, applied)
}

// Any change of the disk may fail, from the first one of a new directory to its tenth
// checkpoint. Then nothing may panic or hang, nothing may be reported as
// durable that is not, and every batch must be complete or absent after a restart.
func TestEveryFailure_Slow(t *testing.T) {
	longtest.Slow(t)
	type failed struct {
		file string
		kind errorfs.OpKind
	}
	seen := make(map[failed]bool)
	play := newScript(t, 150)
	for n := int64(1); ; n += longtest.Or[int64](20, 1) {
		mem := vfs.NewCrashableMem()
		disk := newFaultyDisk(mem)
		var changes atomic.Int64
		disk.fail(func(op errorfs.Op) bool {
			if !canFail(op) || changes.Add(1) != n { // one change fails, and later ones work
				return false
			}
			seen[failed{strings.Trim(filepath.Base(op.Path), "0123456789"), op.Kind}] = true
			return true
		})
		safe := play.run(t, disk)
		disk.repair()
		s := open(t, mem.CrashClone(vfs.CrashCloneCfg{}))
		got := mustDump(t, s)
		closeStore(t, s)
		if batches := lastIndex(play.dumps, got); batches < safe {
			t.Fatalf("change %d: %d batches were durable, the store is like after %d (-1: none):\n%s", n, safe, batches, got)
		}
		if changes.Load() < n {
			break
		}
		if disk.hits.Load() != 1 {
			t.Fatalf("change %d: %d failed", n, disk.hits.Load())
		}
	}
	if !longtest.Wanted() {
		return
	}
	for _, file := range []string{".sst", ".blob", "MANIFEST-", "WALLE.new"} {
		if !seen[failed{file, errorfs.OpCreate}] || !seen[failed{file, errorfs.OpFileWrite}] ||
			!seen[failed{file, errorfs.OpFileSync}] && !seen[failed{file, errorfs.OpFileSyncData}] {
			t.Errorf("not every change of %s failed: %v", file, seen)
		}
	}
	if !seen[failed{".journal", errorfs.OpFileWriteAt}] {
		t.Errorf("no write of the journal failed: %v", seen)
	}
}

// canFail reports whether op is a change whose failure may not be ignored.
func canFail(op errorfs.Op) bool {
	switch op.Kind {
	case errorfs.OpRemove, errorfs.OpRemoveAll, errorfs.OpLock, errorfs.OpFilePreallocate, errorfs.OpFileClose, errorfs.OpFileSyncTo:
		return false
	}
	return op.Kind.ReadOrWrite() == errorfs.OpIsWrite
}

// script is a scenario with its batches and results computed in advance.
type script struct {
	batches [][]replication.Write
	dumps   []string // [i] after i batches
}

func newScript(t *testing.T, batches int) *script {
	var (
		play  script
		model memstore.Store
		story = newScenario(1)
	)
	play.dumps = append(play.dumps, mustDump(t, &model))
	for range batches {
		writes := story.batch()
		if _, err := model.Apply(writes, true); err != nil {
			t.Fatal(err)
		}
		play.batches = append(play.batches, writes)
		play.dumps = append(play.dumps, mustDump(t, &model))
	}
	return &play
}

// run applies the script in a new directory until an error, and returns how many batches
// are durable.
func (play *script) run(t *testing.T, disk vfs.FS) (safe int) {
	s, err := store.Open(store.Config{Dir: "data", FS: disk, MemTableBytes: 64 << 10})
	if err != nil {
		return 0
	}
	for i, writes := range play.batches {
		var p node.Pending
		if p, err = s.Apply(writes, true); err == nil {
			err = p.Wait()
		}
		if err != nil {
			break
		}
		safe = i + 1
	}
	if closeErr := s.Close(); err != nil && closeErr == nil {
		t.Fatalf("closed without an error after %v", err)
	}
	return safe
}

// After Close every call returns ErrClosed. Close waits for open scanners.
func TestClosed(t *testing.T) {
	s := open(t, vfs.NewMem())
	log := storetest.Log{Term: 1}
	p, err := s.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: log.Next(3)}}, true)
	if err != nil {
		t.Fatal(err)
	}
	scan := s.Scan(node.ScanRequest{Stream: 1, To: storetest.AllEntries})
	closed := make(chan error)
	go func() { closed <- s.Close() }()
	if entries, err := storetest.Collect(scan); err != nil || len(entries) != 3 {
		t.Fatalf("scanned %v, %v", entries, err)
	}
	if err := <-closed; err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(); err != nil {
		t.Fatalf("waited after Close: %v", err)
	}
	_, applyErr := s.Apply(nil, true)
	_, _, loadErr := s.Load(1)
	_, streamsErr := s.Streams()
	for _, err := range []error{
		applyErr, loadErr, streamsErr, s.Close(), s.Drop(1),
		s.Read(replication.Read{Stream: 1, From: 1, To: 1}).Err,
		s.Scan(node.ScanRequest{Stream: 1}).Err(),
	} {
		if !errors.Is(err, store.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	}
}
