package archiver_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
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
		if discarded, err := f.engine().Replicas.Discard(f.desc().ID, f.desc().Config); discarded || err != nil {
			t.Errorf("an intact copy is discarded: %t, %v", discarded, err)
		}
		f.recoverFrom(0)
		<-time.After(15 * time.Second)
		freed.Store(true)
		f.Await("the replica", func() bool { return len(f.engine().Blocked.List()) == 0 })
		f.Append(f.at, f.desc(), "later")
		f.want(engine.ReadRequest{Local: true, Aside: true, From: 11}, 11, 21)
	})
}

// rottenStore fails the ascending scans that include one entry.
type rottenStore struct {
	*store.Store
	stream replication.StreamID
	entry  replication.EntryID
}

func (s rottenStore) Scan(r node.ScanRequest) node.Scanner {
	scan := s.Store.Scan(r)
	if r.Stream == s.stream && !r.Descending && r.From <= s.entry && s.entry <= r.To {
		return damagedScan{scan}
	}
	return scan
}

type damagedScan struct{ node.Scanner }

func (damagedScan) Next() bool { return false }
func (damagedScan) Err() error { return node.ErrDamaged }

// A survivor that cannot keep its entries because one is damaged must delete none by itself. An operator must be able to
// read the others, and to discard them, so that the stream goes on.
func TestDamagedSurvivorIsDiscarded(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		id := f.desc().ID
		f.divergeWithoutTimeline(func() { f.appendLast(6) }, 28)
		f.Nodes[0].Wrap = func(s node.Storage) node.Storage { return rottenStore{s.(*store.Store), id, 15} }
		f.recoverOnFirst()
		f.Await("a blocked replica", func() bool { return f.engine().Blocked.List()[id] != "" })
		<-time.After(15 * time.Second)
		f.want(engine.ReadRequest{Local: true, Aside: true, From: 16}, 16, 21)

		snapshot := f.Catalogs[0].Snapshot()
		self, _ := snapshot.NodeByID(f.Nodes[0].Peer.ID)
		f.must(f.Catalogs[0].Copies.Discard(f.Ctx, snapshot, self, id))
		f.Append(f.at, f.desc(), "later")
		<-time.After(15 * time.Second) // the attempts to keep the copy end
		if got, err := f.read(engine.ReadRequest{From: 31}); err != nil || !slices.Equal(got, []string{"later"}) {
			t.Errorf("after the archived entries there is %q, %v", got, err)
		}
		if copies, blocked := f.engine().Replicas.Copies(id, false), f.engine().Blocked.List(); len(copies)+len(blocked) > 0 {
			t.Errorf("the node has the copies %+v, and is blocked by %v", copies, blocked)
		}
		if err := f.Catalogs[0].Copies.Discard(f.Ctx, snapshot, self, id); engine.KindOf(err) != engine.KindInvalid {
			t.Errorf("discarding the replica returns %v", err)
		}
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
