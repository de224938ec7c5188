package grpcnet

import (
	"context"
	"errors"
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

// TestClosedCallsAreNotCancelled fails if a call or a scan whose connection this node closes, as it does for a silent
// peer, looks as if its caller had cancelled it, or as if it had not been sent.
func TestClosedCallsAreNotCancelled(t *testing.T) {
	caller := newHost(t, 1, Handlers{})
	hang := func(ctx context.Context) error {
		caller.peer(2).closeCalls(errSilent)
		<-ctx.Done()
		return ctx.Err()
	}
	join(t, caller, newHost(t, 2, Handlers{
		Call: func(ctx context.Context, _ replication.NodeID, _ string, _ []byte) ([]byte, error) {
			return nil, hang(ctx)
		},
		Scan: func(ctx context.Context, _ node.ScanRequest, _ func(*replication.Entry) error) error {
			return hang(ctx)
		},
	}))
	_, call := caller.Call(t.Context(), 2, "hang", nil)
	scan, err := caller.Scan(t.Context(), 2, node.ScanRequest{})
	if err != nil {
		t.Fatal(err)
	}
	defer scan.Close()
	scan.Next()
	for _, err := range []error{call, scan.Err()} {
		if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, ErrNotSent) {
			t.Errorf("got %v", err)
		}
	}
}
