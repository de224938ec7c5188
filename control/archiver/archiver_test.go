package archiver_test

import (
	"errors"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/tools/longtest"
)

// Readers must not notice where the archive ends and the local part begins, with or without a replica on their node.
func TestOneStream(t *testing.T) {
	run(t, 4, func(t *testing.T, f *fixture) {
		f.evict(100)
		f.keepLocal(state.NoLimit)
		f.append(20)
		f.wantFrom(1)
		f.want(engine.ReadRequest{From: 37, To: 103}, 37, 103)

		d := f.desc()
		all := engine.ReadRequest{Stream: d.ID, Config: d.Config, From: 1, To: 120}
		scan, err := f.engine().Read(f.Ctx, all)
		f.must(err)
		defer scan.Close()
		for previous := int64(0); scan.Next(f.Ctx); previous = scan.Entry().AppendedAt {
			if e := scan.Entry(); e.AppendedAt > previous {
				if first, err := f.engine().FirstSince(f.Ctx, all, e.AppendedAt); first != e.ID {
					t.Errorf("the time of entry %d finds entry %d, %v", e.ID, first, err)
				}
			}
		}
	})
}

// One entry costs the index and a frame, and nothing the second time.
func TestRequestsForOneEntry(t *testing.T) {
	run(t, 4, func(t *testing.T, f *fixture) {
		f.evict(50)
		f.want(engine.ReadRequest{From: 1, To: 1}, 1, 1)
		var traffic archive.Traffic
		f.Ctx = archive.WithTraffic(f.Ctx, &traffic)
		f.want(engine.ReadRequest{From: 33, To: 33}, 33, 33)
		if gets, lists := traffic.Gets.Load(), traffic.Lists.Load(); gets != 2 || lists != 0 {
			t.Errorf("%d reads and %d listings", gets, lists)
		}
	})
}

// A quiet stream must not make an object for every trickle.
func TestOneObjectForEachPeriod(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.keepLocal(time.Second)
		for range 16 {
			f.Append(0, f.desc(), "x")
			<-time.After(250 * time.Millisecond)
		}
		if n := len(f.objects()); n == 0 || n > 4 {
			t.Errorf("%d objects in four periods", n)
		}
	})
}

// A trim hides archived entries at once. Objects go later, and only if they have no entry that is kept.
func TestTrimAndDrop(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.append(10)
		f.trim(4)
		f.evict(35)
		f.wantFrom(4)
		f.trim(25)
		f.wantFrom(25)
		_, err := f.read(engine.ReadRequest{From: 24})
		if e := catalogtest.WantKind(t, err, engine.KindTrimmed); e.First != 25 {
			t.Errorf("the first entry is said to be %d", e.First)
		}
		d, before := f.desc(), len(f.objects())
		if base, err := f.engine().Beginning(f.Ctx, d.ID, d.Config); base.ID != 24 || base.Chain == 0 {
			t.Errorf("the stream begins after %v, %v", base.Position(), err)
		}
		f.settle()
		if len(f.objects()) != before {
			t.Fatal("objects are deleted before their time")
		}
		f.must(f.Archives[0].SetDeleteAfter(f.Ctx, time.Second))
		f.Await("fewer objects", func() bool { return len(f.Catalogs[0].Snapshot().Garbage()) == 0 && len(f.objects()) < before })
		f.Kill(2) // to empty its cache
		f.Start(2)
		f.wantFrom(25)

		catalogtest.WantKind(t, f.Archives[0].Reset(f.Ctx, archive.Departure{}), engine.KindInvalid)
		_, err = f.Catalogs[0].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "s"}})
		f.must(err)
		f.Await("an empty archive", func() bool { return len(f.objects())+len(f.store.Names("/records/")) == 0 })
		f.must(f.Archives[0].Reset(f.Ctx, archive.Departure{}))
	})
}

// A trim of evicted entries disturbs no reader that has pinned them, until their objects are deleted.
func TestPinOutlastsTrimOfObjects(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(45)
		pin, err := f.engine().Pins.Take(f.Ctx, engine.ReadRequest{Stream: f.desc().ID, Config: f.desc().Config})
		f.must(err)
		f.trim(25)
		f.wantFrom(25)
		for _, descending := range []bool{false, true} {
			if got, err := f.read(engine.ReadRequest{Pin: pin, Descending: descending}); err != nil || len(got) != int(pin.Commit) {
				t.Errorf("descending %v: %d of %d entries, %v", descending, len(got), pin.Commit, err)
			}
		}
	})
}

