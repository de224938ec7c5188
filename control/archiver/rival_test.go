package archiver_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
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
	if !f.Idle {
		f.awaitTimeline()
	}
}

// snapshot copies all disks, and returns a function that rolls the cluster back to them.
func (f *fixture) snapshot() (rollBack func()) {
	putBack := f.saveDisks()
	return func() { f.restart(putBack) }
}

// saveDisks copies all disks, and returns a function that puts them back while the nodes are down.
func (f *fixture) saveDisks() (putBack func()) {
	f.restart(func() { putBack = f.saveStoppedDisks() })
	return putBack
}

func (f *fixture) saveStoppedDisks() (putBack func()) {
	texts, saved := slices.Clone(f.texts), fmt.Sprint("/snapshot-", time.Now().UnixNano())
	for _, n := range f.Nodes {
		disk, dir := n.Disk()
		_, err := vfs.Clone(disk, disk, dir, saved)
		f.must(err)
	}
	return func() {
		f.texts = texts
		for _, n := range f.Nodes {
			disk, dir := n.Disk()
			f.must(disk.RemoveAll(dir))
			f.must(disk.Rename(saved, dir))
		}
	}
}

// forkAsRival announces the timeline of a clone, and returns it.
func (f *fixture) forkAsRival() timeline.ID {
	own := f.Catalogs[f.at].Snapshot().Archive().Timelines
	fork := state.Timeline{ID: 2, Parent: own.Current(), Fork: own.Reach}
	f.putTimelineFile(timeline.FileOf(fork))
	return fork.ID
}

func (f *fixture) putTimelineFile(name string) {
	f.must(f.store.Put(f.Ctx, fmt.Sprintf("%016x/timelines/%s", f.Catalogs[f.at].Number(), name), nil))
}

func (f *fixture) ownTimeline() timeline.ID {
	return f.Catalogs[f.at].Snapshot().Archive().Timelines.Current()
}

func (f *fixture) awaitDispute() { f.Await("a dispute", func() bool { return f.rival() != "" }) }

func (f *fixture) adoptByForce() {
	_, err := f.Archives[f.at].Ownership.Adopt(f.Ctx, true)
	f.must(err)
}

// choose runs the statement that a finding of the recovery gives for a timeline.
func (f *fixture) choose(id timeline.ID, force bool) {
	f.T.Helper()
	if found := fmt.Sprint(f.Archives[0].Findings.List()); !strings.Contains(found, id.String()) {
		f.T.Fatalf("no finding names timeline %v: %s", id, found)
	}
	f.must(f.Archives[0].Choose(f.Ctx, id, force))
	f.awaitRecovery()
}

func (f *fixture) rival() string { return f.Catalogs[f.at].Snapshot().Archive().Rival }

// contents lists the objects and records.
func (f *fixture) contents() []string { return slices.Concat(f.objects(), f.store.Names("/records/")) }

// A cluster must not take its own timelines for a rival's when it returns to a location.
func TestMoveBack(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		for _, url := range []string{"second", "first"} {
			f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: url}, archive.Departure{}))
			f.Await("one location", func() bool { return len(f.Catalogs[0].Snapshot().Archive().Locations) == 1 })
		}
		f.evict(10)
		f.wantFrom(1)
		f.wantStanding(timeline.Owned)
	})
}

// If a recovery has taken another history's record after all, its objects must not replace the survivors' entries.
func TestNoEvictionForAnotherHistory(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.append(5)
		f.diverge(func() { f.appendLast(15) }, func() { f.evict(5) })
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
		own := f.ownTimeline()
		for i := range f.Nodes {
			f.Kill(i)
			f.Start(i)
			<-time.After(3 * time.Second) // until the others have connected to it again
			settings := f.Catalogs[i].Snapshot().Archive()
			if err := f.Archives[i].Ownership.CheckWrite(settings, settings.InUse()[0]); err != nil || settings.Timelines.Current() != own {
				t.Fatalf("n%d has the timelines %v: %v", i+1, settings.Timelines.Line, err)
			}
		}
	})
}

