package archiver_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
)

func (f *fixture) killAll() {
	for i := range f.Nodes {
		f.Kill(i)
	}
}

// restart stops all nodes, calls meanwhile, and starts them again.
func (f *fixture) restart(meanwhile func()) {
	f.killAll()
	meanwhile()
	for i := range f.Nodes {
		f.Start(i)
	}
	f.desc() // waits for the catalog
}

// snapshot copies all disks, and returns a function that rolls the cluster back to them.
func (f *fixture) snapshot() (rollBack func()) {
	putBack := f.saveDisks()
	return func() { f.restart(putBack) }
}

// saveDisks copies all disks, and returns a function that puts them back while the nodes are down.
func (f *fixture) saveDisks() (putBack func()) {
	texts, saved := slices.Clone(f.texts), fmt.Sprint("/snapshot-", time.Now().UnixNano())
	eachDisk := func(do func(fs vfs.FS, dir string) error) func() {
		return func() {
			for _, n := range f.Nodes {
				f.must(do(n.Disk()))
			}
		}
	}
	f.restart(eachDisk(func(fs vfs.FS, dir string) error {
		_, err := vfs.Clone(fs, fs, dir, saved)
		return err
	}))
	return func() {
		f.texts = texts
		eachDisk(func(fs vfs.FS, dir string) error {
			f.must(fs.RemoveAll(dir))
			return fs.Rename(saved, dir)
		})()
	}
}

// signAsRival writes a signature that the catalog does not have, and returns its name.
func (f *fixture) signAsRival(number int) string {
	name := fmt.Sprintf("%016x/signatures/%016x", f.Catalogs[f.at].Number(), number)
	f.must(f.store.Put(f.Ctx, name, nil))
	return name
}

func (f *fixture) rival() string { return f.Catalogs[f.at].Snapshot().Archive().Rival }

// contents lists all of the archive but its signatures.
func (f *fixture) contents() []string { return slices.Concat(f.objects(), f.store.Names("/records/")) }

// outlast waits for longer than a cluster needs to make sure that it is alone.
func (f *fixture) outlast() { <-time.After(100 * controltest.ArchiveScale.Tick) }

// A copy must change nothing before the original has had time to answer, however short its archive_delete_after is.
func TestCopyWaitsForOriginal(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.deleteAtOnce()
		f.settle()
		before := f.contents()
		f.store.Away.Store(true) // so that there is work to do right after the start
		f.trim(25)
		answer := sync.OnceFunc(func() { time.AfterFunc(28*controltest.ArchiveScale.Tick, func() { f.signAsRival(1) }) })
		f.restart(func() {
			f.store.Away.Store(false)
			f.store.BeforePut(func(name string, _ []byte) {
				if strings.Contains(name, "/signatures/") {
					answer()
				}
			})
		})
		f.append(10)
		_, err := f.Catalogs[f.at].Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.outlast()
		if after := f.contents(); !slices.Equal(after, before) {
			t.Errorf("the archive has\n%q, and had\n%q", after, before)
		}
	})
}

// The original must answer a copy's signature before that copy believes that it is alone, whichever node lacks the store.
func TestOriginalAnswers(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		for blind := range f.Nodes {
			f.outlast()
			f.Unmounted[blind].Store(true)
			rival := f.signAsRival(1)
			<-time.After(20 * controltest.ArchiveScale.Tick)
			if len(f.store.Names("-disputed")) == 0 {
				t.Errorf("without n%d, the signatures are %q", blind+1, f.store.Names("/signatures/"))
			}
			f.Unmounted[blind].Store(false)
			f.must(f.store.Remove(f.Ctx, rival))
			f.Await("the end of the dispute", func() bool { return len(f.store.Names("-disputed")) == 0 })
		}
	})
}

// A cluster must not take its own signature for a rival's when it returns to a location.
func TestMoveBack(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		for _, url := range []string{"second", "first"} {
			f.must(f.Archives[1].Set(f.Ctx, state.Location{URL: url}, false))
			f.Await("one location", func() bool { return len(f.Catalogs[1].Snapshot().Archive().Locations) == 1 })
			if url == "second" {
				f.signAsRival(1) // as one that the catalog has forgotten since
			}
		}
		f.evict(10)
		f.wantFrom(1)
	})
}

