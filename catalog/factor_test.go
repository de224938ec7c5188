package catalog

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

func (m *model) lacking() (names []string) {
	for d := range m.fold.now.lacking(view{}) {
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
	m.apply(&nodeChanged{ID: 2, State: NodeDropped})
	m.apply(&nodeChanged{ID: 3, State: NodeDropped})
	if names := m.lacking(); !slices.Equal(names, []string{"s0"}) {
		t.Fatalf("%q lack replicas", names)
	}
	d, _ = m.fold.now.Stream("s0")
	next, err := m.fold.now.moved(d, Placement{Replicas: 1}, view{})
	if err != nil {
		t.Fatal(err)
	}
	m.apply(&streamAltered{ID: d.ID, Place: &placeAltered{From: d.Config.Number, Members: next.Config.Members}})
	m.apply(next.with(next.Config.Members, nil).step(""))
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
			next.Recovery.Replicas = 0
			m.fold.replace(&d, &next)
			d, _ = m.fold.now.Stream("s0")
		} else { // its one replica moves, as for other regions
			m.join(2, "n2")
			next = d.with([]replication.NodeID{2}, d.Config.Members)
		}
		place, changes := placeChange(d, next, to)
		m.apply(&streamAltered{ID: d.ID, Place: place})
		if d, _ = m.fold.now.Stream("s0"); !changes || d.Recovery.Replicas != replicasDefault {
			t.Errorf("%+v: the stream is to get %d replicas; a change: %v", to, d.Recovery.Replicas, changes)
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

// CREATE STREAM warns by this factor, so a drain must not lower it.
func TestFactorWithoutDrains(t *testing.T) {
	m := newModel(t, 1, 1)
	m.join(2, "n2")
	m.fold.now.nodes[1].state = NodeDraining
	d, _ := m.fold.now.Stream("s0")
	if with, without := m.fold.now.Factor(d), m.fold.now.FactorWithoutDrains(d); with != 1 || without != 2 {
		t.Errorf("the factor is %d, and %d without drains; want 1 and 2", with, without)
	}
}
