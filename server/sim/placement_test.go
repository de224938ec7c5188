package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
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

// A small stream must leave full disks, even if they have its majority.
func TestSmallStreamLeavesFullDisks(t *testing.T) {
	with := calm(5, equal)
	with.consumed = true
	stageScene(t, with, func(s *scene) {
		d, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "s"})
		s.must(err)
		writer, full := s.claim(1), d.Config.Members[:2]
		s.append(writer)
		for _, n := range full {
			s.world.hostOf(n).room.Store(uint32(node.RoomLow))
		}
		s.await("the stream has left", func() bool { return !slices.ContainsFunc(full, s.stream().Config.Has) })
		s.append(writer)
	})
}

// A program that begins with IF NOT EXISTS must start while there are too few nodes for a new stream.
func TestExistingStreamIsNotPlaced(t *testing.T) {
	with := calm(3, equal)
	with.repair = time.Second
	stageScene(t, with, func(s *scene) {
		create := func(name string) error {
			_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: name, Replicas: 3, IfNotExists: true})
			return err
		}
		s.must(create("s"))
		s.crash(3)
		s.elapse(5 * time.Second)
		s.must(create("s"))
		if create("new") == nil {
			s.Error("two nodes have taken three replicas")
		}
	})
}

// The home region must outlast a crash of all nodes, and the majorities must arrive there with their entries.
func TestMajoritiesMoveHome(t *testing.T) {
	stageScene(t, calm(6, equal), func(s *scene) {
		all := []int{1, 2, 3, 4, 5, 6}
		s.crash(all...)
		s.elapse(time.Second)
		for i, h := range s.world.hosts {
			h.self.Region = [...]string{"eu", "us"}[i/3]
		}
		s.start(all...)
		s.elapse(10 * time.Second)
		_, _, err := s.on(1).catalog.Statements.CreateStream(s.Context(), state.CreateRequest{Name: "s"})
		s.must(err)
		for i, home := range []string{"us", "eu"} {
			s.append(s.claim(1))
			s.must(s.on(1).catalog.Statements.SetHome(s.Context(), home))
			s.crash(all...)
			s.start(all...)
			s.elapse(10 * time.Second)
			atHome := func(n replication.NodeID) bool { return s.world.hostOf(n).self.Region == home }
			s.await("the majorities are in "+home, func() bool {
				return s.stream().Config.Majority(atHome) && s.world.newest().System().Majority(atHome)
			})
			if got, _, err := s.on(1).read(s.Context(), "s", true); len(got) != i+1 || err != nil {
				s.Fatalf("%d entries are left: %v", len(got), err)
			}
		}
	})
}
