package archiver_test

import (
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

// recoverFrom recovers the stream from some nodes that have just started.
func (f *fixture) recoverFrom(nodes ...int) {
	f.T.Helper()
	<-time.After(5 * time.Second) // until the others have connected to them again
	var survivors []replication.NodeID
	for _, i := range nodes {
		survivors = append(survivors, f.Nodes[i].Peer.ID)
	}
	_, err := f.Catalogs[f.at].Statements.RecoverStream(f.Ctx, f.desc(), survivors)
	f.must(err)
}

// A survivor that ends before the archive may have the last copy of entries whose object is gone.
func TestSurvivorKeepsWhatArchiveLacks_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost ", lost), func(t *testing.T) {
			run(t, 5, func(t *testing.T, f *fixture) {
				f.append(5)
				f.AwaitCopied(f.desc().ID, f.desc().Config, 5)
				f.Kill(0)
				f.evict(25)
				f.Kill(1)
				f.Kill(2)
				if lost {
					f.damage(f.objects()[0], damages["altered frame"])
				}
				f.Start(0)
				f.recoverFrom(0)
				f.append(10)
				f.AwaitComplete(f.at, "s", 3)
				f.settle()
				f.at = 0
				if !lost {
					if f.engine().Replicas.HasCopy(f.desc().ID) {
						t.Error("a copy is kept without a reason")
					}
					return
				}
				f.want(engine.ReadRequest{Local: true, Aside: true, From: 1, To: 5}, 1, 5)
			})
		})
	}
}

// A survivor that is behind must not make the other one give up entries whose objects cannot be read back.
func TestSurvivorCatchesUpWithTheOther_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 7, func(t *testing.T, f *fixture) {
		f.at = 1
		f.Move("s", "n1", "n2", "n5", "n6", "n7") // the catalog keeps its majority
		f.append(5)
		f.AwaitCopied(f.desc().ID, f.desc().Config, 5)
		f.Kill(0)
		f.append(95)
		f.keepLocal(time.Hour)
		f.Await("full objects", func() bool { return f.desc().Extent().Last.ID >= 30 })
		f.settle()
		f.Kill(4)
		f.Kill(5)
		f.Kill(6)
		f.store.Away.Store(true)
		f.Start(0)
		f.recoverFrom(0, 1)
		f.append(5)
		<-time.After(10 * time.Second)
		f.wantFrom(1)
	})
}

// A former member that returns after its entries were evicted may have the last copy of them. It must keep that copy,
// also if it takes long to read the catalog.
func TestFormerMemberKeepsWhatArchiveLacks_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, delay := range []time.Duration{0, 20 * time.Second} {
		t.Run(fmt.Sprint("catalog after ", delay), func(t *testing.T) {
			run(t, 4, func(t *testing.T, f *fixture) {
				f.append(5)
				d := f.desc()
				f.AwaitCopied(d.ID, d.Config, 5)
				f.Kill(0)
				_, err := f.Catalogs[f.at].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: []string{"n2", "n3", "n4"}}})
				f.must(err)
				f.Await("the new members", func() bool { return f.desc().Config.Old == nil })
				f.evict(25)
				undo := f.damage(f.objects()[0], damages["deleted"])
				f.Nodes[0].Start()
				<-time.After(delay)
				f.Open(0)
				<-time.After(20 * time.Second)
				if !f.Nodes[0].Engine.Replicas.HasCopy(d.ID) {
					t.Fatal("the last copy is deleted")
				}
				undo()
				f.Await("the end of the copy", func() bool { return !f.Nodes[0].Engine.Replicas.HasCopy(d.ID) })
			})
		})
	}
}