// An object of an abandoned history must not stand in for a missing one, even where no later object contradicts it.
func TestNoSubstituteAfterDispute_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, moves := range map[string][]string{"in place": nil, "moved away and back": {"second", "first"}} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(t *testing.T, f *fixture) {
				f.evict(10)
				rollBack := f.snapshot()
				f.evict(5)
				f.settle()
				rollBack()
				f.adoptByForce()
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

// After a fork, a missing object must cost readers and a restore only its own entries, whether or not a page lists it.
func TestHoleAfterFork(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(20)
		rollBack := f.snapshot()
		f.evict(5)
		f.settle()
		rollBack()
		f.awaitDispute()
		f.evict(50)
		f.settle()
		for first := 11; first < 70; first += 10 {
			hole := object.Span{First: replication.EntryID(first), Last: replication.EntryID(first + 9)}
			undo := f.hide(fmt.Sprintf("0%d-%d-", hole.First, hole.Last))
			f.restart(func() {}) // empties the caches, and has the record written again
			f.settle()
			_, err := f.read(engine.ReadRequest{From: hole.First, To: hole.First})
			catalogtest.WantKind(t, err, engine.KindCorrupt)
			f.want(engine.ReadRequest{To: hole.First - 1}, 1, first-1)
			if holes := f.holding(f.ownTimeline()).Manifest().Holes(object.Span{First: 1, Last: 70}); !slices.Equal(holes, []object.Span{hole}) {
				t.Errorf("without %v, a restore misses %v", hole, holes)
			}
			undo()
		}
	})
}

func (f *fixture) moveTo(url string) {
	f.T.Helper()
	f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: url}, archive.Departure{}))
	f.Await("one location", func() bool { return len(f.Catalogs[0].Snapshot().Archive().Locations) == 1 })
}

// An object that is written again may get another name. It must count even where the location has been disputed.
func TestRepairAfterDispute(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.keepLocal(time.Hour)
		f.append(100)
		f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 40 })
		f.forkAsRival()
		f.adoptByForce()
		f.restart(func() { f.damage(f.objects()[1], damages["deleted"]) })
		f.keepLocal(time.Millisecond)
		f.awaitLocal(111)
		f.wantFrom(1)
		if holes, _ := f.restorable(); holes != nil {
			t.Errorf("a restore misses %v", holes)
		}
	})
}

// At a location that has forked, a repaired object counts only if a later one or a record proves it. So without the
// record, a repair has to close the whole hole, however many objects that takes.
func TestLongHoleAfterFork(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.forkAsRival()
		f.adoptByForce()
		lost := f.archiveWithoutEviction(120)
		f.restart(func() {
			for _, name := range lost {
				f.damage(name, damages["deleted"])
			}
			f.hide("/records/")
			f.store.BeforePut(func(string, []byte) {})
		})
		f.awaitLocal(131)
		f.wantFrom(1)
	})
}

// archiveWithoutEviction appends n entries, and returns their objects. It spoils each record that is written, which holds up the eviction.
func (f *fixture) archiveWithoutEviction(n int) []string {
	f.store.BeforePut(func(name string, data []byte) {
		if strings.Contains(name, "/records/") {
			data[0]++
		}
	})
	older := f.objects()
	f.keepLocal(state.NoLimit)
	f.append(n)
	f.keepLocal(time.Millisecond)
	f.Await("the objects", func() bool { return int(f.desc().Extent().Last.ID) == len(f.texts) })
	return slices.DeleteFunc(f.objects(), func(name string) bool { return slices.Contains(older, name) })
}

// Without a fork, the repair of a long hole must not hold up the uploads of new entries.
func TestUploadsGoOnDuringLongRepair(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		lost := f.archiveWithoutEviction(120)
		var repairs, repairsBeforeUpload atomic.Int32
		f.restart(func() {
			for _, name := range lost {
				f.damage(name, damages["deleted"])
			}
			f.store.BeforePut(func(name string, _ []byte) {
				if !slices.Contains(lost, name) && strings.Contains(name, "/entries/") {
					repairsBeforeUpload.CompareAndSwap(0, repairs.Load())
				} else if slices.Contains(lost, name) && repairs.Add(1) == 1 {
					f.append(30)
				}
			})
		})
		f.awaitLocal(151)
		f.wantFrom(1)
		if n := int(repairsBeforeUpload.Load()); n == 0 || n >= len(lost) {
			t.Errorf("the first upload came after %d of %d repairs", n, len(lost))
		}
	})
}

// A recovered catalog that has missed a dispute learns of it from the records.
func TestRecoveredCatalogFindsDispute(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		f.Kill(0)
		f.forkAsRival()
		f.adoptByForce()
		f.evict(10)
		f.recoverOnFirst()
		if f.Catalogs[0].Snapshot().Archive().Contested == 0 {
			t.Error("the location is not contested")
		}
	})
}

// After a rollback in place, the cluster must go on archiving, and leave the other history intact until an operator
// gives that up. Neither history's records or objects may count for the other.
func TestRollback_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.deleteAtOnce()
		rollBack := f.snapshot()
		f.evict(30)
		f.settle()
		abandoned, before := f.ownTimeline(), f.contents()
		rollBack()
		f.wantStanding(timeline.Unconfirmed)
		if _, last := f.restorable(); last != 10 {
			t.Errorf("a restore of the quiet stream ends with entry %d", last)
		}
		f.evict(10)
		f.trim(15)
		f.wantDispute()
		f.settle()
		if holes, last := f.restorableOn(abandoned); holes != nil || last != 40 {
			t.Fatalf("the other history ends with entry %d, and lacks %v", last, holes)
		}
		f.adoptByForce()
		f.Await("a deletion", func() bool { return f.objects()[0] != before[0] })
		f.restart(func() {})
		f.wantStanding(timeline.Owned)
		f.wantFrom(15)
	})
}

