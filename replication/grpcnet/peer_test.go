package grpcnet

import (
	"testing"
	"time"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// TestCallsToReturnedPeer fails if a call, a scan or a pipe is refused although the peer is connected, because an earlier
// one has failed while it was down.
func TestCallsToReturnedPeer(t *testing.T) {
	ports, err := port.Hold(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ports.Close() })
	away := Peer{ID: 1, Name: "away", Addr: ports.Addr(0)} // with the smaller id, it dials the lanes
	caller := listen(t, Config{Self: Peer{ID: 2, Name: "caller"}, RetryMin: time.Hour, RetryMax: time.Hour}, "127.0.0.1:0", Handlers{})
	caller.SetPeers([]Peer{away})
	expectReachable := func(want bool) {
		t.Helper()
		_, call := caller.Call(t.Context(), away.ID, "echo", nil)
		_, scan := caller.Scan(t.Context(), away.ID, node.ScanRequest{From: 1, To: 1})
		_, pipe := caller.Pipe(t.Context(), away.ID)
		for name, err := range map[string]error{"call": call, "scan": scan, "pipe": pipe} {
			if (err == nil) != want {
				t.Errorf("%s, with the peer reachable = %v: %v", name, want, err)
			}
		}
	}
	expectReachable(false)
	entries := &log{ended: make(chan error, 1)}
	handlers := Handlers{Call: echo, Scan: entries.scan, Pipe: func(_ replication.NodeID, p Pipe) { p.Recv() }}
	join(t, caller, listen(t, Config{Self: away}, away.Addr, handlers))
	expectReachable(true)
}
