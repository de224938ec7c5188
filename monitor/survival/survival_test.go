package survival

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

const gib = 1 << 30

// fleet is a catalog whose streams have 1 GiB each.
type fleet struct {
	t    testing.TB
	fold *state.Fold

	down, full replication.NodeID
	kernel     string // of all nodes
}

func (f fleet) Snapshot() *state.Snapshot        { return f.fold.Snapshot() }
func (f fleet) Kernel(replication.NodeID) string { return f.kernel }

func (f fleet) Works(n replication.NodeID, id replication.StreamID) bool {
	return n != f.down && (n != f.full || id == replication.SystemStream)
}

// newFleet puts two nodes on each host, and the hosts into three zones in turn. Node i is on host i % hosts.
func newFleet(t testing.TB, hosts int) fleet {
	var nodes []state.Node
	for i := range 2 * hosts {
		nodes = append(nodes, state.Node{ID: replication.NodeID(i + 1), Name: fmt.Sprintf("n%03d", i), Version: "test",
			Newest: state.VersionNewest, Zone: fmt.Sprint("z", i%3), PeerAddr: fmt.Sprintf("h%d:%d", i%hosts, i)})
	}
	f := fleet{t: t, fold: state.NewFold(nodes)}
	f.apply(&state.NodeAnnounced{Node: nodes[0]})
	return f
}

func (f fleet) apply(c state.Change) {
	id := f.fold.Now().Version() + 1
	entry := replication.Entry{ID: id, Data: state.EncodeChange(state.VersionNewest, state.RequestID(id), c)}
	if _, _, out, err := f.fold.Apply(&entry); err != nil || out.Err != nil {
		f.t.Fatal(err, out.Err)
	}
}

func (f fleet) create(name string, members ...replication.NodeID) {
	f.apply(&state.StreamCreated{Name: name, Members: members, Options: state.Options{Lease: time.Second}})
}

// view gives each disk so many free bytes.
func (f fleet) view(free float64) state.View {
	s := f.fold.Snapshot()
	sizes := state.Sizes{Disks: map[replication.NodeID]state.Disk{}, Of: map[replication.StreamID]float64{}}
	for _, n := range s.Nodes() {
		sizes.Disks[n.ID] = state.Disk{Free: free, Total: 2 * free}
	}
	for d := range s.Logs() {
		sizes.Of[d.ID] = gib
	}
	return state.View{Sizes: s.SumSizes(sizes)}
}

func (f fleet) want(v state.View, parts ...string) {
	f.t.Helper()
	losses, err := Assess(f.t.Context(), f, v)
	got := fmt.Sprint(Summarize(losses))
	for _, part := range parts {
		if err != nil || !strings.Contains(got, part) {
			f.t.Errorf("got %s, %v; want %q", got, err, part)
		}
	}
}

// Room for a repair must be promised only if the disks are known to have it.
func TestRoomToRepair(t *testing.T) {
	f := newFleet(t, 6)
	f.create("spread", 1, 2, 3)
	f.want(f.view(10*gib), "{host true true All streams survive the loss of any one host. There is room to repair.}", "{zone true true")
	f.want(f.view(gib/2), "{host true false", "A repair would lack up to 614 MiB (hosts h0, h1, h2).")
	f.want(state.View{}, "{host true false", "The room for a repair is not known.")
}

// A majority in one host or zone must be named, and so must one that remains there while a node is down.
func TestStopped(t *testing.T) {
	f := newFleet(t, 6)
	v := f.view(10 * gib)
	f.create("zonal", 1, 2, 4)
	f.want(v, "{host true", `{zone false false The loss of zone z0 stops 1 stream (zonal).`)
	f.create("crowded", 1, 2, 7)
	f.want(v, `{host false false The loss of host h0 stops 1 stream (crowded).`, "z0 stops 2 streams")
	f.down = 2
	f.want(v, "h0 stops 2 streams", "The cluster also depends on host h3.", "(zonal, crowded) and the catalog.")
}

// A full disk must count against the streams on it, in the metric too, but not against the catalog.
func TestFullDisk(t *testing.T) {
	f := newFleet(t, 6)
	f.create("s", 1, 2, 3)
	f.full = 2
	f.want(f.view(10*gib), "The loss of zone z0 stops 1 stream (s).")
	if got := fmt.Sprint(MostStopped(f)); got != "map[host:1 zone:1]" {
		t.Error(got)
	}
}

// Addresses of one running kernel must not pass for several hosts.
func TestOneKernel(t *testing.T) {
	f := newFleet(t, 6)
	f.kernel = "the same"
	f.want(f.view(10*gib), "{host false false All nodes share one host", "{zone true")
}

// BenchmarkAssess has 300 nodes and 100,000 streams.
func BenchmarkAssess(b *testing.B) {
	f := newFleet(b, 150)
	for i := range 100_000 {
		first := replication.NodeID(i%298 + 1)
		f.create(fmt.Sprint("s", i), first, first+1, first+2)
	}
	v := f.view(2000 * gib)
	for b.Loop() {
		f.want(v, "{zone true true")
	}
}
