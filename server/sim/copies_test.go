package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/replication"
)

// createWritten creates "s" with three entries and no writer.
func (s *scene) createWritten(members ...int) replication.StreamID {
	id := s.create(time.Second, members...).ID
	writer := s.claim(members[0])
	for range 3 {
		s.append(writer)
	}
	s.release(writer)
	for _, n := range members { // one may learn of the stream only after its writer has left
		s.await("each member has the entries", func() bool { return s.tail(n, id) == 3 })
	}
	s.elapse(time.Second)
	return id
}

// A new member that has copied all entries counts as their verification. That says nothing about a member that is down.
func TestCopyWaitsForAllMembers(t *testing.T) {
	stageScene(t, calm(4, allNear), func(s *scene) {
		id := s.createWritten(1, 2, 3)
		s.crash(3)
		s.moveAndWait(2, 3, 4)
		former := s.on(1).engine
		if former.Replicas.Hosts(id) || !former.Replicas.HasCopy(id) {
			s.Fatalf("n1 has no copy set aside while n3 is down, in %s", s.world.describe(s.stream().Config))
		}
		s.start(3)
		s.await("n1 has deleted its copy", func() bool { return !former.Replicas.HasCopy(id) })
	})
}

// The members of a recovered stream are complete, but there are too few nodes for all of its replicas.
func TestCopyWaitsForAllReplicas(t *testing.T) {
	stageScene(t, calm(6, allNear), func(s *scene) {
		id := s.createWritten(1, 2, 3, 4, 5, 6)
		s.crash(4, 5, 6)
		s.recoverFrom(1, 2, 3)
		s.start(4)
		s.elapse(20 * time.Second)
		returned := s.on(4).engine
		if !returned.Replicas.HasCopy(id) {
			s.Fatalf("n4 has deleted its copy in %s", s.world.describe(s.stream().Config))
		}
		s.start(5, 6)
		s.await("n4 has deleted its copy", func() bool { return !returned.Replicas.HasCopy(id) })
	})
}

// A node that was down during a DROP must delete its replica, and not just set it aside.
func TestStartDeletesDroppedStream(t *testing.T) {
	stageScene(t, calm(3, allNear), func(s *scene) {
		id := s.createWritten(1, 2, 3)
		s.crash(3)
		_, err := s.on(1).catalog.Statements.Drop(s.Context(), catalog.DropRequest{Ref: s.stream().Ref()})
		s.must(err)
		s.start(3)
		<-s.on(3).catalog.CaughtUp()
		if e := s.on(3).engine; slices.Contains(e.Replicas.Stored(), id) || e.Replicas.HasCopy(id) {
			s.Error("n3 still has the dropped stream")
		}
	})
}
