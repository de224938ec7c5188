package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/replication/node"
)

// Each fault of a disk must be named as what it is, and count against the majority only if it stops appends.
func TestDiskFaults(t *testing.T) {
	const stream = replication.SystemStream + 1
	for _, test := range []struct {
		report  report
		says    string
		accepts bool
	}{
		{report{Syncs: node.SyncTimes{Last: time.Second, Recent: time.Millisecond}}, "", true},
		{report{Syncs: node.SyncTimes{Recent: 250 * time.Millisecond}}, "node n1 is slow: a sync takes 250ms.", true},
		{report{Syncs: node.SyncTimes{Oldest: 400 * time.Millisecond}, Unsynced: true}, "waiting for 400ms.", true},
		{report{Syncs: node.SyncTimes{Oldest: 26 * time.Second}}, "node n1 hangs: a write has been waiting for 26s.", false},
		{report{Space: node.Space{Room: node.RoomLow, Free: 5}}, "node n1 is full, so it takes no new entries.", false},
	} {
		n := &nodeState{Node: state.Node{ID: 1, Name: "n1"}, report: test.report}
		var said string
		if n.fault() != "" {
			said, _ = n.describeDisk(Viewer{})
		}
		if !strings.HasSuffix(said, test.says) || test.says == "" && said != "" {
			t.Errorf("%+v: %q", test.report, said)
		}
		s := &survey{byID: map[replication.NodeID]*nodeState{1: n}}
		if got := s.accepts(1, stream); got != test.accepts {
			t.Errorf("%+v: accepts is %v", test.report, got)
		}
		if got := (Members{survey: s}).Works(1, stream); got != (test.accepts && !test.report.Unsynced) {
			t.Errorf("%+v: Works is %v", test.report, got)
		}
	}
}

// A node that cannot be called must not be said to be starting, and the node that has its address must be named.
func TestUncallableNode(t *testing.T) {
	wrong := func(foreign bool) error {
		return errors.Join(grpcnet.ErrNotSent, &grpcnet.WrongNodeError{Addr: "n2:7433", Name: "n3", Foreign: foreign})
	}
	for _, test := range []struct {
		connected bool
		failure   error
		problem   Problem
		says      string
	}{
		{true, wrong(false), LinkDown, "Node n2 is connected, but cannot be called: another node, n3, answers at n2:7433."},
		{true, grpcnet.ErrNotSent, LinkDown, "Node n2 is connected, but cannot be called at n2:7433: not sent."},
		{false, errors.Join(wrong(true), grpcnet.ErrAbsent), NodeDown,
			"Node n2 is down or has moved: a node of another cluster, n3, answers at n2:7433."},
	} {
		c := &Checker{cfg: Config{Alive: func(replication.NodeID) bool { return test.connected }}}
		n := &nodeState{Node: state.Node{ID: 2, Name: "n2", PeerAddr: "n2:7433"}, failure: test.failure}
		n.absence = c.absenceOf(t.Context(), n, test.failure)
		if said, _ := n.describeAbsence(); n.absence != test.problem || said != test.says {
			t.Errorf("got %s: %q, want %s: %q", n.absence, said, test.problem, test.says)
		}
	}
}

// Full disks must lead an operator to free space, and not to a recovery.
func TestNextStepWithoutMajority(t *testing.T) {
	full, down := &nodeState{report: report{Space: node.Space{Room: node.RoomLow}}}, &nodeState{absence: NodeDown}
	for _, test := range []struct {
		nodes           []*nodeState
		space, recovery bool
	}{
		{[]*nodeState{full, full}, true, false},
		{[]*nodeState{down, down}, false, true},
		{[]*nodeState{full, down}, true, true},
	} {
		step := toRegainMajority(test.nodes)
		if strings.Contains(step, "disk-full.md") != test.space || strings.Contains(step, "recovery.md") != test.recovery {
			t.Errorf("%+v: %s", test, step)
		}
	}
}

// A copy is complete only if it is there, undamaged, without gaps, and has reached the others.
func TestMissing(t *testing.T) {
	s := &survey{
		byID: map[replication.NodeID]*nodeState{1: {replicas: holdings{
			1: {Commit: 12}, 2: {Commit: 7}, 3: {Commit: 10, Missing: 4}, 4: {Damaged: true},
		}}},
		commits: map[replication.StreamID]replication.EntryID{1: 10, 2: 10, 3: 10},
	}
	for stream, want := range map[replication.StreamID]uint64{1: 0, 2: 3, 3: 4, 4: 0, 5: 0} {
		if entries, complete := s.missing(1, stream); entries != want || complete != (stream == 1) {
			t.Errorf("stream %d lacks %d entries, complete is %v", stream, entries, complete)
		}
	}
}

