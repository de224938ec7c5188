package state

import (
	"reflect"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// ask applies a statement about the members of stream s.
func (m *model) ask(to Placement) Desc {
	m.t.Helper()
	d := m.stream()
	next, err := m.fold.now.Moved(d, to, View{})
	if err != nil {
		m.t.Fatal(err)
	}
	if place, changes := PlaceChange(d, next, to); changes {
		m.apply(&StreamAltered{ID: d.ID, Place: place})
	}
	return m.stream()
}

func (m *model) stream() Desc {
	d, _ := m.fold.now.Stream("s")
	return d
}

func (m *model) refill() []Change {
	t := m.fold.now.topology(m.view())
	t.refill(new(replication.StreamID))
	return t.steps
}

// reverted returns a cluster whose stream s was on some nodes, until a statement asked for others. That was reverted.
func reverted(t *testing.T, on []replication.NodeID, to Placement) (m *model, before, asked Desc) {
	m = newModel(t, 5, 0)
	m.apply(&StreamCreated{Name: "s", Members: on})
	before, asked = m.stream(), m.ask(to)
	m.apply(asked.with(asked.Config.Old, nil).Step(""))
	saved, err := decodeFold(m.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	m.fold = saved
	return m, before, asked
}

var requests = map[string]struct {
	on []replication.NodeID
	to Placement
}{
	"more replicas":  {[]replication.NodeID{1}, Placement{Replicas: 3}},
	"the default":    {[]replication.NodeID{1}, Placement{Reset: true}},
	"more members":   {[]replication.NodeID{1}, Placement{Members: []string{"n0001", "n0004", "n0005"}}},
	"other members":  {[]replication.NodeID{1}, Placement{Members: []string{"n0004"}}},
	"fewer replicas": {[]replication.NodeID{1, 2, 3}, Placement{Replicas: 1}},
}

// A statement whose change was reverted must not look complete, and is carried out once its nodes are back.
func TestRevertedRequestIsRetried(t *testing.T) {
	for name, c := range requests {
		m, _, asked := reverted(t, c.on, c.to)
		if factor := m.fold.now.Factor(m.stream()); m.lacking() == nil || factor < len(asked.Config.Members) {
			t.Errorf("%s: %q are listed, and the replication factor is %d", name, m.lacking(), factor)
		}
		down := View{Down: func(replication.NodeID) bool { return true }}
		if steps := m.fold.now.Plan(down, &m.from); steps != nil {
			t.Errorf("%s: it is tried again while the nodes are down", name)
		}
		for _, step := range m.fold.now.Plan(View{}, &m.from) {
			m.apply(step)
		}
		m.apply(m.stream().with(m.stream().Config.Members, nil).Step(""))
		d := m.stream()
		if len(d.Config.Members) != len(asked.Config.Members) || d.Pinned && !slices.Equal(d.Config.Members, asked.Config.Members) {
			t.Errorf("%s: the stream has %v", name, d.Config)
		}
		if m.lacking() != nil || d.PendingMove.Members != nil {
			t.Errorf("%s: it is not over: %+v", name, d)
		}
	}
}

// A move must not count as complete on its old members because its new one is lost, and no other node is there yet.
func TestRequestWaitsForNode(t *testing.T) {
	m := newModel(t, 2, 0)
	m.apply(&StreamCreated{Name: "s", Members: []replication.NodeID{1}})
	asked := m.ask(Placement{Members: []string{"n0002"}})
	m.apply(asked.with(asked.Config.Old, nil).Step(""))
	m.away[2] = true
	if steps := m.refill(); steps != nil || m.lacking() == nil {
		t.Fatalf("the plan is %+v, and %q are listed", steps, m.lacking())
	}
	m.join(3, "n3")
	m.apply(m.refill()[0])
	if d := m.stream(); !slices.Equal(d.Config.Members, []replication.NodeID{3}) {
		t.Errorf("the stream has %v", d.Config)
	}
}

// CANCEL ends a request, reverted or not, and so does a statement that asks for what the stream has.
func TestRequestIsCancelled(t *testing.T) {
	cancel := func(m *model) {
		back, err := m.fold.now.MovedBack(m.stream())
		if err != nil {
			t.Fatal(err)
		}
		m.apply(back.Step("s"))
	}
	for name, c := range requests {
		for how, end := range map[string]func(*model){
			"CANCEL":              cancel,
			"CANCEL during a try": func(m *model) { m.apply(m.fold.now.Plan(View{}, &m.from)[0]); cancel(m) },
			"a statement":         func(m *model) { d := m.ask(Placement{Replicas: len(c.on)}); m.apply(d.with(c.on, nil).Step("")) },
		} {
			m, before, _ := reverted(t, c.on, c.to)
			end(m)
			if d := m.stream(); m.lacking() != nil || !slices.Equal(d.Config.Members, c.on) || !reflect.DeepEqual(d.placement(), before.placement()) {
				t.Errorf("%s, after %s: %+v", name, how, d)
			}
		}
	}
}

// A stream that was to grow when there are nodes must stay as it is once a statement says so.
func TestStatementLowersFactor(t *testing.T) {
	m := newModel(t, 3, 0)
	m.apply(&StreamCreated{Name: "s", Members: []replication.NodeID{1}, Replicas: replicasDefault})
	if d := m.ask(Placement{Replicas: 1}); m.fold.now.Factor(d) != 1 {
		t.Errorf("the replication factor is %d", m.fold.now.Factor(d))
	}
}

// More replicas of the catalog are listed as missing from the statement on, also while their nodes are down.
func TestCatalogLacksRequestedReplicas(t *testing.T) {
	m := newModel(t, 3, 0)
	m.join(4, "n4")
	m.join(5, "n5")
	m.apply(&SystemSized{Replicas: 5})
	if names := m.lacking(); !slices.Equal(names, []string{SystemName}) {
		t.Errorf("%q lack replicas", names)
	}
}
