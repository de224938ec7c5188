package state

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

func (m *model) lacking() (names []string) {
	for _, d := range m.fold.now.topology(View{}).lacking() {
		names = append(names, d.Name)
	}
	return names
}

// The streams of a single node lack nothing until there is a second one.
func TestLackingOnceThereIsNode(t *testing.T) {
	m := newModel(t, 1, 1)
	if names := m.lacking(); names != nil {
		t.Errorf("on one node, %q lack replicas", names)
	}
	m.join(2, "n2")
	if names := m.lacking(); !slices.Equal(names, []string{"s0"}) {
		t.Errorf("on two nodes, %q lack replicas", names)
	}
}

// A recovered stream lacks replicas although there is no node for them, until a statement makes it do with what it has.
func TestLackingAfterRecovery(t *testing.T) {
	m := newModel(t, 3, 1)
	d, _ := m.fold.now.Stream("s0")
	recovered := d.survivedBy([]replication.NodeID{1}, d.Config.Number+1)
	m.fold.replace(&d, &recovered)
	m.apply(&NodeChanged{ID: 2, State: NodeDropped})
	m.apply(&NodeChanged{ID: 3, State: NodeDropped})
	if names := m.lacking(); !slices.Equal(names, []string{"s0"}) {
		t.Fatalf("%q lack replicas", names)
	}
	d, _ = m.fold.now.Stream("s0")
	next, err := m.fold.now.Moved(d, Placement{Replicas: 1}, View{})
	if err != nil {
		t.Fatal(err)
	}
	m.apply(&StreamAltered{ID: d.ID, Place: &PlaceAltered{From: d.Config.Number, Members: next.Config.Members}})
	m.apply(next.with(next.Config.Members, nil).Step(""))
	if names := m.lacking(); names != nil {
		t.Errorf("after the statement, %q lack replicas", names)
	}
}

// A statement that gives no number of replicas must not leave a stream with the one that it has for want of nodes.
func TestFactorOutlastsStatement(t *testing.T) {
	for _, to := range []Placement{{Reset: true}, {}} {
		m := newModel(t, 1, 1)
		d, _ := m.fold.now.Stream("s0")
		next := d
		if to.Reset { // it was made with one replica
			next.Recovery.TargetReplicas = 0
			m.fold.replace(&d, &next)
			d, _ = m.fold.now.Stream("s0")
		} else { // its one replica moves, as for other regions
			m.join(2, "n2")
			next = d.with([]replication.NodeID{2}, d.Config.Members)
		}
		place, changes := PlaceChange(d, next, to)
		m.apply(&StreamAltered{ID: d.ID, Place: place})
		if d, _ = m.fold.now.Stream("s0"); !changes || d.Recovery.TargetReplicas != replicasDefault {
			t.Errorf("%+v: the stream is to get %d replicas; a change: %v", to, d.Recovery.TargetReplicas, changes)
		}
	}
}

// A new stream does without nodes that are absent for long, unless one disk alone would then acknowledge its entries.
func TestNewStreamAvoidsSingleMember(t *testing.T) {
	m := newModel(t, 3, 0)
	m.away[3] = true
	if d := m.create(CreateRequest{Name: "two"}); len(d.Config.Members) != 2 {
		t.Errorf("with one node absent, the members are %v", d.Config.Members)
	}
	m.away[2] = true
	if d := m.create(CreateRequest{Name: "three"}); len(d.Config.Members) != 3 {
		t.Errorf("with two nodes absent, the members are %v", d.Config.Members)
	}
}

// A drain must not hide that a stream lacks a replica.
func TestLackingBesideDrainedNode(t *testing.T) {
	m := newModel(t, 1, 1)
	m.join(2, "n2")
	m.apply(&NodeChanged{ID: 2, State: NodeDraining})
	if names := m.lacking(); !slices.Equal(names, []string{"s0"}) {
		t.Errorf("%q lack replicas", names)
	}
}

// A drain must not cost a stream a replica. Drained nodes get only those for which there is no other node, and lose
// them when there is one.
func TestDefaultReplicasBesideDrainedNodes(t *testing.T) {
	m := newModel(t, 5, 0)
	single := m.create(CreateRequest{Name: "single", Members: []string{"n0001"}})
	for _, n := range []replication.NodeID{3, 4, 5} {
		m.apply(&NodeChanged{ID: n, State: NodeDraining})
	}
	s, v := &m.fold.now, View{Down: func(n replication.NodeID) bool { return n == 3 || n == 5 }}
	want := []replication.NodeID{1, 2, 4}
	if members, err := s.Place(Desc{Name: "new"}, Placement{}, v); !slices.Equal(members, want) {
		t.Errorf("a new stream gets %v: %v", members, err)
	}
	if members, err := s.Place(single, Placement{Reset: true}, v); !slices.Equal(members, want) {
		t.Errorf("RESET gives %v: %v", members, err)
	}
	if members, err := s.Place(single, Placement{Replicas: 3}, v); err == nil {
		t.Errorf("three replicas on two active nodes are %v", members)
	}
	m.create(CreateRequest{Name: "s"})
	m.join(6, "n6")
	m.runPlans()
	if d, _ := m.fold.now.Stream("s"); !slices.Equal(d.Config.Members, []replication.NodeID{1, 2, 6}) {
		t.Errorf("with another node, the stream has %v", d.Config)
	}
}

// RESET (replicas) must not shrink a stream whose members were started again in another region.
func TestResetKeepsReplicas(t *testing.T) {
	m := newModel(t, 3, 1)
	d, _ := m.fold.now.Stream("s0")
	d.Regions, m.fold.now.nodes[0].Region = []string{"here"}, "here"
	if members, err := m.fold.now.Place(d, Placement{Reset: true}, View{}); err == nil {
		t.Errorf("the stream gets %v", members)
	}
}

// A drain must not lower the number of the catalog's replicas that a statement has set.
func TestDrainKeepsSystemReplicas(t *testing.T) {
	m := newModel(t, 5, 0)
	m.apply(&SystemSized{Replicas: 5})
	m.runPlans()
	m.apply(&NodeChanged{ID: 5, State: NodeDraining})
	m.runPlans()
	if system := m.fold.now.system; len(system.Members) != 5 {
		t.Errorf("the catalog has %v", system)
	}
}
