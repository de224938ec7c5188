package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication/node"
)

// A new member stops copying while its disk still takes appends, whatever the planner knows: here it knows no sizes.
// The move can be cancelled when the disk is full, and ends when there is room.
func TestCopyPausesBeforeAppends(t *testing.T) {
	with := calm(4, equal)
	with.consumed = true // so that disks can fill
	stageScene(t, with, func(s *scene) {
		d, writer := s.create(time.Second, 1), s.claim(1)
		s.append(writer)
		s.append(writer)
		s.release(writer)
		s.host(4).tight.Store(true)
		s.elapse(noticeRoom)
		writer = s.claim(1)
		pause := func() {
			_, err := s.on(1).catalog.Statements.AlterStream(s.Context(), catalog.AlterRequest{Name: d.Name, Place: &state.Placement{Members: s.names(4)}})
			s.must(err)
			s.elapse(20 * time.Second)
			s.append(writer)
			if s.stream().Config.Old == nil {
				s.Fatalf("the move has ended with %v", s.stream().Config)
			}
		}
		pause()
		s.world.setRoom(node.RoomLow)
		_, err := s.on(1).catalog.Statements.CancelMove(s.Context(), d.Ref(), nil)
		s.must(err)
		s.await("n4 has deleted its part", func() bool { e := s.on(4).engine; return !e.Replicas.Hosts(d.ID) && !e.Replicas.HasCopy(d.ID) })
		s.world.setRoom(node.RoomEnough)
		pause()
		s.host(4).tight.Store(false)
		s.await("the move has ended", func() bool { return !s.stream().Config.Has(d.Config.Members[0]) })
	})
}

// After a restart of all nodes, none writes the catalog. A node that gets room must get its share all the same.
func TestBalanceWithoutWriterOfCatalog(t *testing.T) {
	with := calm(4, equal)
	with.consumed = true
	stageScene(t, with, func(s *scene) {
		s.host(4).tight.Store(true)
		s.elapse(5 * time.Second)
		for i := range 4 {
			_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: fmt.Sprint("s", i)})
			s.must(err)
		}
		s.elapse(5 * time.Second)
		s.crash(1, 2, 3, 4)
		s.start(1, 2, 3, 4)
		s.elapse(20 * time.Second)
		n4, _ := s.world.newest().Node("n4")
		if s.world.newest().StreamsOn(n4.ID) > 0 {
			s.Fatal("a node without room has got replicas")
		}
		s.host(4).tight.Store(false)
		s.elapse(30 * time.Second)
		s.await("n4 has its share", func() bool { return s.world.newest().StreamsOn(n4.ID) == 3 })
	})
}
