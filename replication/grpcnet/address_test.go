package grpcnet

import (
	"context"
	"testing"

	"github.com/walle-log/walle/replication"
)

func echo(_ context.Context, _ replication.NodeID, _ string, body []byte) ([]byte, error) {
	return body, nil
}

// TestMovedPeer fails if a node that has moved stays isolated, whichever id it has, or if an outdated
// address replaces the one that it has announced.
func TestMovedPeer(t *testing.T) {
	for _, ids := range [][2]replication.NodeID{{1, 2}, {2, 1}} {
		start := func(id replication.NodeID) *host {
			cfg := Config{Self: Peer{ID: id, Name: id.String(), Addr: "localhost:0"}}
			return listen(t, cfg, "127.0.0.1:0", Handlers{Call: echo})
		}
		stays, moved := start(ids[0]), start(ids[1])
		outdated := []Peer{{ID: ids[1], Name: ids[1].String()}} // an address that can't be dialled
		stays.SetPeers(outdated)
		moved.SetPeers([]Peer{stays.Self()})
		stays.await(t, "the moved node is found", func(s PeerStatus) bool { return allUp(s) && s.Addr == moved.Self().Addr })
		if _, err := stays.Call(t.Context(), ids[1], "echo", nil); err != nil {
			t.Error(err)
		}
		stays.SetPeers(outdated)
		if s := stays.Peers()[0]; s.Connected && s.Addr != moved.Self().Addr {
			t.Errorf("the peer is at %q", s.Addr)
		}
	}
}

// TestUnknownName fails if a node can't be called that announces a name without an address.
func TestUnknownName(t *testing.T) {
	// The name is malformed, so that no name server is asked.
	a := listen(t, Config{Self: Peer{ID: 1, Name: "n1", Addr: "no..such:0"}}, "127.0.0.1:0", Handlers{Call: echo})
	b := newHost(t, 2, Handlers{})
	b.SetPeers([]Peer{a.Self()})
	a.SetPeers([]Peer{b.asPeer()})
	b.await(t, "all lanes are up", allUp)
	if _, err := b.Call(t.Context(), 1, "echo", nil); err != nil {
		t.Error(err)
	}
}
