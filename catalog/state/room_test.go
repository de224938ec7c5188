package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// put creates a stream of a size on some nodes.
func (m *model) put(name string, bytes float64, members ...replication.NodeID) {
	m.apply(&StreamCreated{Name: name, Members: members})
	d, _ := m.fold.now.Stream(name)
	m.sizes[d.ID] = bytes
}

// withDisks gives the first nodes disks of so many GiB.
func (m *model) withDisks(sizes ...float64) *model {
	for i, size := range sizes {
		m.setDisk(replication.NodeID(i+1), size*gib)
	}
	return m
}

// endsOn runs the plans, and fails unless a stream has these members then.
func (m *model) endsOn(name string, members ...replication.NodeID) {
	m.t.Helper()
	m.runPlans()
	if d, _ := m.fold.now.Stream(name); !slices.Equal(d.Config.Members, members) {
		m.t.Fatalf("%s is on %v, want %v", name, d.Config.Members, members)
	}
}

// planOnce applies one plan, and leaves its moves under way.
func (m *model) planOnce() {
	for _, step := range m.fold.now.Plan(m.view(), &m.from) {
		m.apply(step)
	}
}

// Copies that fit one by one must not fill a disk together, in one plan or in several. The bytes that the forecast
// misses must be enough for the rest.
func TestRoomCountsCopiesUnderWay(t *testing.T) {
	m := newModel(t, 4, 0).withDisks(100, 100, 100, 33)
	for i := range 5 {
		m.put(fmt.Sprint("s", i), 10*gib, 1, 2, 3)
	}
	f := m.fold.now.AfterLoss(m.view(), []replication.NodeID{3})
	m.away[3] = true
	m.planOnce()
	m.planOnce()
	if got := m.fold.now.StreamsOn(4); got != 2 || len(f.NoRoom) != 3 || int(f.Fills[2].After*100) != 60 {
		t.Fatalf("the node gets %d replicas, and the forecast was %+v", got, f)
	}
	m.setDisk(4, 33*gib+float64(f.Missing)-1000)
	m.endsOn("s4", 1, 2, 3)
	m.setDisk(4, 33*gib+float64(f.Missing))
	m.endsOn("s4", 1, 2, 4)
}

// A drain must not put a majority into one zone because the right zone is full. It says what it waits for.
func TestRoomNeverCostsSpread(t *testing.T) {
	m := zoned(t, "eu/a", "eu/b", "eu/c", "eu/c", "eu/a").withDisks(100, 100, 100, 10, 100)
	m.put("s", 10*gib, 1, 2, 3)
	m.apply(&NodeChanged{ID: 3, State: NodeDraining})
	m.endsOn("s", 1, 2, 3)
	if got := m.fold.now.Waiting(m.view())[0].Shortage; got != (Shortage{4, 3 * gib}) {
		t.Errorf("the shortage is %+v", got)
	}
}

// A move that keeps the present spread must not wait for room in a zone that would improve it.
func TestRoomForPresentSpread(t *testing.T) {
	m := zoned(t, "eu/a", "eu/a", "eu/b", "eu/b", "eu/c").withDisks(100, 100, 100, 100, 5)
	m.put("s", 10*gib, 1, 2, 3)
	m.away[3] = true
	m.endsOn("s", 1, 2, 4)
}

// Scarce room goes to the streams with the fewest live copies, even if they are more than a plan looks at.
func TestRoomGoesToFewestCopies(t *testing.T) {
	const urgent = choicesMax + 50
	m := newModel(t, 5, 0).withDisks(1e4, 1e4, 1e4, 1e4, 2.5+1.1*urgent)
	for i := range urgent {
		m.put(fmt.Sprint("drained", i), gib, 1, 2, 3)
		m.put(fmt.Sprint("lost", i), gib, 1, 2, 4)
	}
	m.apply(&NodeChanged{ID: 3, State: NodeDraining})
	m.away[4] = true
	m.runPlans()
	if left := m.fold.now.StreamsOn(4); left > 0 {
		t.Errorf("%d streams stay with two live copies", left)
	}
}

