package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

type nodeIDs = []replication.NodeID

// twoRegions has the catalog's majority on the nodes 1 to 3, and a second region with the nodes 4 to 6.
func twoRegions(t *testing.T, more ...state.Change) *state.Snapshot {
	var nodes []state.Node
	for id := range replication.NodeID(6) {
		nodes = append(nodes, state.Node{ID: id + 1, Name: fmt.Sprint("n", id+1), Newest: state.VersionNewest})
	}
	f := state.NewFold(nodes)
	independent := state.Options{Lease: state.LeaseDefault, Independent: state.On}
	for i, change := range append([]state.Change{
		&state.StreamCreated{Name: "far", Members: nodeIDs{1, 2, 3}, Options: independent},
		&state.StreamCreated{Name: "orders", Members: nodeIDs{4, 5, 6}, Options: independent},
		&state.StreamCreated{Name: "carts", Members: nodeIDs{3, 4, 5}, Options: independent},
		&state.StreamCreated{Name: "single", Members: nodeIDs{6}, Options: independent},
		&state.StreamCreated{Name: "plain", Members: nodeIDs{4, 5, 6}, Options: state.Options{Lease: state.LeaseDefault}},
	}, more...) {
		entry := replication.Entry{ID: replication.EntryID(i + 1), Data: state.EncodeChange(state.VersionNewest, state.RequestID(i+1), change)}
		if _, _, out, err := f.Apply(&entry); err != nil || out.Err != nil {
			t.Fatal(err, out.Err)
		}
	}
	return f.Snapshot()
}

// In a cut-off region, health must name exactly the streams that still work, and those that may work on the other side.
func TestStreamsThatGoOn(t *testing.T) {
	s, viewer := newSurvey(twoRegions(t)), Viewer{Sees: func(d *state.Desc) bool { return d.Name != "single" }}
	for _, n := range s.nodes[:3] {
		n.absence = NodeHung
	}
	s.byID[5].report.CaughtUp, s.byID[6].report.CaughtUp = true, true // node 4 has restarted, which stops carts
	got := diagnose(s, s.census(viewer), viewer)[0]
	if got.Problem != NoMajority || !strings.Contains(got.Reason, `without the catalog: 1 stream ("orders").`) ||
		!strings.Contains(got.Reason, `go on there: 1 stream ("far").`) {
		t.Errorf("%+v", got)
	}
}

// A dropped stream is in no other finding, although it keeps its name reserved.
func TestPendingChangeIsNoted(t *testing.T) {
	orders, _ := twoRegions(t).Stream("orders")
	s := newSurvey(twoRegions(t, &state.StreamDropped{ID: orders.ID}))
	for want, n := range s.nodes[4:] { // the second absence costs the majority
		n.absence = NodeHung
		d := diagnosis{survey: s, viewer: Viewer{Sees: func(*state.Desc) bool { return true }}}
		d.pendingChanges()
		if len(d.findings) != want || want > 0 && !strings.Contains(d.findings[0].Reason, `"orders"`) {
			t.Errorf("without %s: %+v", n.Name, d.findings)
		}
	}
}

// A balancer must keep a node that can serve its region, and drop one that cannot.
func TestRegionServes(t *testing.T) {
	for _, test := range []struct {
		region, working nodeIDs // the first of the region is asked
		refusal         string
	}{
		{nodeIDs{6, 4, 5}, nodeIDs{4, 5, 6}, ""},
		{nodeIDs{6, 4, 5}, nodeIDs{5, 6}, ""},
		{nodeIDs{6, 4, 5}, nodeIDs{6}, "for 1 of the 3 independent streams"},
		{nodeIDs{6, 4, 5}, nodeIDs{4, 5}, "has not read the catalog"},
		{nodeIDs{1}, nodeIDs{1}, "no independent stream"},
	} {
		r := Region{snapshot: twoRegions(t), self: test.region[0], working: map[replication.NodeID]bool{}}
		for _, n := range test.region {
			r.working[n] = slices.Contains(test.working, n)
		}
		if err := r.Serves(); (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// A node that has missed a change must leave the balancer once too few members would confirm its names.
func TestRegionWithNewerCatalog(t *testing.T) {
	r := Region{snapshot: twoRegions(t), self: 1, working: map[replication.NodeID]bool{1: true, 2: true, 3: true}, ahead: nodeIDs{2}}
	if err := r.Serves(); err != nil {
		t.Error(err)
	}
	r.ahead = nodeIDs{2, 3}
	if r.Serves() == nil {
		t.Error("it is ready behind a majority")
	}
}
