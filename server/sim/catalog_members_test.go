package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// After a crash of all nodes, one may reach none that has saved the move of the catalog. A node that has only heard of
// the move must pass it on.
func TestMoveOfCatalogIsPassedOn(t *testing.T) {
	stageScene(t, calm(7, equal), func(s *scene) {
		s.crash(6, 7)
		s.must(s.on(1).catalog.Statements.SizeSystem(s.Context(), 3))
		s.await("the catalog has moved", func() bool { c := s.world.newest().System(); return c.Old == nil && len(c.Members) == 3 })
		s.elapse(5 * time.Second)
		moved := s.world.newest().System()
		member := s.world.hostOf(moved.Members[0]).index + 1
		s.crash(1, 2, 3, 4, 5)
		s.deafen(7, member)
		s.start(member, 6, 7)
		s.await("n7 knows of the move", func() bool { return s.on(7).engine.Moved(replication.SystemStream) == moved.Number })
		if caughtUp(s.on(6).catalog) {
			s.Error("n6 has read the move from the catalog's log")
		}
	})
}

// A new member of the catalog is down from the beginning of the move to its end. When it is back, there is no majority
// without it. So it must make its replica before it has read the catalog.
func TestMemberMissesWholeMoveOfCatalog(t *testing.T) {
	with := calm(3, equal)
	with.joining = 1
	stageScene(t, with, func(s *scene) {
		s.join(4)
		s.crash(3)
		s.host(3).loseDisk()
		_, err := s.on(1).catalog.Statements.ChangeNode(s.Context(), "n3", state.NodeDropped, true)
		s.must(err)
		s.await("the move has begun", func() bool { return s.world.newest().System().Old != nil })
		if s.on(4).engine.Replicas.Hosts(replication.SystemStream) {
			s.Fatal("n4 has heard of the move")
		}
		s.crash(4)
		s.await("the move has ended", func() bool { return s.world.newest().System().Old == nil })
		s.elapse(5 * time.Second)
		s.crash(2)
		s.start(4)
		s.create(time.Second, 1)
	})
}

// A node that has missed a move of the catalog must find the new members as soon as the old ones refuse it. A leader that
// moves its claim to that node has no time for a timeout.
//
// The node also learns of the move when the network resends the blocked entries of its scan. So the links come back at
// several points between two resends, and at one of them the entries come too late to help.
func TestClaimAfterMissedMoveOfCatalog(t *testing.T) {
	for phase := time.Duration(0); phase < sendAgain; phase += roundTrip {
		t.Run(phase.String(), func(t *testing.T) { claimAfterMissedMove(t, phase) })
	}
}

func claimAfterMissedMove(t *testing.T, phase time.Duration) {
	stageScene(t, calm(7, equal), func(s *scene) {
		s.create(time.Second, 1, 2, 3)
		s.elapse(time.Second)
		cutAt, mend := time.Now(), cutOff(s.host(7))
		s.must(s.on(1).catalog.Statements.SizeSystem(s.Context(), 3))
		s.await("the catalog has moved", func() bool { c := s.world.newest().System(); return c.Old == nil && len(c.Members) == 3 })
		s.elapse(sendAgain - time.Since(cutAt)%sendAgain + phase)
		mend()
		moved, known := s.world.newest().System().Number, make(chan replication.ConfigNumber, 1)
		time.AfterFunc(5*roundTrip, func() { known <- s.on(7).engine.Moved(replication.SystemStream) })
		s.claim(7)
		if got := <-known; got < moved {
			s.Errorf("after the refusals, n7 knows configuration %d, want %d", got, moved)
		}
	})
}