// A new stream avoids full nodes, and then those whose room is unknown, but is never refused.
func TestRoomOfNewStream(t *testing.T) {
	m := newModel(t, 4, 0).withDisks(100, 1, 100)
	for i, want := range [][]replication.NodeID{{1, 3}, {1, 3}, {1, 3, 4}, {1, 2, 3, 4}} {
		if d := m.create(CreateRequest{Name: fmt.Sprint("s", i), Replicas: len(want)}); !slices.Equal(d.Config.Members, want) {
			t.Errorf("the members are %v, want %v", d.Config.Members, want)
		}
	}
}

// A statement's move that cannot end is taken back, and begins again once the missing bytes are there.
func TestRoomTakesMoveBack(t *testing.T) {
	m := newModel(t, 2, 0).withDisks(100, 11)
	m.put("s", 10*gib, 1)
	m.ask(Placement{Members: []string{"n0002"}})
	m.endsOn("s", 1)
	m.setDisk(2, 11*gib+float64(m.fold.now.Waiting(m.view())[0].Shortage.Bytes))
	m.endsOn("s", 2)
}

// A repair that has run short must be able to go back to the returned node, which has no room for a second copy.
func TestRoomOfFormerCopy(t *testing.T) {
	m := newModel(t, 4, 0)
	m.put("s", 10*gib, 1, 2, 3)
	m.away[3] = true
	m.planOnce()
	d := m.stream()
	m.apply(d.with(d.Config.Members, nil).Step(""))
	disk := Disk{Free: 5 * gib, Total: 20 * gib, Reserve: gib}
	sizes := m.fold.now.SumSizes(Sizes{Of: m.sizes, Disks: map[replication.NodeID]Disk{1: disk, 2: disk, 3: disk, 4: disk},
		Arrived: map[Replica]float64{{d.ID, 1}: 10 * gib, {d.ID, 2}: 10 * gib, {d.ID, 3}: 9 * gib}})
	for _, step := range m.fold.now.Plan(View{Sizes: sizes}, &m.from) {
		m.apply(step)
	}
	if got := m.stream().Config; !slices.Equal(got.Members, d.Config.Old) {
		t.Errorf("the stream has %v", got)
	}
}

// A small disk that has grown into its margin hands replicas over, although the other node has far more of them.
func TestRoomRelievesOvergrownNode(t *testing.T) {
	m := newModel(t, 2, 0).withDisks(12.5, 70)
	for i := range 60 {
		m.put(fmt.Sprint("s", i), gib, replication.NodeID(min(i/10, 1)+1))
	}
	if moved := m.runPlans(); moved != 1 || m.fold.now.StreamsOn(1) != 9 {
		t.Errorf("after %d moves, the small disk has %d replicas", moved, m.fold.now.StreamsOn(1))
	}
}

// The forecast of a drain includes the replicas that are still on their way to the node.
func TestForecastIncludesMoves(t *testing.T) {
	m := newModel(t, 2, 0).withDisks(11, 100)
	m.put("s", 10*gib, 1)
	m.ask(Placement{Members: []string{"n0002"}})
	if f := m.fold.now.AfterDrain(m.view(), 2); !slices.Equal(f.NoRoom, []string{"s"}) {
		t.Errorf("the forecast is %+v", f)
	}
}

// Two of five members are away, and there is room for one more replica only. It must not go to the host of a member
// while other hosts merely lack room.
func TestRoomForPartOfRepair(t *testing.T) {
	m := zoned(t, "/a/1", "/a/2", "/b/3", "/c/4", "/d/5", "/a/1", "/b/7", "/b/8").withDisks(99, 99, 99, 99, 99, 99, 5, 5)
	m.put("s", 10*gib, 1, 2, 3, 4, 5)
	m.away[4], m.away[5] = true, true
	m.endsOn("s", 1, 2, 3, 4, 5)
	m.setDisk(7, 99*gib)
	m.runPlans()
	if c := m.stream().Config; !c.Has(7) || c.Has(6) {
		t.Errorf("the stream has %v", c)
	}
}

// An equal disk replaces a dropped one even without a margin. A smaller one does not fill up for that.
func TestRoomOfReplacedDisk(t *testing.T) {
	m := newModel(t, 4, 0).withDisks(100, 100, 100, 95)
	m.put("s", 92*gib, 1, 2, 3)
	m.apply(&NodeChanged{ID: 3, State: NodeDropped})
	m.endsOn("s", 1, 2, 3)
	m.setDisk(4, 100*gib)
	m.endsOn("s", 1, 2, 4)
}
