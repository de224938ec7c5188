package archiver_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// runRestore starts a test after the first node has archived 30 entries of a stream "s", which has no name yet. The
// store was away for a while meanwhile.
func runRestore(t *testing.T, test func(*fixture, *catalog.Restore)) {
	enginetest.Run(t, func(t *testing.T) {
		f := &fixture{Archived: controltest.NewArchived(t, 3)}
		f.store = f.Store("first")
		r, err := f.Catalogs[0].Statements.BeginRestore(f.Ctx, state.CreateRequest{Name: "s", Options: state.Options{Lease: state.LeaseMin}}, nil)
		f.must(err)
		var e replication.Entry
		log, err := f.engine().Replicas.Import(r.ID, e)
		f.must(err)
		objects, err := f.Archives[0].Import(f.Ctx, r, e, controltest.ArchiveScale.ObjectBytes)
		f.must(err)
		defer objects.Close()
		f.store.Away.Store(true)
		time.AfterFunc(200*time.Millisecond, func() { f.store.Away.Store(false) })
		for range 30 {
			e.ID++
			e.Term, e.GroupEnd, e.Data = 1, e.ID%5 == 0, fmt.Appendf(nil, "%04d", e.ID)
			e.Seal(e.Chain)
			f.texts = append(f.texts, string(e.Data))
			f.must(log.Skip(e))
			f.must(objects.Add(&e))
		}
		f.must(log.Finish(f.Ctx, r.RaiseTerm(1, time.Now())))
		f.must(objects.Finish(f.Ctx))
		test(f, r)
	})
}

// audit returns the damage that a node finds in the archive.
func (f *fixture) audit() (found []archive.Run) {
	a, err := f.Archives[f.at].Audit(f.Ctx, f.desc().ID)
	f.must(err)
	for {
		r, ok, err := a.Next(f.Ctx)
		f.must(err)
		if !ok {
			return found
		}
		if r.Damage != nil {
			found = append(found, r)
		}
	}
}

// A stream that was restored into the archive must have a record before its name (A2), and then be like any other.
func TestRestoreIntoArchive(t *testing.T) {
	runRestore(t, func(f *fixture, r *catalog.Restore) {
		if records := f.store.Names("/records/"); len(records) != 1 || len(f.objects()) != 3 {
			f.T.Fatalf("the archive has %q and %q", records, f.objects())
		}
		_, err := r.Finish(f.Ctx)
		f.must(err)
		f.Await("the other members", func() bool { return !f.desc().Restoring })
		f.awaitLocal(31)
		f.wantFrom(1)
		f.evict(10)
		f.wantFrom(1)
		if found := f.audit(); found != nil {
			f.T.Fatal(found)
		}
	})
}

// The objects of an abandoned restore must not stay for ever.
func TestAbandonedRestoreIsSwept(t *testing.T) {
	runRestore(t, func(f *fixture, r *catalog.Restore) {
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, time.Second))
		r.Abandon()
		f.Await("an empty archive", func() bool { return len(f.objects())+len(f.store.Names("/records/")) == 0 })
	})
}

// A stream must not get its name if the cluster has given up the location of its entries.
func TestRestoreOutlivesItsLocation(t *testing.T) {
	runRestore(t, func(f *fixture, r *catalog.Restore) {
		f.must(f.Archives[0].Reset(f.Ctx, archive.Departure{}))
		if _, err := r.Finish(f.Ctx); err == nil {
			f.T.Fatal("the stream is restored without its archive")
		}
	})
}

// An audit must find each kind of damage, although the cache has the entries.
func TestAuditFindsDamage(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.wantFrom(1)
		for kind, how := range damages {
			for last, name := range map[replication.EntryID]string{20: f.objects()[1], 0: f.store.Names("/records/")[0]} {
				undo := f.damage(name, how)
				if found := f.audit(); len(found) != 1 || found[0].Last != last {
					t.Errorf("%s %s: found %v", kind, name, found)
				}
				undo()
			}
		}
	})
}