// If a recovery has taken another history's record after all, its objects must not replace the survivors' entries.
func TestNoEvictionForAnotherHistory(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		rollBack := f.snapshot()
		f.evict(10)
		f.settle()
		f.killAll()
		putBack := f.hide("/records/") // so that it notices nothing
		f.hide("/signatures/")
		rollBack()
		f.append(5) // so that entry 10 has the same term in both histories
		f.appendLast(15)
		f.killAll()
		putBack()
		f.startNextAt(rebooted)
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.at = 0
		f.Await("the stream", func() bool { return !f.desc().IsRecovering() })
		f.Await("a finding", func() bool { return f.finds(archive.Damaged) || !f.localIs(f.desc(), 1) })
		f.wantFrom(1)
		f.want(engine.ReadRequest{Local: true, Aside: true}, 1, 20)
	})
}

// A node that restarts learns from the others that the cluster owns the archive.
func TestRestartOfOneNodeDoesNotPause(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		for i := range f.Nodes {
			f.Kill(i)
			f.Start(i)
			<-time.After(3 * time.Second) // until the others have connected to it again
			settings := f.Catalogs[i].Snapshot().Archive()
			if err := f.Archives[i].Ownership.CheckWrite(settings, settings.InUse()[0]); err != nil {
				t.Fatalf("n%d: %v", i+1, err)
			}
		}
	})
}

// After a rollback, the records of the abandoned history would win in a recovery or a restore. The dispute must last as
// long as they do, and a move must end it.
func TestRollback(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		rollBack := f.snapshot()
		f.evict(30)
		f.settle()
		for _, name := range f.store.Names("/signatures/") {
			f.must(f.store.Remove(f.Ctx, name))
		}
		f.store.Away.Store(true)
		rollBack()
		before := f.contents()
		f.append(10)
		for range 30 { // its own revision overtakes the record's
			f.keepLocal(time.Millisecond)
		}
		f.store.Away.Store(false)
		f.outlast()
		if !strings.Contains(f.rival(), "/records/") || !slices.Equal(f.contents(), before) {
			t.Fatalf("the rival is %q, and the archive has %q", f.rival(), f.contents())
		}
		f.must(f.Archives[1].Set(f.Ctx, state.Location{URL: "second"}, false))
		f.awaitLocal(21)
		f.Await("the end of the dispute", func() bool { return f.rival() == "" })
		if len(f.store.Names("-disputed")) == 0 || len(f.Store("second").Names("-disputed")) > 0 || len(f.store.Names("/moved-")) > 0 {
			t.Error("only the former location should warn a restore, and not of a move")
		}
		f.store.Away.Store(true)
		f.wantFrom(1)
	})
}

// A cluster must be able to move away from a rival that goes on signing.
func TestMoveAwayFromRival(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.signAsRival(1)
		f.Await("a dispute", func() bool { return f.rival() != "" })
		f.must(f.Archives[1].Set(f.Ctx, state.Location{URL: "second"}, false))
		f.restart(func() {})
		for number := 2; len(f.Catalogs[f.at].Snapshot().Archive().Locations) > 1 && f.Ctx.Err() == nil; number++ {
			f.signAsRival(number)
			<-time.After(10 * controltest.ArchiveScale.Tick)
		}
		f.evict(10)
		f.wantFrom(1)
	})
}

// During a dispute, a recovered catalog cannot tell a record that it has missed from one of the other history.
func TestRecoveryWaitsDuringDispute(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		own := f.store.Names("/records/")[0]
		putBack := f.damage(own, slices.Clone)
		rollBack := f.snapshot()
		f.evict(30)
		f.settle()
		rollBack()
		signature := f.signAsRival(1)
		f.append(10)
		f.Await("a dispute", func() bool { return len(f.store.Names("-disputed")) > 0 })
		f.settle()
		f.killAll()
		for _, name := range f.store.Names("/signatures/") {
			if name == signature || !strings.HasSuffix(name, "-disputed") { // so that only the record tells
				f.must(f.store.Remove(f.Ctx, name))
			}
		}
		f.recoverAndWait()
		f.must(f.store.Remove(f.Ctx, f.store.Names("/records/")[0]))
		putBack()
		f.Await("the stream", func() bool { return !f.desc().IsRecovering() })
		f.wantFrom(1)
	})
}

