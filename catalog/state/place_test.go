package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// stand puts node i in a zone, written "region/zone" or "region/zone/host".
func (m *model) stand(id replication.NodeID, where string) {
	m.t.Helper()
	n, ok := m.fold.now.NodeByID(id)
	if !ok {
		n = Node{ID: id, Name: fmt.Sprintf("n%04d", id), Newest: VersionNewest}
	}
	n.Region, n.Zone, _ = strings.Cut(where, "/")
	n.Zone, n.Host, _ = strings.Cut(n.Zone, "/")
	m.apply(&NodeAnnounced{Node: n})
}

// zoned returns a cluster with a node in each of these zones.
func zoned(t testing.TB, zones ...string) *model {
	m := newModel(t, len(zones), 0)
	for i, z := range zones {
		m.stand(replication.NodeID(i+1), z)
	}
	return m
}

func (m *model) create(req CreateRequest) Desc {
	m.t.Helper()
	ch, err := NewStream(m.fold.Snapshot(), req, m.view())
	if err != nil {
		m.t.Fatal(err)
	}
	m.apply(ch)
	d, _ := m.fold.now.Stream(req.Name)
	return d
}

// zones lists where the replicas of a stream are.
func (m *model) zones(name string) string {
	d, _ := m.fold.now.Stream(name)
	return m.zonesOf(d.Config)
}

func (m *model) zonesOf(c replication.Configuration) string {
	var list []string
	for _, id := range c.Members {
		n, _ := m.fold.now.NodeByID(id)
		list = append(list, n.Region+"/"+n.Zone)
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// Replicas in one region or zone are lost together.
func TestSpread(t *testing.T) {
	m := zoned(t, "eu/a", "eu/a", "eu/a", "eu/b", "eu/b", "us/a", "us/b", "us/b", "asia/a")
	for _, want := range []struct {
		replicas int
		regions  []string
		zones    string
	}{
		{3, nil, "asia/a eu/? us/?"},
		{5, nil, "asia/a eu/a eu/b us/a us/b"},
		{3, []string{"eu"}, "eu/a eu/a eu/b"},
		{4, []string{"eu", "us"}, "eu/a eu/b us/a us/b"},
		{2, []string{"asia", "us"}, "asia/a us/?"},
		{0, []string{"asia"}, "asia/a"},
	} {
		for i := range 20 {
			name := fmt.Sprint(want.regions, want.replicas, i)
			m.create(CreateRequest{Name: name, Replicas: want.replicas, Regions: want.regions})
			got := strings.Fields(m.zones(name))
			for k, zone := range strings.Fields(want.zones) {
				if k >= len(got) || !strings.HasPrefix(got[k], strings.TrimSuffix(zone, "?")) {
					t.Fatalf("%d replicas in %v are in %v, want %s", want.replicas, want.regions, got, want.zones)
				}
			}
		}
	}
}

// The choice must be as good as the best of all sets of nodes, wherever the members were before.
func TestSpreadIsBest(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var zones []string
		for range 3 + r.IntN(6) {
			zones = append(zones, fmt.Sprintf("%d/%d/%d", r.IntN(3), r.IntN(3), r.IntN(2)))
		}
		m := zoned(t, zones...)
		replicas := 1 + r.IntN(min(5, len(zones)))
		d := Desc{Name: fmt.Sprint(r.Uint64())}
		for _, i := range r.Perm(len(zones))[:replicas] {
			d.Config.Members = append(d.Config.Members, replication.NodeID(i+1))
		}
		top := m.fold.now.topology(View{})
		got := top.choose(request{Desc: &d, replicas: replicas}, false)
		for set := range 1 << len(zones) {
			var other []replication.NodeID
			for i := range zones {
				if set>>i&1 == 1 {
					other = append(other, replication.NodeID(i+1))
				}
			}
			if len(other) == replicas && top.spread(&d, other).compare(top.spread(&d, got)) < 0 {
				t.Fatalf("%d replicas in %v: %v is better than %v", replicas, zones, other, got)
			}
		}
	}
}

// Each error must say what is wrong and what there is.
func TestPlaceRefuses(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "us/a")
	for _, c := range []struct {
		req          CreateRequest
		detail, hint string
	}{
		{CreateRequest{Regions: []string{"mars"}}, `There is no node in region "mars".`, "The regions are eu, us."},
		{CreateRequest{Regions: []string{"eu", "eu"}}, `Region "eu" is named twice.`, ""},
		{CreateRequest{Regions: []string{"eu"}, Replicas: 3}, "3 replicas need as many nodes, and 2 in eu can take them.", "The active nodes are n0001, n0002, n0003."},
		{CreateRequest{Regions: []string{"us"}, Members: []string{"n0001"}}, `Node "n0001" is not in the regions of the stream, us.`, "Name other nodes, or give other regions in the same statement."},
	} {
		c.req.Name = "s"
		_, err := NewStream(m.fold.Snapshot(), c.req, View{})
		if e, ok := err.(*api.Error); !ok || e.Kind != api.KindInvalid || e.Detail != c.detail || e.Hint != c.hint {
			t.Errorf("%+v: %v", c.req, err)
		}
	}
}

// The regions of a stream must be saved, and hold for its replicas from then on.
func TestRegionsStay(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "us/a", "us/b")
	m.create(CreateRequest{Name: "s", Replicas: 1, Regions: []string{"eu"}})
	back, err := decodeFold(m.fold.Encode())
	if err != nil {
		t.Fatal(err)
	}
	m.fold = back
	d, _ := m.fold.now.Stream("s")
	m.apply(&NodeChanged{ID: d.Config.Members[0], State: NodeDraining})
	m.runPlans()
	if got := m.zones("s"); !strings.HasPrefix(got, "eu/") {
		t.Errorf("a drained replica moved from eu to %s", got)
	}
	d, _ = m.fold.now.Stream("s")
	next, err := m.fold.now.Moved(d, Placement{Regions: &[]string{"us"}}, View{})
	if err != nil {
		t.Fatal(err)
	}
	if got := m.zonesOf(next.Config); !strings.HasPrefix(got, "us/") {
		t.Errorf("the stream should be in us, and would be in %s", got)
	}
}
