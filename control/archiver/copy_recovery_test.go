package archiver_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// archiveAnother creates a second stream, and waits for its record.
func (f *fixture) archiveAnother() state.Desc {
	f.T.Helper()
	d, _, err := f.Catalogs[f.at].Statements.CreateStream(f.Ctx, state.CreateRequest{
		Name: "other", Options: state.Options{Lease: state.LeaseMin, Local: state.Retention{Age: time.Millisecond}},
	})
	f.must(err)
	f.Append(f.at, d, "x")
	f.settle()
	return d
}

func (f *fixture) awaitTimeline() {
	f.T.Helper()
	f.Await("a timeline", func() bool { return f.Archives[0].Ownership.HasTimeline(f.Catalogs[0].Snapshot().Archive()) })
}

func (f *fixture) awaitRecovery() {
	f.T.Helper()
	f.Await("the recovery", func() bool { _, waits := f.Catalogs[0].Snapshot().AwaitsRemaining(); return !waits })
}

func (f *fixture) wantDispute() {
	f.T.Helper()
	if err := f.adopt(); !errors.As(err, new(*archive.RivalError)) {
		f.T.Errorf("the adoption returns %v", err)
	}
}

// A copy with entries of its own must not take the original's entries, trims and streams for ones that it has missed,
// whether or not it has seen them before its recovery.
func TestRecoveryOfCopyKeepsItsEntries_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, noticed := range map[string]bool{"noticed": true, "unnoticed": false} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.evict(10)
				startCopy := f.snapshot()
				f.evict(10)
				f.trim(15)
				other := f.archiveAnother()
				f.startNextAt(elsewhere)
				f.store.Away.Store(!noticed)
				startCopy()
				f.texts = append(f.texts, "own")
				f.Append(f.at, f.desc(), "own")
				f.append(15)
				f.settle()
				f.Kill(0)
				f.store.Away.Store(false)
				f.recoverOnFirst()
				f.awaitRecovery()
				f.wantFrom(1)
				f.wantDispute()
				if f.Catalogs[0].Snapshot().Has(other.ID) {
					t.Error("the copy has the original's new stream")
				}
			})
		})
	}
}

// diverge leaves the nodes down, with the disks of a copy that had no time to begin a timeline. Since the snapshot, the
// copy has done one thing, and the original another.
func (f *fixture) diverge(inCopy, inOriginal func()) {
	f.killAll()
	startOriginal := f.saveStoppedDisks()
	f.Idle = true
	f.restart(func() {})
	inCopy()
	f.killAll()
	startCopy := f.saveStoppedDisks()
	f.Idle = false
	f.restart(startOriginal)
	inOriginal()
	f.settle()
	f.killAll()
	f.startNextAt(elsewhere)
	startCopy()
}

// divergeWithoutTimeline is diverge for a copy that has the original's entries up to 15, and its own from appendOwn. The
// original has archived up to 30, and trimmed.
func (f *fixture) divergeWithoutTimeline(appendOwn func(), trim replication.EntryID) {
	f.evict(10)
	f.keepLocal(state.NoLimit)
	f.append(5)
	f.diverge(appendOwn, func() {
		f.evict(15)
		f.keepLocal(state.NoLimit)
		f.append(5)
		f.trim(trim)
	})
}

// If such a copy does not know the record's last entry to be committed, it takes the record. Its own entries must
// remain in a void copy, also once the stream has all its members again.
func TestCopyWithoutTimelineKeepsItsEntries(t *testing.T) {
	for name, c := range map[string]struct {
		last int // of the copy
		trim replication.EntryID
	}{
		"one entry":    {16, 11},
		"half trimmed": {21, 19},
		"trimmed":      {21, 28},
		"more entries": {36, 28},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.divergeWithoutTimeline(func() { f.appendLast(c.last - 15) }, c.trim)
				f.recoverOnFirst()
				f.awaitRecovery()
				f.Append(f.at, f.desc(), "later")
				f.settle()
				f.want(engine.ReadRequest{Local: true, Aside: true, From: 11}, 11, c.last)
			})
		})
	}
}

