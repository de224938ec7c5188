package state

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// model applies the plans of a cluster without any network: each change is carried out at once.
type model struct {
	t     testing.TB
	fold  *Fold
	away  map[replication.NodeID]bool
	from  PlanCursor
	sizes map[replication.StreamID]float64
	disks map[replication.NodeID]Disk // as they are without replicas
}

func (m *model) view() View {
	away := func(n replication.NodeID) bool { return m.away[n] }
	if m.disks == nil {
		return View{Away: away, Down: away}
	}
	sizes := m.fold.now.SumSizes(Sizes{Of: m.sizes, Disks: make(map[replication.NodeID]Disk)})
	for n, disk := range m.disks {
		used := sizes.usage[n]
		disk.Free -= used.held - used.incoming + used.outgoing
		sizes.Disks[n] = disk
	}
	return View{Away: away, Down: away, Sizes: sizes}
}

// setDisk gives a node a disk with a reserve of 1 GiB.
func (m *model) setDisk(n replication.NodeID, bytes float64) {
	if m.disks == nil {
		m.disks = make(map[replication.NodeID]Disk)
	}
	m.disks[n] = Disk{Free: bytes, Total: bytes, Reserve: gib}
}

const gib = 1 << 30

// finish ends the move of a stream, and its backfill.
func (m *model) finish(id replication.StreamID) {
	d, _ := m.fold.now.Describe(id)
	if d.Config.Old != nil {
		d = d.with(d.Config.Members, nil)
		m.apply(d.Step(""))
	}
	m.apply(&StreamBackfilled{ID: id, From: d.Config.Number})
}

func newModel(t testing.TB, nodes, streams int) *model {
	var founders []Node
	for i := range nodes {
		founders = append(founders, Node{ID: replication.NodeID(i + 1), Name: fmt.Sprintf("n%04d", i+1), Newest: VersionNewest})
	}
	m := &model{t: t, fold: NewFold(founders), away: make(map[replication.NodeID]bool), sizes: make(map[replication.StreamID]float64)}
	m.fold.raiseVersion()
	for i := range streams {
		ch, err := NewStream(m.fold.Snapshot(), CreateRequest{Name: fmt.Sprint("s", i), Options: Options{Lease: time.Second}}, View{})
		if err != nil {
			t.Fatal(err)
		}
		m.apply(ch)
	}
	return m
}

func (m *model) apply(c Change) {
	m.t.Helper()
	m.fold.now.version++
	if out := m.fold.change(&replication.Entry{ID: m.fold.now.version}, c); out.Err != nil {
		m.t.Fatalf("%+v: %v", c, out.Err)
	}
}

// runPlans plans until nothing is left to do, and returns how many replicas were copied.
func (m *model) runPlans() (copied int) {
	m.t.Helper()
	since := m.from
	for range 100_000 {
		steps := m.fold.now.Plan(m.view(), &m.from)
		if len(steps) > 0 {
			since = m.from
		} else if m.from.HasLapped(since) {
			return copied
		}
		for _, step := range steps {
			m.apply(step)
			switch step := step.(type) {
			case *StreamMoved:
				copied++
				m.finish(step.ID)
			case *StreamAltered:
				m.finish(step.ID)
			}
		}
	}
	m.t.Fatal("the plans never end")
	return 0
}

func (m *model) loads() (fewest, most int) {
	fewest = 1 << 30
	for _, n := range m.fold.now.nodes {
		if n.state == NodeActive && !m.away[n.ID] {
			fewest, most = min(fewest, m.fold.now.StreamsOn(n.ID)), max(most, m.fold.now.StreamsOn(n.ID))
		}
	}
	return fewest, most
}

// Replicas leave a node that is absent, drained or dropped, and no other replica moves for that.
func TestPlanEvacuates(t *testing.T) {
	for name, leave := range map[string]func(*model){
		"absent":  func(m *model) { m.away[1] = true },
		"drained": func(m *model) { m.apply(&NodeChanged{ID: 1, State: NodeDraining}) },
		"dropped": func(m *model) { m.apply(&NodeChanged{ID: 1, State: NodeDropped}) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(t, 6, 60)
			held := m.fold.now.StreamsOn(1)
			leave(m)
			copied := m.runPlans()
			if n, ok := m.fold.now.NodeByID(1); ok && m.fold.now.StreamsOn(n.ID) > 0 || m.fold.now.system.Has(1) {
				t.Errorf("the node still has replicas")
			}
			if most := held + held/5 + 2; copied > most { // the system stream is one of them
				t.Errorf("%d replicas moved, and the node had %d", copied, held)
			}
			if fewest, most := m.loads(); most-fewest > 1 {
				t.Errorf("nodes have from %d to %d replicas", fewest, most)
			}
		})
	}
}

