package state

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/replication"
)

// A node's host must be that of its address, unless the operator has named it.
func TestHostName(t *testing.T) {
	for want, n := range map[string]Node{
		"10.0.0.1": {PeerAddr: "10.0.0.1:7433"},
		"fd00::1":  {PeerAddr: "[fd00::1]:7433"},
		"db1":      {PeerAddr: "10.0.0.1:7433", Host: "db1"},
		"":         {},
	} {
		if got := n.HostName(); got != want {
			t.Errorf("%+v is on host %q, want %q", n, got, want)
		}
	}
}

// The order must be this node, its host, its zone, its region and the rest, also where names repeat in other places.
func TestNearestFirst(t *testing.T) {
	s := NewFold([]Node{
		{ID: 1, Name: "self", Region: "eu", Zone: "a", PeerAddr: "h1:1"},
		{ID: 2, Name: "host", Region: "eu", Zone: "a", PeerAddr: "h1:2"},
		{ID: 3, Name: "zone", Region: "eu", Zone: "a", PeerAddr: "h2:1"},
		{ID: 4, Name: "region", Region: "eu", Zone: "b", PeerAddr: "h1:3"},
		{ID: 5, Name: "far", Region: "us", Zone: "a", PeerAddr: "h1:4"},
	}).Now()
	const unknown = 6
	nodes := []replication.NodeID{unknown, 5, 4, 3, 2, 1}
	s.NearestFirst(1, nodes)
	if want := []replication.NodeID{1, 2, 3, 4, unknown, 5}; !slices.Equal(nodes, want) {
		t.Errorf("got %v, want %v", nodes, want)
	}
	others := []replication.NodeID{unknown, 5, 4, 3, 2}
	s.Nearness(1).Sort(others)
	if !slices.Equal(others, nodes[1:]) {
		t.Errorf("the engine's order is %v, want %v", others, nodes[1:])
	}
}

// Release 0.5 must be able to read where the system stream is, although it knows no hosts.
func TestSystemInfoKeepsItsFormat(t *testing.T) {
	s := NewFold([]Node{{ID: 1, Name: "n1", Host: "db1"}}).Now()
	if err := decode(Version8, EncodeSystemInfo(s.SystemInfo()), new(SystemInfo).format); err != nil {
		t.Error(err)
	}
}

// A node that announces itself through another one must be understood, whichever version it takes the cluster to have.
func TestDecodeNode(t *testing.T) {
	n := Node{ID: 1, Name: "n1", Region: "eu", Zone: "a", Host: "db1"}
	for as := VersionFirst; as <= VersionNewest; as++ {
		if got, err := DecodeNode(EncodeNode(as, n)); err != nil || got != n.As(as) {
			t.Errorf("version %d: got %+v, %v", as, got, err)
		}
	}
}
