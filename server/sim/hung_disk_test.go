package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

func (s *scene) dropStream() {
	s.Helper()
	_, err := s.on(1).catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: state.Ref{Name: "s"}})
	s.must(err)
}

func (s *scene) moveFully(members ...int) {
	s.Helper()
	s.move(members...)
	s.await("the move has ended", func() bool { return s.stream().Config.Old == nil })
	s.elapse(3 * time.Second)
}

// mustFollowCatalog demands that a node has the newest catalog within two seconds.
func (s *scene) mustFollowCatalog(n int) {
	s.Helper()
	_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "later"})
	s.must(err)
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Second)
	defer cancel()
	_, err = s.on(n).catalog.Refresh(ctx)
	s.must(err)
}

func (s *scene) mustSettle() {
	s.Helper()
	w := s.world
	if left := w.within(healing, func() []string { return append(w.differ(), w.unsettled()...) }); len(left) > 0 {
		s.Fatal(left)
	}
}

// Each of these changes makes n3 write to its disk, which hangs. n3 must follow the catalog all the same, and finish the
// work when its disk is back, or after a crash.
func TestCatalogOutlastsHungDisk(t *testing.T) {
	for name, change := range map[string]func(*scene){
		"drop":          (*scene).dropStream,
		"move_and_back": func(s *scene) { s.moveFully(1, 2); s.moveFully(1, 2, 3) },
		"move_and_drop": func(s *scene) { s.moveFully(1, 2); s.dropStream() },
		"recovery": func(s *scene) {
			defer cutOff(s.host(2))()
			defer cutOff(s.host(3))()
			s.elapse(silentFor)
			s.recoverFrom(1)
		},
		"catalog_moves": func(s *scene) {
			s.join(5)
			s.await("the catalog has moved", func() bool { c := s.world.newest().System(); return c.Old == nil && c.Has(nodeID(4)) })
		},
		"many_changes": func(s *scene) {
			for i := range 30 {
				lease := state.Options{Lease: time.Duration(2+i) * time.Second}
				_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: "s", Options: lease})
				s.must(err)
			}
		},
	} {
		for _, end := range []string{"resumes", "crashes"} {
			t.Run(name+"/"+end, func(t *testing.T) {
				with := calm(5, allNear)
				with.save = 11
				if name == "catalog_moves" {
					with.hosts, with.joining = 4, 1
				}
				stageScene(t, with, func(s *scene) {
					s.createWritten(1, 2, 3)
					resume := s.host(3).hangDisk()
					defer resume()
					change(s)
					s.mustFollowCatalog(3)
					if end == "crashes" {
						s.crash(3)
						resume()
						s.start(3)
					}
					resume()
					s.mustSettle()
				})
			})
		}
	}
}

// The first thing that hangs on n3 is the deletion of a replica, so no batch of writes ever begins. n3 must notice that
// all the same, and read from the other members: the entries of its own writer, and those that only they can tell it of.
func TestReadBehindHungDeletion(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		s.createWritten(1, 2, 3)
		other, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "other"})
		s.must(err)
		writer := s.claim(3)
		s.elapse(time.Second)
		defer s.host(3).hangDisk()()
		s.must(s.on(3).engine.Replicas.Delete(other.ID)) // a DROP would first make n3 write to the catalog
		s.append(writer)

		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		if entries, _, err := writer.read(ctx, "s", false); err != nil || len(entries) != 4 {
			s.Errorf("n3 reads %d of 4 entries: %v", len(entries), err)
		}

		s.release(writer)
		remote := s.claim(1)
		defer s.release(remote)
		s.append(remote)
		ctx, cancel = context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		if _, err := s.on(3).engine.WaitCommit(ctx, s.stream().ID, s.stream().Config, 4); err != nil {
			s.Errorf("a follower on n3 misses the entry of n1: %v", err)
		}
	})
}

// A follower has waited on n3 for long when the disk hangs. n3 cannot store its promise to the next writer, so no entry
// arrives there to wake the follower.
func TestIdleTailNoticesHungDisk(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		id := s.createWritten(1, 2, 3)
		ctx, cancel := context.WithCancel(s.Context())
		defer cancel()
		woken := make(chan error, 1)
		go func() {
			_, err := s.on(3).engine.WaitCommit(ctx, id, s.stream().Config, 3)
			woken <- err
		}()
		s.elapse(70 * time.Second)
		defer s.host(3).hangDisk()()
		writer := s.claim(1)
		defer s.release(writer)
		s.append(writer)
		time.AfterFunc(time.Second, cancel)
		s.must(<-woken)
	})
}

// The deletion of a dropped stream is overdue, while other writes succeed. If n3 saved its catalog now, it would never see
// the DROP again after a crash, and would keep the replica for ever.
func TestSaveWaitsForOverdueDrop(t *testing.T) {
	with := calm(3, allNear)
	with.save = 1
	stageScene(t, with, func(s *scene) {
		id := s.createWritten(1, 2, 3)
		defer s.on(3).engine.Upkeep.Lock(id)()
		s.dropStream()
		s.elapse(3 * time.Second)
		s.crash(3)
		s.start(3)
		s.mustSettle()
	})
}

// n3 shows a recovery before its copy is frozen on the disk. If it reported its copies then, it would seem to have none,
// and the stream would go on without the entries.
func TestRecoveryWaitsForHungSurvivor(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		id := s.createWritten(1, 2, 3)
		resume := s.host(3).hangDisk()
		defer resume()
		s.must(s.on(3).engine.Replicas.Freeze(id))
		time.AfterFunc(100*time.Millisecond, resume)
		n3 := s.host(3).self.ID
		copies := s.on(1).catalog.Copies.At(s.Context(), s.world.newest(), []replication.NodeID{n3}, []replication.StreamID{id})
		if list := copies[n3][id]; len(list) != 1 || list[0].Tail != 3 {
			s.Errorf("n3 reports %+v", copies)
		}
	})
}

// n3 misses a whole claim of a stream that has long been quiet. It must fetch the entry as soon as its links are back.
func TestThirdCopyAfterOutage(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		id := s.createWritten(1, 2, 3)
		s.elapse(50 * time.Second)
		mend := cutOff(s.host(3))
		s.elapse(9 * time.Second)
		writer := s.claim(1)
		s.append(writer)
		s.release(writer)
		s.elapse(time.Second)
		mend()
		s.elapse(time.Second)
		if tails := []replication.EntryID{s.tail(1, id), s.tail(2, id), s.tail(3, id)}; slices.Min(tails) != 4 {
			s.Errorf("the replicas end at %v", tails)
		}
	})
}

// n3 writes the stream, and knows that its disk hangs. A join asks for the ends of its streams several times, so no
// question may wait for that disk again.
func TestReadsSkipHungDisk(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		s.createWritten(1, 2, 3)
		writer := s.claim(3)
		defer s.release(writer)
		defer s.host(3).hangDisk()()
		s.append(writer)
		s.elapse(node.StallTime)
		target := engine.Target{Stream: s.stream().ID, Config: s.stream().Config}
		for i, level := range []engine.Consistency{engine.Recent, engine.Fresh, engine.Linearizable} {
			s.append(writer)
			began := time.Now()
			end, err := writer.engine.Ends.Find(s.Context(), level, target)
			if took := time.Since(began); err != nil || int(end.Commit) != 5+i || took >= node.StallTime/2 {
				s.Errorf("at level %d, the stream ends at %d after %v: %v", level, end.Commit, took, err)
			}
		}
	})
}