// retention_bytes counts archived entries, and must not take those that have left the members for too many.
func TestRetentionCountsObjects(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(100)
		f.keepLocal(state.NoLimit)
		f.append(5)
		f.set(state.Options{Retention: state.Retention{Bytes: 1 << 20}})
		f.settle()
		f.wantFrom(1)
		f.set(state.Options{Retention: state.Retention{Bytes: f.desc().Archived.Bytes / 2}})
		f.Await("a trim", func() bool { return f.desc().Extent().First > 1 })
		if first := f.desc().Extent().First; first < 41 || first > 71 {
			t.Errorf("half of the bytes begin with entry %d", first)
		}
	})
}

// While the store is away, appends go on, nothing is evicted, reads of the archive fail, and retention works.
func TestOutage(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(20)
		f.store.Away.Store(true)
		f.append(20)
		f.Await("findings", func() bool { return f.finds(archive.Unreachable) && f.finds(archive.Behind) })
		_, err := f.read(engine.ReadRequest{})
		catalogtest.WantKind(t, err, engine.KindIO)
		f.want(engine.ReadRequest{From: 21}, 21, 40)

		f.set(state.Options{Retention: state.Retention{Age: time.Second}})
		f.awaitLocal(41)
		f.set(state.Options{Retention: state.Retention{Age: state.NoLimit}})
		f.store.Away.Store(false)
		f.evict(10)
		f.wantFrom(41)
		f.Await("no findings", func() bool { return !f.finds(archive.Unreachable) && !f.finds(archive.Behind) })
	})
}

// A damaged object fails the reads that need it, and no others, until it is put back.
func TestDamageAfterEviction_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, how := range damages {
		t.Run(name, func(t *testing.T) {
			run(t, 4, func(t *testing.T, f *fixture) {
				f.evict(30)
				object := f.objects()[1]
				undo := f.damage(object, how)
				_, err := f.read(engine.ReadRequest{})
				detail := catalogtest.WantKind(t, err, engine.KindCorrupt).Detail
				if !strings.Contains(detail, "entries 11 to 20") || !strings.Contains(detail, path.Dir(object)) {
					t.Errorf("the error does not name the object: %s", detail)
				}
				f.want(engine.ReadRequest{To: 10}, 1, 10)
				f.want(engine.ReadRequest{From: 21}, 21, 30)
				f.settle()
				if !f.finds(archive.Damaged) {
					t.Error("there is no finding")
				}
				undo()
				f.wantFrom(1)
				f.Await("no finding", func() bool { return !f.finds(archive.Damaged) })
			})
		})
	}
}

// An object that is damaged between its upload and its eviction is written again.
func TestDamageBeforeEviction_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, how := range damages {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(t *testing.T, f *fixture) {
				f.append(100)
				f.keepLocal(time.Hour)
				f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 30 })
				f.settle()
				f.damage(f.objects()[1], how)
				f.keepLocal(time.Millisecond)
				f.awaitLocal(101)
				f.wantFrom(1)
			})
		})
	}
}

// After a move, the former location is needed no more.
func TestMove(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(200)
		f.must(f.Archives[1].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{}))
		f.append(20)
		f.Await("one location", func() bool { return len(f.Catalogs[1].Snapshot().Archive().Locations) == 1 })
		f.store.Away.Store(true)
		f.awaitLocal(221)
		f.wantFrom(1)
	})
}

// A location is refused unless all nodes can use it, and no other cluster does.
func TestRefusedLocations(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		refused := func(url, why string) {
			err := f.Archives[0].Set(f.Ctx, state.Location{URL: url}, archive.Departure{})
			if !errors.As(err, new(*archive.SetupError)) || !strings.Contains(err.Error(), why) || f.Catalogs[0].Snapshot().Archive().Newest != 1 {
				t.Errorf("%s: %v", url, err)
			}
		}
		f.Store("away").Away.Store(true)
		refused("away", "does not answer")
		f.must(f.Store("taken").Put(f.Ctx, "archive.json", []byte(`{"Format":1,"Cluster":"1234"}`)))
		refused("taken", "another cluster")
		f.Kill(2)
		refused("fine", "node n3")
	})
}

// A quiet stream's objects must move on from a location that was forced.
func TestMoveAfterForce(t *testing.T) {
	run(t, 1, func(t *testing.T, f *fixture) {
		f.evict(30)
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "first", Endpoint: "another address"}, archive.Departure{Force: true}))
		f.settle()
		catalogtest.WantKind(t, f.Archives[0].Set(f.Ctx, state.Location{URL: "first/in", Endpoint: "another address"}, archive.Departure{}), engine.KindInvalid)
		f.must(f.Archives[0].Set(f.Ctx, state.Location{URL: "second"}, archive.Departure{}))
		f.Await("one location", func() bool { return len(f.Catalogs[0].Snapshot().Archive().Locations) == 1 })
		if len(f.store.Names("moved")) != 1 || len(f.Store("second").Names("moved")) != 0 {
			t.Error("only the former location should tell a restore of the move")
		}
		f.store.Away.Store(true)
		f.wantFrom(1)
	})
}