// With as many nodes as replicas there is no place for a lost one. A new node gets it.
func TestPlanWaitsForNode(t *testing.T) {
	m := newModel(t, 3, 10)
	m.away[2] = true
	if copied := m.runPlans(); copied != 0 {
		t.Fatalf("%d replicas moved to no node", copied)
	}
	m.apply(&NodeAnnounced{Node: Node{ID: 4, Name: "n4", Newest: VersionNewest}})
	if copied := m.runPlans(); copied != 11 || m.fold.now.system.Has(2) {
		t.Fatalf("%d of 11 replicas moved", copied)
	}
}

// A node may be lost while it gets its first replicas. Others must take its place, although the members
// of those streams change already.
func TestPlanReplacesNewMember(t *testing.T) {
	m := newModel(t, 3, 10)
	m.apply(&NodeAnnounced{Node: Node{ID: 4, Name: "n4", Newest: VersionNewest}})
	m.apply(&NodeChanged{ID: 1, State: NodeDraining})
	for _, step := range m.fold.now.Plan(m.view(), &m.from) {
		m.apply(step) // it never ends
	}
	m.apply(&NodeChanged{ID: 4, State: NodeDropped})
	m.apply(&NodeAnnounced{Node: Node{ID: 5, Name: "n5", Newest: VersionNewest}})
	m.runPlans()
	if _, there := m.fold.now.NodeByID(4); there || m.fold.now.StreamsOn(1) > 0 || m.fold.now.system.Has(1) {
		t.Fatalf("the lost node is a member still: %+v", m.fold.now.nodes)
	}
}

// A new node gets its share. Members that a statement has named stay.
func TestPlanBalances(t *testing.T) {
	m := newModel(t, 3, 40)
	for i := range 5 {
		m.apply(&StreamCreated{Name: fmt.Sprint("pinned", i), Members: []replication.NodeID{1, 2}, Pinned: true})
	}
	m.apply(&NodeAnnounced{Node: Node{ID: 4, Name: "n4", Newest: VersionNewest}})
	m.runPlans()
	if fewest, most := m.loads(); most-fewest > 1 {
		t.Errorf("nodes have from %d to %d replicas", fewest, most)
	}
	for i := range 5 {
		if d, _ := m.fold.now.Stream(fmt.Sprint("pinned", i)); d.Config.Number != 1 {
			t.Errorf("%v has moved", d)
		}
	}
}

// On slow nodes, a move for balance must wait, and a repair must not.
func TestPlanWaitsForQuickNodes(t *testing.T) {
	m := newModel(t, 3, 40)
	m.apply(&NodeAnnounced{Node: Node{ID: 4, Name: "n4", Newest: VersionNewest}})
	moves := func(slow bool) (n int) {
		v := m.view()
		v.BalanceWaits = func(*Desc, []replication.NodeID) bool { return slow }
		for _, change := range m.fold.now.Plan(v, new(PlanCursor)) {
			if moved, ok := change.(*StreamMoved); ok && moved.ID != replication.SystemStream {
				n++
			}
		}
		return n
	}
	quick, slow := moves(false), moves(true)
	m.away = map[replication.NodeID]bool{3: true}
	if repairs := moves(true); quick == 0 || slow > 0 || repairs == 0 {
		t.Errorf("%d moves on quick nodes, %d on slow ones, and %d repairs", quick, slow, repairs)
	}
}

