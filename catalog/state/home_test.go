package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/replication"
)

// wantMajorities runs the plans, and fails unless a region has the smallest majority of every log.
func (m *model) wantMajorities(region string) {
	m.t.Helper()
	m.runPlans()
	for _, d := range append(slices.Collect(m.fold.now.Logs()), m.fold.now.SystemDesc()) {
		if zones := m.zonesOf(d.Config); strings.Count(zones, region) != d.Config.Quorum() {
			m.t.Fatalf("%s is in %s, want its majority in %s", d.Label(), zones, region)
		}
	}
}

// A second region must get copies but no majorities, however empty it is, until it becomes the home.
func TestSecondRegion(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "eu/c")
	for i := range 200 {
		m.create(CreateRequest{Name: fmt.Sprint("s", i)})
	}
	for i := range replication.NodeID(6) {
		m.stand(4+i, fmt.Sprint("us/", i%3))
	}
	m.wantMajorities("eu")
	m.create(CreateRequest{Name: "c", Consumer: &Consumer{Stream: m.create(CreateRequest{Name: "new"}).ID}})
	m.stand(10, "eu/a")
	m.away[1] = true
	m.wantMajorities("eu")
	m.apply(&HomeSet{Region: "us"})
	m.reload()
	m.wantMajorities("us")
	m.apply(&HomeSet{})
	m.wantMajorities("us")
}

// The home must not cost spread, override a statement, or hold up a repair.
func TestHomeGivesWay(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "us/a", "us/b", "asia/a", "asia/a").withDisks(100, 100, 100, 100, 100, 100)
	m.apply(&HomeSet{Region: "asia"})
	m.create(CreateRequest{Name: "zones", Regions: []string{"eu", "asia"}})
	m.runPlans()
	if got := m.zones("zones"); got != "asia/a eu/a eu/b" {
		t.Errorf("the stream is in %s", got)
	}
	m.apply(&HomeSet{Region: "eu"})
	m.create(CreateRequest{Name: "pinned", Members: []string{"n0001", "n0003", "n0004"}})
	m.endsOn("pinned", 1, 3, 4)
	m.create(CreateRequest{Name: "s", Regions: []string{"eu", "us"}})
	m.away[2] = true
	m.endsOn("s", 1, 3, 4)
	clear(m.away)
	m.runPlans()
	if got := m.zones("s"); !strings.HasPrefix(got, "eu/a eu/b") {
		t.Errorf("the stream stays in %s", got)
	}
}

// Moves to the home, off full disks, for spread and for balance must not undo each other for ever.
func TestHomeAndFullDisksSettle(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, regions := rand.New(rand.NewPCG(seed, 0)), []string{"eu", "us", "asia"}[:2+seed%2]
			zones, disks := make([]string, 5+r.IntN(4)), []float64{0.5, 1.2, 2.01, 2.2, 4, 8, 100}
			for i := range zones {
				zones[i] = fmt.Sprint(regions[r.IntN(len(regions))], "/", r.IntN(3))
			}
			m := zoned(t, zones...)
			m.sizes = make(map[replication.StreamID]float64)
			for i := range 8 {
				d := m.create(CreateRequest{Name: fmt.Sprint("s", i), Replicas: 1 + r.IntN(5)})
				m.sizes[d.ID] = [...]float64{0, smallBytes, gib}[r.IntN(3)]
				m.create(CreateRequest{Name: fmt.Sprint("c", i), Consumer: &Consumer{Stream: d.ID}})
			}
			for _, home := range []string{"", "eu", "us"} {
				for i := range zones {
					m.setDisk(replication.NodeID(i+1), disks[r.IntN(len(disks))]*gib)
				}
				m.apply(&HomeSet{Region: home})
				m.runPlans()
			}
		})
	}
}

// With two founders in each region, the catalog must not need both regions once there is a home, unless a statement has
// asked for four replicas.
func TestHomeOfFourFounders(t *testing.T) {
	for _, home := range []string{"eu", "us"} {
		m := zoned(t, "eu/a", "eu/b", "us/a", "us/b")
		wantFour := func(when string) {
			m.runPlans()
			if got := m.fold.now.system.Members; len(got) != 4 {
				t.Errorf("%s, the system stream has the members %v", when, got)
			}
		}
		wantFour("without a home")
		m.apply(&HomeSet{Region: home})
		m.wantMajorities(home)
		m.apply(&SystemSized{Replicas: 4})
		wantFour("with four replicas set")
	}
}
