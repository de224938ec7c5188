package sim

import (
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// DROP NODE without FORCE must fail if the node gets a replica after the statement has looked.
func TestDroppedNodeGetsReplica(t *testing.T) {
	stageScene(t, calm(6, equal), func(s *scene) {
		mend := s.deafen(2, 6) // the statement waits for the list of n6's void copies
		dropped := s.world.calls.start("DROP NODE", func() {
			if _, err := s.on(2).catalog.Statements.ChangeNode(s.Context(), "n6", state.NodeDropped, false); engine.KindOf(err) != engine.KindNodeInUse {
				s.Errorf("DROP NODE: %v. The node has the only replica of a stream", err)
			}
		})
		s.elapse(4 * roundTrip)
		s.create(time.Second, 6)
		mend()
		<-dropped
	})
}

// The cluster refuses to drop a drained node with a void copy. The simulator's operator must keep the node, and not try
// for ever.
func TestOperatorKeepsRefusedNode(t *testing.T) {
	stageScene(t, calm(7, equal), func(s *scene) {
		s.create(time.Second, 5, 6, 7)
		writer := s.claim(7)
		s.append(writer)
		s.crash(5)
		s.append(writer)
		s.crash(6, 7)
		s.start(5)
		s.recoverFrom(5)
		o := s.operator()
		o.setState(s.host(7), state.NodeDraining)
		s.start(7)
		s.await("n7 is drained", func() bool { return s.world.newest().Drained(s.host(7).self.ID) && caughtUp(s.on(7).catalog) })
		dropped := make(chan bool, 1)
		s.world.calls.start("the operator", func() { dropped <- o.remove(s.host(7)) })
		s.await("the operator has given up", func() bool { return len(dropped) > 0 })
		if <-dropped {
			s.Error("n7 is dropped with the only copy of entry 2")
		}
	})
}

// A node may hear of its own DROP before the operator has turned it off. Then it ends by itself, and the simulator must
// not take that for a fault.
func TestNodeHearsOfOwnDrop(t *testing.T) {
	stageScene(t, calm(6, equal), func(s *scene) {
		o, h := s.operator(), s.host(6)
		o.setState(h, state.NodeDraining)
		p := h.running()
		s.world.calls.start("the operator", func() { o.remove(h) })
		s.await("the operator has asked for the DROP", h.leaving.Load)
		p.fatal(&catalog.RefusedError{}) // the answer may take longer to reach the operator than the news to reach n6
		s.await("n6 is turned off", func() bool { return s.world.isLost(h.self.ID) })
	})
}
