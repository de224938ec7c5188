package archiver_test

import (
	"slices"
	"testing"
	"time"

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

var (
	original  = controltest.FirstSite
	rebooted  = timeline.Site{Home: original.Home, Mount: "another boot"} // or an exact clone
	elsewhere = timeline.Site{Home: "another directory", Mount: "another disk"}
)

// startNextAt sets the site of all nodes for their next start.
func (f *fixture) startNextAt(site timeline.Site) {
	for i := range f.Sites {
		f.Sites[i] = site
	}
}

func (f *fixture) restartAt(site timeline.Site) { f.restart(func() { f.startNextAt(site) }) }

// wantStanding checks what all running nodes conclude, once they have had time.
func (f *fixture) wantStanding(want timeline.Standing) {
	f.T.Helper()
	f.awaitTimeline()
	f.settle()
	for i, c := range f.Catalogs {
		if c == nil {
			continue
		}
		if got := f.Archives[i].Ownership.Standing(c.Snapshot().Archive().InUse()[0]); got != want {
			f.T.Fatalf("the archive is %v for n%d, want %v", got, i+1, want)
		}
	}
}

func (f *fixture) adopt() error {
	_, err := f.Archives[f.at].Ownership.Adopt(f.Ctx, false)
	return err
}

func (f *fixture) deleteAtOnce() { f.must(f.Archives[f.at].SetDeleteAfter(f.Ctx, time.Microsecond)) }

// While the original is down, a copy must leave the archive as it is, whatever it is told. The original then goes on.
func TestCopyOnlyReads_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.settle()
		before := f.store.Names("")
		f.startNextAt(elsewhere)
		backToOriginal := f.snapshot()
		f.deleteAtOnce()
		f.trim(15)
		f.append(10)
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "first"}, archive.Departure{Force: true}))
		f.wantStanding(timeline.Foreign)
		f.wantFrom(15)
		if !f.finds(archive.ReadOnly) {
			t.Error("there is no finding")
		}
		for _, url := range []string{"second", "first"} { // owning another location gives it no right to this one
			f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: url}, archive.Departure{Force: url == "first"}))
			f.awaitLocal(41)
		}
		_, err := f.Catalogs[f.at].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.wantStanding(timeline.Foreign)
		if after := f.store.Names(""); !slices.Equal(after, before) {
			t.Fatalf("the archive has\n%q, and had\n%q", after, before)
		}
		f.startNextAt(original)
		backToOriginal()
		f.wantStanding(timeline.Owned)
		f.evict(10)
		f.wantFrom(1)
	})
}

// The original may delete any object, so a copy must keep the entries that it still has.
func TestCopyEvictsNothing_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.append(100)
		f.keepLocal(5 * time.Second)
		f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 30 })
		f.settle()
		f.restartAt(elsewhere)
		<-time.After(7 * time.Second)
		if !f.localIs(f.desc(), 1) {
			t.Error("entries were evicted")
		}
	})
}

// After a power failure the disks must not fill up. An exact clone looks the same, so deleting has to wait for an
// operator, also after further restarts.
func TestRebootHoldsDeletion_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.deleteAtOnce()
		oldest := f.objects()[0]
		for range 2 {
			f.restartAt(rebooted)
			f.evict(10)
			f.trim(25)
			f.wantStanding(timeline.Unconfirmed)
			if f.objects()[0] != oldest || !f.finds(archive.AddOnly) {
				t.Fatal("an object was deleted, or there is no finding")
			}
		}
		f.must(f.adopt())
		f.restart(func() {})
		f.wantStanding(timeline.Owned)
		if f.objects()[0] == oldest || f.finds(archive.AddOnly) {
			t.Errorf("after the adoption, the archive has %q", f.contents())
		}
	})
}

// Moving one node at a time must need no operator, and must leave the former directories without any right.
func TestRollingMove_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.startNextAt(elsewhere)
		for i := range f.Nodes {
			f.Kill(i)
			f.Start(i)
			<-time.After(3 * time.Second) // until the others have connected to it again
		}
		f.restart(func() { f.Sites[0], f.Sites[1] = rebooted, rebooted }) // one node at its site is enough
		f.wantStanding(timeline.Owned)
		f.restart(func() { f.Sites[0], f.Sites[1], f.Sites[2] = elsewhere, elsewhere, original })
		f.wantStanding(timeline.Foreign)
	})
}

// An adoption must take the archive away from all nodes of the original, even if the copy stops at once.
func TestAdoptionEndsOriginal(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.settle()
		f.startNextAt(elsewhere)
		backToOriginal := f.snapshot()
		f.must(f.adopt())
		f.startNextAt(original)
		backToOriginal()
		f.wantStanding(timeline.Foreign)
	})
}

