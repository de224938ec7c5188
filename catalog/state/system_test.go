package state

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

func (m *model) join(id replication.NodeID, name string) {
	m.t.Helper()
	m.apply(&NodeAnnounced{Node: Node{ID: id, Name: name, Newest: VersionNewest}})
}

// A change whose new member was dropped would wait for its copy for ever.
func TestPlanTakesBack(t *testing.T) {
	m := newModel(t, 3, 1)
	m.join(4, "n4")
	d, _ := m.fold.now.Stream("s0")
	m.apply(d.with([]replication.NodeID{1, 2, 4}, d.Config.Members).Step(""))
	m.apply(&NodeChanged{ID: 4, State: NodeDropped})
	m.runPlans()
	if d, _ = m.fold.now.Stream("s0"); d.Config.Old != nil || !slices.Equal(d.Config.Members, []replication.NodeID{1, 2, 3}) {
		t.Errorf("the stream has %v", d.Config)
	}
}

// The replica of a dead node must be replaced even if another member is drained and has to stay.
func TestPlanKeepsDrainedMember(t *testing.T) {
	m := newModel(t, 3, 1)
	m.apply(&NodeChanged{ID: 2, State: NodeDraining})
	m.apply(&NodeChanged{ID: 3, State: NodeDropped})
	m.join(4, "n4")
	m.runPlans()
	if d, _ := m.fold.now.Stream("s0"); !slices.Equal(d.Config.Members, []replication.NodeID{1, 2, 4}) {
		t.Errorf("the stream has %v", d.Config)
	}
}

// With five nodes all of them have a replica of the system stream. One of them must still be able
// to leave.
func TestPlanShrinksSystemStream(t *testing.T) {
	m := newModel(t, 5, 0)
	m.apply(&NodeChanged{ID: 1, State: NodeDraining})
	m.runPlans()
	if system := m.fold.now.system; system.Has(1) || len(system.Members) != 3 {
		t.Errorf("the system stream has %v", system)
	}
}

// When nodes join, the system stream gets five replicas, however many nodes have formed the cluster.
func TestPlanGrowsSystemStream(t *testing.T) {
	for _, founders := range []int{1, 3, 5} {
		m := newModel(t, founders, 0)
		for i := range replication.NodeID(founders) {
			if i > 1 {
				m.apply(&NodeChanged{ID: i + 1, State: NodeDropped})
			}
		}
		for i := range 5 {
			m.runPlans()
			m.join(replication.NodeID(10+i), fmt.Sprint("m", i))
		}
		m.runPlans()
		if got := m.fold.now.system.Members; len(got) != 5 {
			t.Errorf("founded by %d nodes, the system stream has the members %v", founders, got)
		}
	}
}

// The system stream must not grow while nodes may still be joining.
func TestPlanWaitsBeforeGrowth(t *testing.T) {
	m := newModel(t, 3, 0)
	m.join(10, "m1")
	m.join(11, "m2")
	for _, young := range []bool{true, false} {
		if _, grows := m.fold.now.topology(View{Young: young}).placeSystem(); grows == young {
			t.Errorf("young %v: it grows: %v", young, grows)
		}
	}
}

// A statement sets the number of the system stream's replicas, in both directions, and the saved catalog keeps it.
func TestPlanSizesSystemStream(t *testing.T) {
	m := newModel(t, 7, 0)
	for _, replicas := range []int{3, 7, 1, 2, 0} {
		m.apply(&SystemSized{Replicas: replicas})
		var err error
		if m.fold, err = decodeFold(m.fold.Encode()); err != nil {
			t.Fatal(err)
		}
		m.runPlans()
		if got := m.fold.now.system.Members; len(got) != cmp.Or(replicas, 5) {
			t.Errorf("with %d replicas set, the system stream has the members %v", replicas, got)
		}
	}
}

// A fifth node that is down takes no replica. It must not keep the system stream on a node that is drained.
func TestPlanMovesSystemStreamWhileNodeIsDown(t *testing.T) {
	m := newModel(t, 3, 0)
	for id := range replication.NodeID(3) {
		m.join(4+id, fmt.Sprint("m", id))
	}
	m.apply(&NodeChanged{ID: 1, State: NodeDraining})
	d, ok := m.fold.now.topology(View{Down: func(n replication.NodeID) bool { return n == 6 }}).placeSystem()
	if !ok || len(d.Config.Members) != 3 || slices.Contains(d.Config.Members, 1) {
		t.Errorf("the system stream gets %v", d.Config)
	}
}

// What a statement is told about a node must not change the catalog, nor count replicas twice.
func TestLeaving(t *testing.T) {
	m := newModel(t, 6, 40)
	before := m.fold.Snapshot()
	held := before.Replicas(1)
	leaving := before.AfterDrain(View{}, 1).Moves
	if len(leaving) != held {
		t.Errorf("%d streams leave a node with %d replicas", len(leaving), held)
	}
	for _, d := range leaving {
		if d.Config.Old == nil || slices.Contains(d.Config.Members, 1) {
			t.Errorf("%s would have %v", d.Name, d.Config)
		}
	}
	if before.StateOf(1) != NodeActive || before.Replicas(1) != held {
		t.Error("the snapshot has changed")
	}
}

// A change to fewer replicas must keep the members that are connected. The system stream would otherwise stall whenever
// the planner tries the change, and a stream would wait for the node that is down.
func TestShrinkKeepsConnectedMembers(t *testing.T) {
	for down := replication.NodeID(1); down <= 3; down++ {
		for replicas := 1; replicas <= 2; replicas++ {
			m := newModel(t, 3, 1)
			v := View{Down: func(n replication.NodeID) bool { return n == down }}
			m.apply(&SystemSized{Replicas: replicas})
			system, _ := m.fold.now.topology(v).placeSystem()
			stream, _ := m.fold.now.Stream("s0")
			stream, err := m.fold.now.Moved(stream, Placement{Replicas: replicas}, v)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range []Desc{system, stream} {
				if len(d.Config.Members) != replicas || slices.Contains(d.Config.Members, down) {
					t.Errorf("node %d is down, and %s gets %v", down, d.Name, d.Config)
				}
			}
		}
	}
}

// The system stream must not move to members of which a majority is down.
func TestSystemStreamWaitsForConnectedMajority(t *testing.T) {
	m := newModel(t, 3, 0)
	m.join(4, "n4")
	m.apply(&NodeChanged{ID: 1, State: NodeDraining})
	m.apply(&SystemSized{Replicas: 2})
	v := View{Down: func(n replication.NodeID) bool { return n >= 3 }}
	if d, _ := m.fold.now.topology(v).placeSystem(); d.Config.Old != nil && slices.ContainsFunc(d.Config.Members, v.Down) {
		t.Errorf("nodes 3 and 4 are down, and the system stream gets %v", d.Config)
	}
}