// If it has the record's last entry, it can tell that the record is not its own.
func TestCopyWithoutTimelineIgnoresRecord(t *testing.T) {
	for _, trim := range []replication.EntryID{11, 28, 36} {
		t.Run(fmt.Sprint("trim to ", trim), func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.divergeWithoutTimeline(func() {
					f.texts = append(f.texts, "own")
					f.Append(f.at, f.desc(), "own")
					f.append(25)
				}, trim)
				f.recoverOnFirst()
				f.awaitRecovery()
				f.wantFrom(1)
				f.wantDispute()
			})
		})
	}
}

// Snapshots that have never run need a void copy only for a trim of their local entries, which may not have been meant for
// them. The owner of the archive needs none at all: it may lack the space.
func TestVoidCopyAfterMissedTrim_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, c := range map[string]struct {
		site  timeline.Site
		trim  int
		keeps bool
	}{
		"of evicted entries":          {elsewhere, 5, false},
		"of local entries":            {elsewhere, 15, true},
		"of local entries, and owned": {controltest.FirstSite, 15, false},
		"of all entries, and owned":   {controltest.FirstSite, 28, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.evict(10)
				f.keepLocal(state.NoLimit)
				f.append(10)
				f.settle()
				startCopy := f.saveDisks()
				f.evict(10)
				f.trim(replication.EntryID(c.trim))
				f.settle()
				texts := f.texts
				f.killAll()
				f.startNextAt(c.site)
				startCopy()
				f.texts = texts
				f.recoverOnFirst()
				f.wantFrom(c.trim)
				if keeps := f.engine().Replicas.HasCopy(f.desc().ID); keeps != c.keeps {
					t.Errorf("the survivor keeps a copy: %v", keeps)
				}
			})
		})
	}
}

// An adoption must not make a recovery trust the records that it has yet to read.
func TestNoAdoptionBeforeRecordsAreRead_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 3, func(t *testing.T, f *fixture) {
		f.divergeWithoutTimeline(func() { f.appendLast(5) }, 28)
		f.RecoverOn(0, 1)
		f.Open(0)
		f.at = 0
		f.desc() // waits for the catalog
		if err := f.adopt(); !errors.Is(err, archive.ErrRecovering) {
			t.Errorf("the adoption returns %v", err)
		}
	})
}

// A survivor that has missed an adoption must take the records that its cluster has written since.
func TestRecoveryOfCopyFindsOwnRecords(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.restartAt(elsewhere)
		f.settle()
		f.Kill(0)
		f.must(f.adopt())
		f.evict(10)
		f.recoverOnFirst()
		f.wantFrom(1)
	})
}

// A recovery on other machines includes what the original has archived so far. If the original goes on, an adoption
// must not discard that.
func TestRehearsalCannotAdopt_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, more := range map[string]func(*fixture){
		"nothing":  func(*fixture) {},
		"entries":  func(f *fixture) { f.evict(10) },
		"a stream": func(f *fixture) { f.archiveAnother() },
		"a trim":   func(f *fixture) { f.trim(15) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.evict(10)
				startCopy := f.saveDisks()
				f.evict(10)
				f.settle()
				seen, texts := f.damage(f.store.Names("/records/")[0], slices.Clone), f.texts
				more(f)
				f.settle()
				f.killAll()
				goOn := f.hide("/records/")
				seen()
				f.startNextAt(elsewhere)
				startCopy()
				f.texts = texts
				f.recoverOnFirst()
				f.awaitRecovery()
				f.wantFrom(1)
				goOn()
				if err := f.adopt(); errors.As(err, new(*archive.RivalError)) != (name != "nothing") {
					t.Errorf("the adoption returns %v", err)
				}
			})
		})
	}
}

// A stream that was dropped after a recovery leaves a record at a former location. That is no sign of a copy.
func TestOwnRecordAfterRecovery(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		other := f.archiveAnother()
		f.Kill(0)
		f.recoverOnFirst()
		f.deleteAtOnce()
		f.moveTo("second")
		_, err := f.Catalogs[0].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: other.Ref()})
		f.must(err)
		f.settle()
		f.moveTo("first")
		f.Kill(0)
		f.startNextAt(rebooted)
		f.Start(0)
		f.evict(10)
		f.must(f.adopt())
	})
}
