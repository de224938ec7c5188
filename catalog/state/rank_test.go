package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// Majorities on one host are mended, and balance makes no new ones.
func TestRankSpreadsOverHosts(t *testing.T) {
	m := zoned(t, "//h1", "//h1", "//h2", "//h2", "//h3", "//h3")
	for i := range 12 { // balance has no reason to move these
		m.put(fmt.Sprint("a", i), 0, 1, 2, 3)
		m.put(fmt.Sprint("b", i), 0, 4, 5, 6)
	}
	m.runPlans()
	for d := range m.fold.now.Streams() {
		for host, n := range d.Config.Members {
			if int(n-1)/2 != host {
				t.Fatalf("%s is on %v", d.Name, d.Config.Members)
			}
		}
	}
	if fewest, most := m.loads(); most-fewest > 2 {
		t.Errorf("nodes have from %d to %d replicas", fewest, most)
	}
}

// A forgotten label does not make a region or a zone. A whole site without labels still is one.
func TestRankOfUnlabelledNodes(t *testing.T) {
	for _, c := range []struct {
		zones []string
		want  int // replicas on the first node
	}{
		{[]string{"", "eu/a", "eu/b", "eu/c"}, 0},
		{[]string{"eu//1", "eu/a/2", "eu/a/3", "eu/b/4", "eu/b/5"}, 0},
		{[]string{"eu//1", "eu/a/2", "eu/a/2", "eu/b/3", "eu/b/3"}, 10}, // the only third host
		{[]string{"", "eu/a", "eu/b"}, 10},
		{[]string{"", "", "eu/a", "eu/b", "us/a", "us/b"}, 5},
	} {
		m := zoned(t, c.zones...)
		for i := range 10 {
			m.create(CreateRequest{Name: fmt.Sprint("s", i)})
		}
		m.runPlans()
		if got := m.fold.now.StreamsOn(1); got != c.want {
			t.Errorf("the first of %q has %d replicas, want %d", c.zones, got, c.want)
		}
	}
}

// reload replaces the catalog by its saved form.
func (m *model) reload() {
	saved, err := decodeFold(m.fold.Encode())
	if err != nil {
		m.t.Fatal(err)
	}
	m.fold = saved
}

// withStandIn returns a cluster whose stream s is pinned to nodes 1 to 3. Node 4 stands in for node 3.
func withStandIn(t *testing.T) *model {
	m := zoned(t, "eu/a", "eu/b", "eu/c", "eu/a", "us/a")
	m.create(CreateRequest{Name: "s", Members: []string{"n0001", "n0002", "n0003"}})
	m.away[3] = true
	m.endsOn("s", 1, 2, 4)
	m.reload()
	return m
}

// A pinned replica returns to its node, also after a second stand-in and a cancelled statement.
func TestPinnedReplicaReturns(t *testing.T) {
	m := withStandIn(t)
	m.away[4] = true
	m.endsOn("s", 1, 2, 5)
	back, _ := m.fold.now.MovedBack(m.ask(Placement{Members: []string{"n0001"}}))
	m.apply(back.Step("s"))
	clear(m.away)
	m.endsOn("s", 1, 2, 3)
	if d := m.stream(); !d.Pinned || d.Pins != nil {
		t.Errorf("the stream is %+v", d)
	}
}

// A statement that names other nodes, or the stand-in, ends the former pins.
func TestPinsAreReplaced(t *testing.T) {
	for _, third := range []replication.NodeID{4, 5} {
		m := withStandIn(t)
		m.finish(m.ask(Placement{Members: []string{"n0001", "n0002", fmt.Sprintf("n%04d", third)}}).ID)
		clear(m.away)
		m.endsOn("s", 1, 2, third)
	}
}

// The definition of a stream must name the stand-in of a pinned node that was dropped. No statement accepts that node.
func TestStatedPinsAfterDrop(t *testing.T) {
	m := withStandIn(t)
	for _, step := range []struct {
		state NodeState
		third string
	}{{NodeDraining, "n0003"}, {NodeDropped, "n0004"}, {nodeRemoved, "n0004"}} {
		m.apply(&NodeChanged{ID: 3, State: step.state})
		want := []string{"n0001", "n0002", step.third}
		if got := m.fold.now.Stated(m.stream()).Members; !slices.Equal(got, want) {
			t.Errorf("node 3 is %v: the members are %q, want %q", step.state, got, want)
		}
	}
}