// A move must end a dispute, and keep both histories.
func TestMoveAwayFromRival_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.forkAsRival()
		f.awaitDispute()
		f.moveTo("second")
		f.store.Away.Store(true)
		f.wantStanding(timeline.Owned)
		f.wantFrom(1)
		if f.rival() != "" {
			t.Errorf("the rival is still %s", f.rival())
		}
	})
}

// An owner must look for a rival before each round of deletions, since some of the objects may be that rival's.
func TestRivalStopsDeletion(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(20)
		f.deleteAtOnce()
		f.store.BeforePut(func(name string, _ []byte) {
			if strings.Contains(name, "dropped") {
				f.forkAsRival()
			}
		})
		_, err := f.Catalogs[0].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.awaitDispute()
		f.settle()
		if len(f.objects()) != 2 {
			t.Errorf("the objects are %q", f.objects())
		}
	})
}

// A cluster that takes the archive from a running owner must not evict while that owner's last round may be deleting.
func TestAdopterWaitsOutRound(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.forkAsRival()
		f.adoptByForce()
		began := time.Now()
		f.evict(10)
		if waited := time.Since(began); waited < 55*controltest.ArchiveScale.Tick {
			t.Errorf("entries are evicted after %v", waited)
		}
	})
}

// Files that are put back from an old copy of the bucket must not look like a rival's. Nor may a thousand starts cost a
// quiet stream its record, or the cluster its archive.
func TestPutBackAfterManyTimelines(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		putBack := f.hide("")
		putBack()
		f.evict(10)
		ownership := f.Archives[0].Ownership
		for i := range 1000 {
			f.must(ownership.Begin(f.Ctx, f.ownTimeline()))
			if i%200 == 0 {
				f.must(ownership.Look(f.Ctx, f.Catalogs[0].Snapshot().Archive().InUse()[0]))
			}
		}
		f.restart(putBack)
		f.wantStanding(timeline.Owned)
		if holes, last := f.restorable(); holes != nil || last != 20 {
			t.Errorf("a restore ends with entry %d, and lacks %v", last, holes)
		}
	})
}

// A history that was rolled back may have left an object without a record. A restore must not add it to the stream.
func TestRollbackPastUnrecordedObject(t *testing.T) {
	for _, own := range []int{0, 10} {
		t.Run(fmt.Sprint(own), func(t *testing.T) {
			run(t, 1, func(t *testing.T, f *fixture) {
				f.evict(10)
				f.keepLocal(state.NoLimit)
				f.settle()
				putFilesBack := f.hide("")
				putFilesBack()
				putDisksBack := f.saveDisks()
				f.evict(5)
				f.restart(func() {
					putDisksBack()
					f.hide("/records/")
					f.hide("/timelines/")
					putFilesBack()
					f.store.Away.Store(true)
				})
				if own > 0 {
					f.Append(0, f.desc(), slices.Repeat([]string{"own"}, own)...)
				}
				f.store.Away.Store(false)
				f.wantStanding(timeline.Owned)
				f.settle()
				if _, last := f.restorable(); last != 10 {
					t.Errorf("after %d own entries, a restore ends with entry %d", own, last)
				}
			})
		})
	}
}

// The original of a copy may upload long after the copy's start, and stop before its record. The copy must notice that
// object while it is idle, and before an upload of its own passes it.
func TestLateUnrecordedObject(t *testing.T) {
	for _, own := range []int{0, 10} {
		t.Run(fmt.Sprint(own), func(t *testing.T) {
			run(t, 1, func(t *testing.T, f *fixture) {
				f.evict(10)
				f.settle()
				putFilesBack := f.hide("")
				putFilesBack()
				putDisksBack := f.saveDisks()
				f.evict(5)
				upload := f.hide("11-15-")
				f.restart(func() {
					putDisksBack()
					f.hide("")
					putFilesBack()
					f.startNextAt(rebooted) // an owner would delete the object as a leftover
				})
				f.wantStanding(timeline.Unconfirmed)
				if own == 0 {
					upload()
				}
				f.store.BeforePut(func(name string, _ []byte) {
					if strings.Contains(name, "11-20-") {
						upload()
					}
				})
				f.evict(own)
				f.settle()
				f.hide("11-20-")
				if _, last := f.restorable(); last != 10 {
					t.Errorf("a restore ends with entry %d of the original", last)
				}
			})
		})
	}
}