// A copy must not adopt an archive in which the original has gone on.
func TestOldCopyCannotAdopt(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		startCopy := f.snapshot()
		f.evict(10)
		f.startNextAt(elsewhere)
		f.store.Away.Store(true) // so that it has not noticed that yet
		startCopy()
		f.store.Away.Store(false)
		f.wantDispute()
	})
}

// The disks that a recovery has given up must lose their right to the archive.
func TestDroppedNodesAreUnregistered(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.killAll()
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		f.at = 0
		f.desc() // waits for the catalog
		f.wantStanding(timeline.Owned)
		if sites := f.store.Names("/sites/"); len(sites) != 1 {
			t.Errorf("the sites are %q", sites)
		}
	})
}

// A copy whose share is not mounted yet finds an empty directory. Setting that again must give it no right to the share.
func TestCopyBelowMountPoint(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		var mount func()
		f.restart(func() {
			f.startNextAt(elsewhere)
			mount = f.hide("")
		})
		f.Await("the statement", func() bool { return f.Archives[0].Set(f.Ctx, state.Location{URL: "first"}, archive.Departure{}) == nil })
		mount()
		f.wantStanding(timeline.Foreign)
	})
}

// A clone's drop must not make a restore of the original's timeline leave out the stream.
func TestCloneDropsOnItsTimeline(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		own := f.ownTimeline()
		f.restartAt(rebooted)
		_, err := f.Catalogs[f.at].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.settle()
		if f.holding(own).Dropped || !f.holding(f.ownTimeline()).Dropped {
			t.Errorf("the archive has %q", f.contents())
		}
	})
}

// restorable returns the entries of the stream that a restore would find no object for, and the last one that it would.
func (f *fixture) restorable() (holes []object.Span, last replication.EntryID) {
	return f.restorableOn(f.ownTimeline())
}

func (f *fixture) holding(id timeline.ID) archive.Holding {
	root, err := archive.OpenRoot(f.Ctx, f.store)
	f.must(err)
	tree := timeline.NewTree()
	_, err = root.Survey(f.Ctx, tree)
	f.must(err)
	holdings, err := root.Inventory(f.Ctx, tree, tree.Line(id))
	f.must(err)
	return holdings[0]
}

func (f *fixture) restorableOn(id timeline.ID) (holes []object.Span, last replication.EntryID) {
	m := f.holding(id).Manifest()
	if len(m) == 0 {
		return nil, 0
	}
	last = m[len(m)-1].Last
	return m.Holes(object.Span{First: 1, Last: last}), last
}

// A recovery of the original must not take a clone's trims and entries for ones that it has missed.
func TestRecoveryDoubtsClone_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(20)
		f.restartAt(rebooted) // so the original's last record is unconfirmed too
		f.evict(10)
		f.settle()
		own, line := f.store.Names(".json"), f.ownTimeline()
		backToOriginal := f.saveDisks()
		f.evict(5)
		f.trim(25)
		f.settle()
		for _, name := range own {
			if !slices.Contains(f.store.Names(""), name) {
				t.Errorf("the clone has deleted %s", name)
			}
		}
		f.killAll()
		backToOriginal()
		f.recoverAndWait()
		catalogtest.WantKind(t, f.Archives[0].Choose(f.Ctx, line, false), engine.KindInvalid) // it has a later one
		f.choose(line, true)
		f.wantFrom(1)
		f.adoptByForce()
		f.settle()
		if _, last := f.restorable(); last != 30 || f.finds(archive.Undecided) {
			t.Errorf("a restore ends with entry %d, or the finding stays", last)
		}
	})
}

// A clone's object outlasts its record, and may have the ids of entries that the original had not archived yet. After a
// recovery of the original, it must not stand in for a missing object.
func TestNoSubstituteFromClone_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.keepLocal(state.NoLimit)
		f.settle()
		startClone := f.saveDisks()
		f.append(10)
		f.settle()
		f.killAll()
		backToOriginal := f.saveStoppedDisks()
		f.startNextAt(rebooted)
		f.restart(startClone)
		f.evict(5)
		f.settle()
		f.killAll()
		f.startNextAt(original)
		backToOriginal()
		f.recoverOnFirst()
		f.evict(10)
		f.damage(f.store.Names("11-20-")[0], damages["deleted"])
		if holes, _ := f.restorable(); holes[0].First > 11 {
			t.Errorf("a restore misses only %v", holes)
		}
	})
}
