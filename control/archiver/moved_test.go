package archiver_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
)

// loseAll leaves the nodes down with earlier disks. The fixture still expects all entries.
func (f *fixture) loseAll(putBack func()) {
	f.settle()
	texts := f.texts
	f.killAll()
	putBack()
	f.texts = texts
}

func (f *fixture) wantFinding(text string) {
	f.T.Helper()
	if found := fmt.Sprint(f.Archives[0].Findings.List()); !strings.Contains(found, text) {
		f.T.Fatalf("no finding says %q: %s", text, found)
	}
}

// At the former location, copies from the time of a move look like the only continuations. The recovery must name the
// move too, or none of its choices would be right.
func TestForkNamesMove(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		putBack := f.saveDisks()
		f.moveTo("second")
		own := f.Catalogs[f.at].Snapshot().Archive().Timelines
		for _, id := range []timeline.ID{2, 4} {
			f.putTimelineFile(timeline.FileOf(state.Timeline{ID: id, Parent: own.Current(), Fork: own.Reach}))
		}
		f.evict(10)
		f.loseAll(putBack)
		f.recoverAndWait()
		f.wantFinding(`has moved to "second"`)
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{}))
		f.choose(own.Current(), false)
		f.wantFrom(1)
	})
}

// After RESET (archive), the cluster may have archived elsewhere. A recovery from before must not issue those ids again.
func TestRecoveryAfterReset(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		putBack := f.saveDisks()
		f.settle()
		f.must(f.Archives[0].Reset(f.Ctx, archive.Departure{}))
		f.moveTo("second")
		f.evict(10)
		f.loseAll(putBack)
		f.recoverAndWait()
		f.wantFinding("has moved to an unknown location")
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{}))
		f.awaitRecovery()
		f.wantFrom(1)
	})
}

// A cluster that can only read its former location leaves no note there. The operator's word must lead to the later entries.
func TestRecoveryAfterUnnotedMove(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.startNextAt(elsewhere)
		putBack := f.saveDisks()
		f.moveTo("second")
		f.evict(10)
		f.loseAll(putBack)
		f.MovedTo = []state.Location{{URL: "second"}}
		f.recoverOnFirst()
		f.wantFrom(1)
	})
}

// A location that takes no note is left only with FORCE.
func TestMoveNeedsNote(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		service, to := f.Archives[0], state.Location{URL: "second"}
		wantRefusal := func(err error, locations int) {
			t.Helper()
			if a := f.Catalogs[0].Snapshot().Archive(); !errors.As(err, new(*archive.NoteError)) || a.Current != 1 || len(a.Locations) != locations {
				t.Fatalf("the statement returns %v, and leaves %+v", err, a)
			}
		}
		f.store.Full.Store(true)
		wantRefusal(service.Reset(f.Ctx, archive.Departure{}), 1)
		wantRefusal(service.Set(f.Ctx, to, archive.Departure{}), 1)
		f.store.Full.Store(false)
		f.evict(10)
		f.Store("second").BeforePut(func(string, []byte) { f.store.Full.Store(true) }) // during the statement
		wantRefusal(service.Set(f.Ctx, to, archive.Departure{}), 2)
		f.Store("second").BeforePut(func(string, []byte) {})
		f.store.Full.Store(false)
		f.must(service.Set(f.Ctx, to, archive.Departure{}))
		f.moveTo("second")
		f.wantFrom(1)
		f.Store("second").Away.Store(true)
		f.must(service.Set(f.Ctx, state.Location{URL: "third"}, archive.Departure{Force: true}))
	})
}

// A cluster that only reads its archive may move without a note, so the recovery of its snapshots must ask.
func TestRecoveryOfForeignClusterAsks(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.restartAt(elsewhere)
		f.settle()
		putBack := f.saveDisks()
		f.moveTo("second")
		f.evict(10)
		f.loseAll(putBack)
		f.startNextAt(timeline.Site{Home: elsewhere.Home, Mount: "a restored disk"})
		f.recoverAndWait()
		f.wantFinding("set the later location")
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{}))
		f.awaitRecovery()
		f.wantFrom(1)
	})
}

// A copy cannot repair its original's archive. Its move must not wait for objects whose entries its members still have.
func TestMoveTakesEntriesFromMembers(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.keepLocal(time.Hour)
		f.append(100)
		f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 40 })
		f.restartAt(elsewhere)
		objects := f.objects()
		f.damage(objects[1], damages["altered frame"])
		f.damage(objects[len(objects)-1], damages["deleted"])
		f.moveTo("second")
		f.keepLocal(time.Millisecond)
		f.awaitLocal(111)
		f.emptyCache()
		f.wantFrom(1)
	})
}