// A pinned replica waits for room in its region, rather than leave it.
func TestPinnedReplicaWaitsForRoom(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "eu/c", "eu/a", "us/a").withDisks(100, 100, 100, 1, 100)
	m.create(CreateRequest{Name: "s", Members: []string{"n0001", "n0002", "n0003"}})
	m.away[3] = true
	m.endsOn("s", 1, 2, 3)
}

// Consumers follow their stream in all that they have not set themselves. For those from before Version9, equal
// settings count as not set.
func TestConsumersFollow(t *testing.T) {
	const eu, us, both = "eu/a eu/b eu/c", "us/a us/a us/a", "eu/a eu/b eu/c us/a us/a"
	for version, stated := range map[ClusterVersion]string{Version8: us, Version9: eu} {
		m := zoned(t, "eu/a", "eu/b", "eu/c", "us/a", "us/a", "us/a")
		m.fold.now.cluster = version
		of := &Consumer{Stream: m.create(CreateRequest{Name: "s", Regions: []string{"eu"}}).ID}
		m.create(CreateRequest{Name: "plain", Consumer: of})
		m.create(CreateRequest{Name: "single", Consumer: of, Replicas: 1})
		m.create(CreateRequest{Name: "stated", Consumer: of, Regions: []string{"eu"}})
		m.create(CreateRequest{Name: "pinned", Consumer: of, Members: []string{"n0001"}})
		m.reload()
		m.fold.raiseVersion()
		move := func(to Placement, want map[string]string) {
			t.Helper()
			m.finish(m.ask(to).ID)
			if !slices.ContainsFunc(m.fold.now.Waiting(View{}), func(w Move) bool { return w.Name == "plain" }) {
				t.Errorf("version %d: the consumer is not listed as waiting", version)
			}
			m.runPlans()
			for name, zones := range want {
				if d, _ := m.fold.now.Consumer(name); m.zonesOf(d.Config) != zones {
					t.Errorf("version %d: %s is in %s, want %s", version, name, m.zonesOf(d.Config), zones)
				}
			}
		}
		move(Placement{Regions: &[]string{"us"}}, map[string]string{"plain": us, "single": "us/a", "stated": stated, "pinned": "eu/a"})
		if staying := m.fold.now.StayingConsumers(m.stream()); len(staying) != 1+int(version-Version8) {
			t.Errorf("version %d: %d consumers are said to stay", version, len(staying))
		}
		move(Placement{Regions: new([]string), Replicas: 5}, map[string]string{"plain": both})
		move(Placement{Members: []string{"n0001", "n0002", "n0003"}}, map[string]string{"plain": eu})
	}
}

// The regions that a consumer takes from the pins of its stream must block neither its repair nor a statement.
func TestConsumerOfPinnedStream(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "eu/c", "us/a", "ap/a")
	stream := m.create(CreateRequest{Name: "s", Members: []string{"n0001", "n0002", "n0003"}})
	m.create(CreateRequest{Name: "c", Consumer: &Consumer{Stream: stream.ID}})
	if f := m.fold.now.AfterDrain(View{}, 3); f.NoNode != nil || f.Narrowed != nil {
		t.Errorf("a drain is said to leave %q behind, and to narrow %q", f.NoNode, f.Narrowed)
	}
	for i, want := range []string{"eu/a eu/b us/a", "eu/a eu/b eu/c"} {
		m.away[3] = i == 0
		m.runPlans()
		if d, _ := m.fold.now.Consumer("c"); m.zonesOf(d.Config) != want {
			t.Errorf("the consumer is in %s, want %s", m.zonesOf(d.Config), want)
		}
	}
	d, _ := m.fold.now.Consumer("c")
	for _, to := range []Placement{{Replicas: 5}, {Members: []string{"n0004"}}} {
		if _, err := m.fold.now.Moved(d, to, View{}); err != nil {
			t.Errorf("%+v: %v", to, err)
		}
	}
}