// An object of an abandoned history must not stand in for a missing one, even where no later object contradicts it.
func TestNoSubstituteAfterDispute(t *testing.T) {
	for name, moves := range map[string][]string{"in place": nil, "moved away and back": {"second", "first"}} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.evict(10)
				rollBack := f.snapshot()
				f.evict(5)
				f.settle()
				rollBack()
				f.Await("a dispute", func() bool { return f.rival() != "" })
				for _, name := range slices.Concat(f.store.Names("/records/"), f.store.Names("/signatures/")) {
					f.must(f.store.Remove(f.Ctx, name))
				}
				f.evict(20)
				for _, url := range moves {
					f.moveTo(url)
				}
				f.damage(f.store.Names("11-20-")[0], damages["deleted"])
				f.restart(func() {}) // to empty the caches
				_, err := f.read(engine.ReadRequest{From: 11, To: 15})
				catalogtest.WantKind(t, err, engine.KindCorrupt)
			})
		})
	}
}

func (f *fixture) moveTo(url string) {
	f.T.Helper()
	f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: url}, false))
	f.Await("one location", func() bool { return len(f.Catalogs[0].Snapshot().Archive().Locations) == 1 })
}

// A copy of the cluster may need any object, and may delete any. So nothing is evicted or deleted while it signs.
func TestCopyOfTheCluster(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(20)
		foreign := f.signAsRival(1)
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, 100*time.Millisecond))
		f.Await("a dispute", func() bool { return strings.HasSuffix(f.rival(), foreign) })
		oldest := f.objects()[0]
		f.trim(15)
		f.append(10)
		f.settle()
		if !f.localIs(f.desc(), 21) || f.objects()[0] != oldest {
			t.Fatal("entries were evicted or deleted")
		}
		f.must(f.store.Remove(f.Ctx, foreign))
		f.awaitLocal(31)
		f.Await("a deletion", func() bool { return f.objects()[0] != oldest })
	})
}

// Entries that were archived before a dispute stay on the members too, and no record is written.
func TestDisputeHoldsEviction(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.append(100)
		f.keepLocal(5 * time.Second)
		f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 30 })
		f.settle()
		f.signAsRival(1)
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, time.Second))
		<-time.After(7 * time.Second)
		if !f.localIs(f.desc(), 1) {
			t.Error("entries were evicted")
		}
		before := strings.Join(f.store.Names("/records/"), " ")
		f.trim(5)
		f.settle()
		if after := strings.Join(f.store.Names("/records/"), " "); after != before {
			t.Errorf("the records are %s, and were %s", after, before)
		}
	})
}

// An object that is written again may get another name. It must count even where the location has been disputed.
func TestRepairAfterDispute(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.keepLocal(time.Hour)
		f.append(100)
		f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 40 })
		rival := f.signAsRival(1)
		f.Await("a dispute", func() bool { return f.rival() != "" })
		f.must(f.store.Remove(f.Ctx, rival))
		f.restart(func() { f.damage(f.objects()[1], damages["deleted"]) })
		f.keepLocal(time.Millisecond)
		f.awaitLocal(111)
		f.wantFrom(1)
		if holes, _ := f.restorable(); holes != nil {
			t.Errorf("a restore misses %v", holes)
		}
	})
}

// After a dispute, the record of a quiet stream must not lead a restore to the objects of the other history.
func TestRestoreAfterDispute(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		putBack := f.damage(f.store.Names("/records/")[0], slices.Clone)
		rollBack := f.snapshot()
		f.evict(10)
		f.settle()
		rollBack()
		f.Await("a dispute", func() bool { return f.rival() != "" })
		f.hide("/records/")
		f.hide("/signatures/")
		putBack()
		f.Await("the end of the dispute", func() bool { return f.rival() == "" })
		f.outlast()
		if _, last := f.restorable(); last != 10 {
			t.Errorf("a restore ends with entry %d", last)
		}
	})
}

// A recovered catalog that has missed a dispute learns of it from the records.
func TestRecoveredCatalogFindsDispute(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		f.Kill(0)
		rival := f.signAsRival(1)
		f.Await("a dispute", func() bool { return f.rival() != "" })
		f.must(f.store.Remove(f.Ctx, rival))
		f.evict(10)
		f.recoverOnFirst()
		if f.Catalogs[0].Snapshot().Archive().Contested == 0 {
			t.Error("the location is not contested")
		}
	})
}