// A recovered catalog learns from the records of streams and columns that it has missed.
func TestRecoveredCatalogFindsStreamsAndColumns(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		columns := []state.Column{{Name: "a", Type: 25, Typmod: -1}, {Name: "b", Type: 25, Typmod: -1}}
		create := func(name string) state.Desc {
			d, _, err := f.Catalogs[f.at].Statements.CreateStream(f.Ctx, state.CreateRequest{
				Name: name, Schema: &state.Schema{Columns: columns[:1]},
				Options: state.Options{Lease: state.LeaseMin, Local: state.Retention{Age: time.Millisecond}},
			})
			f.must(err)
			return d
		}
		known := create("known")
		f.settle()
		f.Kill(0)
		_, err := f.Catalogs[f.at].Statements.AlterColumns(f.Ctx, catalog.ColumnsRequest{Name: "known", Add: columns[1:]})
		f.must(err)
		missed, dropped := create("missed"), create("dropped")
		for _, d := range []state.Desc{known, missed, dropped} {
			f.Append(f.at, d, "x", "y")
		}
		f.Await("the records", func() bool { return len(f.store.Names("/records/")) == 3 })
		_, err = f.Catalogs[f.at].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: dropped.Ref()})
		f.must(err)
		f.settle()
		f.recoverOnFirst()
		f.Await("all streams", func() bool { _, waits := f.Catalogs[0].Snapshot().AwaitsRemaining(); return !waits })
		s := f.Catalogs[0].Snapshot()
		for id, names := range map[replication.StreamID]int{known.ID: 2, missed.ID: 1} {
			d, ok := s.StreamByID(id)
			if !ok || d.Schema == nil || len(d.Schema.Columns) != names || !d.Archives() || d.Recovery.TargetReplicas != 3 {
				t.Fatalf("stream %d is %+v", id, d)
			}
			f.Append(0, d, "z")
			if got := f.Read(0, d); !slices.Equal(got, []string{"x", "y", "z"}) {
				t.Errorf("%s has %q", d.Name, got)
			}
		}
		if s.Has(dropped.ID) {
			t.Error("the dropped stream is back")
		}
	})
}

// A recovery must not issue archived ids again, whether its survivor is behind or has no copy at all.
func TestSurvivorEndsBeforeArchive_Slow(t *testing.T) {
	longtest.Slow(t)
	for name, survivor := range map[string]int{"behind": 0, "no copy": 3} {
		t.Run(name, func(t *testing.T) {
			run(t, 5, func(t *testing.T, f *fixture) {
				f.append(5)
				f.AwaitCopied(f.desc().ID, f.desc().Config, 5)
				f.Kill(0)
				f.evict(25)
				f.Kill(1)
				f.Kill(2)
				f.Start(0)
				f.recoverFrom(survivor)
				f.append(10)
				f.wantFrom(1)
				f.AwaitComplete(f.at, "s", 3)
				f.awaitLocal(41)
				f.wantFrom(1)
			})
		})
	}
}

// A recovered catalog that has missed all archiving learns of it from the records.
func TestRecoveredCatalogFindsArchive(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.append(5)
		f.settle()
		f.Kill(0)
		f.evict(25)
		f.Kill(1)
		f.Kill(2)
		f.store.Away.Store(true)
		f.recoverAndWait()
		f.store.Away.Store(false)
		f.Await("the stream", func() bool { return !f.desc().IsRecovering() })
		f.append(5)
		f.wantFrom(1)
	})
}

// A recovered catalog must not take the timelines that it has missed for those of a copy.
func TestRecoveredCatalogOwnsArchive(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		f.Kill(0)
		f.must(f.Archives[1].Ownership.Begin(f.Ctx, f.ownTimeline()))
		f.evict(10)
		f.recoverOnFirst()
		f.evict(10)
		f.wantFrom(1)
		f.wantStanding(timeline.Owned)
	})
}

// A recovered catalog must not take later objects for lost while their record can be put back.
func TestRecoveryWaitsForMissingRecord(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		f.Kill(0)
		f.evict(10)
		f.settle()
		f.Kill(1)
		f.Kill(2)
		undo := f.damage(f.store.Names("/records/")[0], damages["deleted"])
		f.recoverAndWait()
		undo()
		f.Await("the stream", func() bool { return !f.desc().IsRecovering() })
		f.wantFrom(1)
	})
}

