package archiver_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A node without the mount must not be left with an archive of its own, which a recovery would take for the real one.
func TestRefusedLocationIsNoArchive(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.Kill(2)
		err := f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{})
		if left := f.Store("second").Names("archive.json"); err == nil || len(left) > 0 {
			t.Errorf("the result is %v, and the store has %v", err, left)
		}
	})
}

// Nothing is evicted unless an object and its record have reached the archive intact.
func TestBadWrites(t *testing.T) {
	for _, c := range []struct {
		name, folder string
		archived     replication.EntryID
		unmount      bool
	}{
		{"wrong object", "/entries/", 0, false},
		{"wrong record", "/records/", 10, false},
		{"record below the mount point", "/records/", 10, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.store.BeforePut(func(name string, data []byte) {
					switch {
					case !strings.Contains(name, c.folder):
					case c.unmount:
						_ = f.store.Remove(f.Ctx, "archive.json") // the store is not away
					default:
						data[0]++
					}
				})
				f.append(10)
				f.keepLocal(time.Millisecond)
				f.Await("a finding", func() bool { return f.finds(archive.Behind) || !f.localIs(f.desc(), 1) })
				f.settle()
				if d := f.desc(); !f.localIs(d, 1) || d.Extent().Last.ID > c.archived {
					t.Errorf("entries are evicted, or too many are archived: %+v", d.Extent())
				}
			})
		})
	}
}

// A node without the mount may have written the same object below its mount point. Reading that one shows nothing.
func TestUnmountedNodeVerifiesNothing(t *testing.T) {
	for mounted, name := range []string{"n1", "n2", "n3"} { // the stream's id decides which of them archives it
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.evict(10)
				f.Unmounted[(mounted+1)%3].Store(true)
				f.Unmounted[(mounted+2)%3].Store(true)
				f.append(10)
				f.settle()
				if last := f.desc().Extent().Last.ID; last != 10 {
					t.Errorf("the entries up to %d are archived", last)
				}
				f.Unmounted[(mounted+1)%3].Store(false)
				f.awaitLocal(21)
			})
		})
	}
}

// A restore must not skip a stream whose DROP was undone by a recovery of the catalog.
func TestRevivedStreamIsNotDropped(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		f.Kill(0)
		_, err := f.Catalogs[1].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.Await("the mark", func() bool { return len(f.store.Names("dropped")) == 1 })
		f.recoverOnFirst()
		f.Await("a later record", func() bool { return !f.holding(f.ownTimeline()).Dropped })
		f.wantFrom(1)
	})
}

// recoverOnFirst loses the second and the third node, and recovers the catalog on the first, which is down.
func (f *fixture) recoverOnFirst() {
	f.Kill(1)
	f.Kill(2)
	f.RecoverOn(0, 1, 2)
	f.Open(0)
	f.at = 0
	f.Await("the stream", func() bool { return !f.desc().IsRecovering() })
}

// A node that cannot read the catalog afresh must not take a later beginning of its replica for a trim.
func TestEvictionIsNotTakenForTrim(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		d := f.desc()
		f.Kill(0)
		f.Kill(1)
		ctx, cancel := context.WithTimeout(f.Ctx, 100*time.Millisecond)
		defer cancel()
		if a, err := f.Archives[2].Resolve(ctx, d.ID, 11); err == nil {
			t.Errorf("the stream is said to begin with entry %d", a.First)
		}
	})
}

// An intact object with other entries than the stream's must not pass for a copy of them.
func TestObjectOfAnotherHistory(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.append(5)
		d, service := f.desc(), f.Archives[f.at]
		st, err := service.Stream(f.Ctx, f.Catalogs[f.at].Snapshot(), d)
		f.must(err)
		w, e := object.NewWriter(object.Header{Stream: d.ID}, object.FrameBytes), replication.Entry{ID: 1, Term: 1, GroupEnd: true}
		e.Seal(0)
		f.must(w.Add(&e))
		name, data := w.Finish()
		f.must(st.Folder.Put(f.Ctx, name, data))
		if err := service.Verify(f.Ctx, st, name); err == nil || !strings.Contains(err.Error(), "not that of the stream") {
			t.Errorf("the verdict is %v", err)
		}
	})
}

// A recovered catalog that has missed a move must not take the objects back to a location that is about to be deleted.
func TestRecoveredCatalogFindsMove(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		second := state.Location{ID: 2, URL: "second"}
		change := func(action state.ArchiveAction) {
			_, err := f.Catalogs[1].Propose(f.Ctx, "alter", &state.ArchiveChanged{Action: action, Location: second})
			f.must(err)
		}
		for _, name := range append(f.store.Names("/sites/"), "archive.json") { // what Set writes
			data, err := f.store.Get(f.Ctx, name)
			f.must(errors.Join(err, f.Store(second.URL).Put(f.Ctx, name, data)))
		}
		change(state.IntroduceLocation)
		f.must(f.Catalogs[1].AwaitSavedOn(f.Ctx, f.Nodes[0].Peer.ID, f.Catalogs[1].Snapshot().Version()))
		f.Kill(0)
		change(state.UseLocation)
		f.Await("one location", func() bool { return len(f.Catalogs[1].Snapshot().Archive().Locations) == 1 })
		f.recoverOnFirst()
		if current := f.Catalogs[0].Snapshot().Archive().Current; current != second.ID {
			t.Errorf("the archive is at location %d", current)
		}
	})
}

// An operator who raises archive_delete_after must stop a sweep that has begun with the former value.
func TestDelayRaisedDuringSweep(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, time.Microsecond))
		f.store.BeforePut(func(name string, _ []byte) {
			if strings.Contains(name, "dropped") {
				_ = f.Archives[0].SetDeleteAfter(f.Ctx, time.Hour) // a failure shows below
			}
		})
		_, err := f.Catalogs[0].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.Await("the sweep", func() bool { return f.Catalogs[0].Snapshot().Archive().Grace() == time.Hour })
		f.settle()
		if len(f.objects()) == 0 {
			t.Error("the objects are deleted")
		}
	})
}

// The original of a clone may delete a stream's record with its objects. The clone archives its entries again, and must
// not evict them without a record, or no restore would find them.
func TestRecordIsRepairedBeforeEviction(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		spoil := func(folder string) { // that holds up the eviction
			f.store.BeforePut(func(name string, data []byte) {
				if strings.Contains(name, folder) {
					data[0]++
				}
			})
		}
		spoil("/records/")
		f.append(10)
		f.keepLocal(time.Millisecond)
		f.Await("the object", func() bool { return f.desc().Extent().Last.ID == 10 })
		f.settle()
		f.hide("/entries/")
		f.hide("/records/")
		spoil("/entries/")
		f.Await("the record", func() bool { a := f.desc().Archived; return a.Recorded == a.Revision })
		f.awaitLocal(1)
		spoil("nothing")
		f.hide("/entries/")
		f.hide("/records/")
		f.awaitLocal(11)
		if records := f.store.Names("/records/"); len(records) != 1 {
			t.Errorf("the entries are evicted, and the records are %q", records)
		}
		f.wantFrom(1)
	})
}