// The replica of a lost node must go where it keeps the spread, and after the loss of a zone the others
// must hold all replicas.
func TestPlanKeepsSpread(t *testing.T) {
	m := zoned(t, "eu/a", "eu/a", "eu/b", "eu/b", "eu/c", "eu/c")
	for i := range 30 {
		m.create(CreateRequest{Name: fmt.Sprint("s", i)})
	}
	m.away[1] = true
	m.runPlans()
	for d := range m.fold.now.Streams() {
		if got := m.zonesOf(d.Config); got != "eu/a eu/b eu/c" {
			t.Fatalf("after the loss of a node %s has replicas in %s", d.Name, got)
		}
	}
	m.away[2] = true
	m.runPlans()
	for d := range m.fold.now.Streams() {
		if slices.ContainsFunc(d.Config.Members, func(n replication.NodeID) bool { return m.away[n] }) || len(d.Config.Members) != 3 {
			t.Fatalf("after the loss of a zone %s has members %v", d.Name, d.Config)
		}
	}
	m.away = map[replication.NodeID]bool{}
	m.runPlans()
	for d := range m.fold.now.Streams() {
		if got := m.zonesOf(d.Config); got != "eu/a eu/b eu/c" {
			t.Fatalf("when the zone is back, %s has replicas in %s", d.Name, got)
		}
	}
}

// A zone that is added later must get replicas, and the system stream too. Named members stay.
func TestPlanUsesNewZone(t *testing.T) {
	m := zoned(t, "eu/a", "eu/a", "eu/b")
	m.create(CreateRequest{Name: "named", Members: []string{"n0001", "n0002", "n0003"}})
	m.create(CreateRequest{Name: "s"})
	m.stand(4, "eu/c")
	m.runPlans()
	if got := m.zones("s"); got != "eu/a eu/b eu/c" {
		t.Errorf("the replicas are in %s", got)
	}
	if got := m.zonesOf(m.fold.now.system); got != "eu/a eu/b eu/c" {
		t.Errorf("the catalog is in %s", got)
	}
	if got := m.zones("named"); got != "eu/a eu/a eu/b" {
		t.Errorf("the named members are in %s", got)
	}
}

// No node may fill up while another is empty, and the moves must end.
func TestPlanBalancesBytes(t *testing.T) {
	m := newModel(t, 5, 0)
	for id := range replication.NodeID(5) {
		m.setDisk(id+1, 1000*gib)
	}
	for i := range 100 {
		size := float64(1 * gib)
		if i%10 == 0 {
			size = 20 * gib
		}
		ch := &StreamCreated{Name: fmt.Sprint("s", i), Members: []replication.NodeID{replication.NodeID(i%10)/2 + 1}}
		m.apply(ch)
		d, _ := m.fold.now.Stream(ch.Name)
		m.sizes[d.ID] = size
	}
	moved := m.runPlans()
	var least, most float64 = 1e30, 0
	for _, used := range m.view().Sizes.usage {
		least, most = min(least, used.held), max(most, used.held)
	}
	if fewest, most := m.loads(); most-fewest > 4 {
		t.Errorf("nodes have from %d to %d replicas", fewest, most)
	}
	if most-least > 20*gib {
		t.Errorf("nodes have from %.0f to %.0f GiB", least/gib, most/gib)
	}
	if moved > 40 { // eight of the ten large streams leave their node, and others take their place
		t.Errorf("%d replicas moved", moved)
	}
}

// Moves must come to an end wherever the nodes stand, and however different their disks and streams are.
func TestPlansEnd(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 3))
		var zones []string
		for range 3 + r.IntN(8) {
			zones = append(zones, fmt.Sprintf("%d/%d", r.IntN(2), r.IntN(3)))
		}
		m := zoned(t, zones...)
		for i := range zones {
			m.setDisk(replication.NodeID(i+1), math.Exp2(34+10*r.Float64()))
		}
		for i := range 60 {
			ch := &StreamCreated{Name: fmt.Sprint("s", i)}
			for _, k := range r.Perm(len(zones))[:1+r.IntN(3)] {
				ch.Members = append(ch.Members, replication.NodeID(k+1))
			}
			slices.Sort(ch.Members)
			m.apply(ch)
			d, _ := m.fold.now.Stream(ch.Name)
			m.sizes[d.ID] = math.Exp2(20 + 13*r.Float64())
		}
		if moved := m.runPlans(); moved > 240 {
			t.Errorf("seed %d: %d moves of 60 streams", seed, moved)
		}
	}
}

// A node that does not answer in time must not look full, or its replicas would move away.
func TestSizesOfSilentNode(t *testing.T) {
	m := newModel(t, 2, 0)
	m.setDisk(1, 100*gib)
	for i := range 10 {
		m.put(fmt.Sprint("s", i), gib, replication.NodeID(i%2+1))
	}
	if moved := m.runPlans(); moved > 0 {
		t.Errorf("%d replicas moved", moved)
	}
}