// recoverAndWait recovers the catalog on the first node, and checks that the stream waits for the archive.
func (f *fixture) recoverAndWait() {
	f.T.Helper()
	f.RecoverOn(0, 1, 2)
	f.Open(0)
	f.at = 0
	f.desc() // waits for the catalog
	f.Await("a finding", func() bool {
		return f.finds(archive.Unreachable) || f.finds(archive.Undecided) || !f.desc().IsRecovering()
	})
	<-time.After(3 * time.Second)
	if !f.desc().IsRecovering() {
		f.T.Fatal("the stream has resumed")
	}
}

// A catalog that has missed a RECOVER FROM must not go on with the copies that this has given up: the archive has other
// entries under their ids.
func TestRecoveredCatalogFindsRecovery_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, archived := range []int{10, 50} {
		t.Run(fmt.Sprint(archived, " entries"), func(t *testing.T) {
			run(t, 7, func(t *testing.T, f *fixture) {
				f.Move("s", "n3", "n6", "n7")
				f.at = 1
				f.append(5)
				f.settle()
				f.Kill(2)
				f.Append(f.at, f.desc(), slices.Repeat([]string{"lost"}, 25)...)
				f.settle()
				f.Kill(5)
				f.Kill(6)
				f.Start(2)
				<-time.After(5 * time.Second) // until it has caught up with the catalog
				f.Kill(0)
				f.recoverFrom(2)
				f.evict(archived)
				f.settle()
				for _, lost := range []int{1, 2, 3, 4} {
					f.Kill(lost)
				}
				f.RecoverOn(0, 1, 2, 3, 4)
				f.Open(0)
				f.Start(5)
				f.Start(6)
				f.at = 0
				f.Await("the stream", func() bool { return !f.desc().IsRecovering() })
				f.AwaitComplete(0, "s", 3)
				f.append(5)
				f.wantFrom(1)
				f.settle()
				if d := f.desc(); !f.Nodes[5].Engine.Replicas.HasCopy(d.ID) || d.Surviving(state.Position{Entry: 30}) > 5 {
					t.Errorf("the void copy is gone, or a consumer would skip entries after the rewinds %v", d.Rewinds)
				}
			})
		})
	}
}

// A survivor that has missed an eviction follows the other one's, and may have the last copy of those entries. That the
// members have its later entries does not make that copy needless.
func TestSecondSurvivorKeepsWhatArchiveLacks_Slow(t *testing.T) {
	longtest.Slow(t)
	run(t, 7, func(t *testing.T, f *fixture) {
		f.at = 1
		f.Move("s", "n1", "n2", "n5", "n6", "n7")
		f.append(95)
		f.AwaitCopied(f.desc().ID, f.desc().Config, 95)
		f.settle()
		f.Kill(0)
		f.set(state.Options{Local: state.Retention{Bytes: int64(controltest.ArchiveScale.ObjectBytes)}})
		f.Await("an eviction", func() bool { local, _ := f.engine().Tiers.Local(f.desc().ID); return local.First > 10 })
		f.settle()
		f.Kill(4)
		f.Kill(5)
		f.Kill(6)
		f.Kill(1)
		f.damage(f.objects()[0], damages["deleted"])
		f.at = 2
		f.Start(0)
		<-time.After(5 * time.Second)
		f.must(f.Nodes[0].Engine.Replicas.Freeze(f.desc().ID)) // as after walle recover, before it can hear of the eviction
		f.Start(1)
		f.recoverFrom(0, 1)
		f.Start(4)
		f.AwaitComplete(f.at, "s", 5)
		<-time.After(5 * time.Second)
		f.at = 0
		f.want(engine.ReadRequest{Local: true, Aside: true, From: 1, To: 10}, 1, 10)
	})
}

// If a record is lost for good, an operator must be able to go on without deleting any file.
func TestRecoveryGivesUpDamagedRecord(t *testing.T) {
	run(t, 3, func(t *testing.T, f *fixture) {
		f.evict(10)
		f.settle()
		f.killAll()
		f.damage(f.store.Names("/records/")[0], damages["cut off"])
		f.recoverAndWait()
		f.choose(f.ownTimeline(), true)
		f.evict(10)
		f.wantFrom(1)
	})
}
