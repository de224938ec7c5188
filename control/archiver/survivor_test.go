package archiver_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// Nodes without a majority must not undo an adoption. Their recovery would trust the adopter's
// records. That also holds if one of them keeps running through the recovery.
func TestMinorityAcceptsAdoption(t *testing.T) {
	run(t, 5, func(t *testing.T, f *fixture) {
		f.at = 0
		f.evict(10)
		f.settle()
		for _, lost := range []int{2, 3, 4} {
			f.Kill(lost)
		}
		f.putTimelineFile(timeline.Adopted.File(f.forkAsRival()))
		f.hide("/sites/")
		f.settle()
		if sites := f.store.Names("/sites/"); len(sites) > 0 {
			t.Errorf("the minority has written %q", sites)
		}
		f.Kill(0)
		f.RecoverOn(0, 2, 3, 4)
		f.Open(0)
		f.desc() // waits for the catalog
		f.awaitRecovery()
		f.wantStanding(timeline.Foreign)
	})
}

// crowdedStore has room for appends, but not for a void copy.
type crowdedStore struct {
	*store.Store
	freed *atomic.Bool
}

func (s crowdedStore) Space() node.Space {
	if s.freed.Load() {
		return s.Store.Space()
	}
	return node.Space{Free: 1, Reserve: 2}
}

// A survivor that waits for the space for a void copy must say so, and a second recovery must not cancel that copy.
func TestVoidCopyWaitsForSpace_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 3, func(t *testing.T, f *fixture) {
		f.divergeWithoutTimeline(func() { f.appendLast(6) }, 28)
		var freed atomic.Bool
		f.Nodes[0].Wrap = func(s node.Storage) node.Storage { return crowdedStore{s.(*store.Store), &freed} }
		f.recoverOnFirst()
		f.Await("a blocked replica", func() bool { return f.engine().Blocked.List()[f.desc().ID] != "" })
		f.recoverFrom(0)
		<-time.After(15 * time.Second)
		freed.Store(true)
		f.Await("the replica", func() bool { return len(f.engine().Blocked.List()) == 0 })
		f.Append(f.at, f.desc(), "later")
		f.want(engine.ReadRequest{Local: true, Aside: true, From: 11}, 11, 21)
	})
}

// A catalog that has missed moves of the archive must wait for the later locations, or it would issue their ids again.
func TestRecoveryWaitsForLaterLocation(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		startCopy := f.saveDisks()
		later := []string{"second", "third"}
		for _, url := range later {
			f.moveTo(url)
			f.evict(10)
		}
		f.settle()
		texts := f.texts
		f.killAll()
		f.startNextAt(elsewhere)
		startCopy()
		f.texts = texts
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.at = 0
		for _, url := range later {
			f.desc() // waits for the catalog
			f.Await("a finding", func() bool {
				return strings.Contains(fmt.Sprint(f.Archives[0].Findings.List()), url) || !f.desc().IsRecovering()
			})
			if !f.desc().IsRecovering() {
				t.Fatalf("the recovery does not wait for %q", url)
			}
			if err := f.Archives[0].Set(f.Ctx, state.Location{URL: "not mounted"}, archive.Departure{}); engine.KindOf(err) != engine.KindInvalid {
				t.Fatalf("setting an empty location returns %v", err)
			}
			f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: url}, archive.Departure{}))
			if notes := f.Store(url).Names("moved-from"); len(notes) > 0 {
				t.Errorf("the recovery has written %q", notes)
			}
		}
		f.awaitRecovery()
		f.wantFrom(1)
		f.Await("the end of the finding", func() bool { return !f.finds(archive.Undecided) })
	})
}

// A copy with a history of its own needs nothing from where its original has moved.
func TestRecoveryOfCopyIgnoresMove(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		startCopy := f.snapshot()
		f.moveTo("second")
		f.startNextAt(elsewhere)
		startCopy()
		f.settle()
		f.Kill(0)
		f.recoverOnFirst()
		f.wantFrom(1)
	})
}

// The files at a former location may be deleted, with its note. That must not pass for an archive without entries.
func TestRecoveryWaitsAtBlankLocation(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		startCopy := f.saveDisks()
		f.moveTo("second")
		f.evict(10)
		f.settle()
		f.hide(fmt.Sprintf("%016x/", f.Catalogs[0].Number()))
		texts := f.texts
		f.killAll()
		startCopy()
		f.texts = texts
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.at = 0
		f.desc() // waits for the catalog
		f.settle()
		if !f.desc().IsRecovering() || !f.finds(archive.Undecided) {
			t.Fatal("the recovery does not wait")
		}
		own := f.Catalogs[0].Snapshot().Archive().Timelines.Current()
		if err := f.Archives[0].Choose(f.Ctx, own, false); !errors.As(err, new(archive.Doubt)) {
			t.Fatalf("naming the timeline must not end the wait: %v", err)
		}
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{Force: true}))
		f.awaitRecovery()
		f.wantFrom(1)
	})
}

// A cluster that returns to a location by FORCE must remove the note there, or each recovery would wait.
func TestForceEndsMove(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.moveTo("second")
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "first"}, archive.Departure{Force: true}))
		f.Await("the end of the note", func() bool { return len(f.store.Names("moved")) == 0 })
	})
}

// The statement that moves an archive has to know whether the former location leads to the new one.
func TestMoveIsNoted(t *testing.T) {
	for site, want := range map[timeline.Site]bool{original: true, rebooted: true, elsewhere: false} {
		t.Run(site.Mount, func(t *testing.T) {
			run(t, 1, func(t *testing.T, f *fixture) {
				f.evict(10)
				f.restartAt(site)
				noted := true
				how := archive.Departure{OnNoNote: func(*archive.NoteError) { noted = false }}
				f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, how))
				if noted != want || noted != (len(f.store.Names("moved")) > 0) {
					t.Errorf("at %v, the move is noted: %v", site, noted)
				}
			})
		})
	}
}