// A finding must not reveal the names, the number or the size of streams that its viewer cannot see.
func TestGroupHidesStreams(t *testing.T) {
	viewer := Viewer{Sees: func(d *state.Desc) bool { return d.Name != "secret" }}
	var g group
	g.add(&state.Desc{ID: 100, Name: "secret"}, 5, viewer)
	if got := g.String(); got != "streams that this role cannot see" {
		t.Error(got)
	}
	for _, name := range []string{"a", "b\n", "c", "d"} {
		g.add(&state.Desc{ID: 100, Name: name}, 1, viewer)
	}
	if got := g.String(); got != `4 streams ("a", U&"b\000A", "c", …)` || g.entries != 4 {
		t.Error(got, g.entries)
	}
}

func TestReportEncoding(t *testing.T) {
	sent := report{Replicas: holdings{1: {Commit: 1 << 40, Missing: 3}, 1 << 33: {Damaged: true}}}
	var got report
	text, err := json.Marshal(sent)
	if err == nil {
		err = json.Unmarshal(text, &got)
	}
	if err != nil || !maps.Equal(got.Replicas, sent.Replicas) {
		t.Errorf("%v, %v", got.Replicas, err)
	}
	if err := json.Unmarshal([]byte(`{"Replicas":"AQI="}`), &got); err == nil {
		t.Error("half a replica is accepted")
	}
	var mux rpc.Mux
	RegisterStarting(&mux)
	starting, _ := mux.Serve(t.Context(), "health", []byte("{}"))
	if err := json.Unmarshal(starting, &got); err != nil || !got.Opening {
		t.Errorf("a node that starts says %+v, %v", got, err)
	}
}

// Health must not ask for the return of nodes that a recovery has given up: they could run as a second cluster.
func TestStreamOnGivenUpNodes(t *testing.T) {
	s, viewer := newSurvey(twoRegions(t)), Viewer{Sees: func(*state.Desc) bool { return true }}
	delete(s.byID, 6)
	s.nodes = s.nodes[:5]
	got := diagnose(s, s.census(viewer), viewer)[0]
	if got.Problem != StreamsUnavailable || !strings.Contains(got.NextStep, `1 stream ("single") were given up, and must stay off`) {
		t.Errorf("%+v", got)
	}
}

// A missing copy must be blamed on a lost node only if there is one.
func TestReasonOfTooFewMembers(t *testing.T) {
	for _, test := range []struct {
		change state.Change
		says   string
	}{
		{&state.SystemSized{Replicas: 7}, "More copies of the catalog are wanted"},
		{&state.NodeChanged{ID: 2, State: state.NodeDropped}, "its node was dropped or lost"},
	} {
		var nodes []state.Node
		for id := range replication.NodeID(7) {
			nodes = append(nodes, state.Node{ID: id + 1, Name: fmt.Sprint("n", id+1)})
		}
		f := state.NewFold(nodes)
		entry := replication.Entry{ID: 1, Data: state.EncodeChange(state.VersionNewest, 1, test.change)}
		if _, _, out, err := f.Apply(&entry); err != nil || out.Err != nil {
			t.Fatal(err, out.Err)
		}
		d := diagnosis{survey: newSurvey(f.Snapshot())}
		d.copies = d.census(Viewer{})
		d.placement()
		if len(d.findings) != 1 || !strings.Contains(d.findings[0].Reason, test.says) {
			t.Errorf("after %T: %+v", test.change, d.findings)
		}
	}
}

// A survivor that lacks the space for a void copy must lead an operator to free space, and not to another recovery.
func TestBlockedReplica(t *testing.T) {
	f := state.NewFold([]state.Node{{ID: 1, Name: "n1"}})
	s := newSurvey(f.Snapshot())
	s.nodes[0].replicas = holdings{}
	s.nodes[0].report.Blocked = map[replication.StreamID]string{replication.SystemStream: "keeping its 5 bytes needs more disk space"}
	viewer := Viewer{Monitors: true}
	found := diagnose(s, s.census(viewer), viewer)
	if len(found) != 2 || !strings.Contains(found[0].NextStep, "Free space") || strings.Contains(found[0].NextStep, "recovery.md") ||
		found[1].Problem != MissingCopies || !strings.Contains(found[1].Reason, "5 bytes") {
		t.Errorf("%+v", found)
	}
	for _, f := range found { // the cause may also be a damaged entry
		if !strings.Contains(f.NextStep, "discard") {
			t.Errorf("the next step is %q", f.NextStep)
		}
	}
}
