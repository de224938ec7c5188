package grpcnet

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/walle-log/walle/replication/node"
)

func TestIsTooOld(t *testing.T) {
	for version, want := range map[string]bool{
		"v0.8.0": true, "v0.9.0": true, "v0.9.0-dev+20270101.0123456789ab": true, "devel": true, "unknown": true, "0123456789ab+": true,
		"v0.10.0": true, "v0.11.0-dev": false, "v1.0.0": false, "v10.9.0": false,
	} {
		if IsTooOld(version) != want {
			t.Errorf("%s: want %v", version, want)
		}
	}
}

// Nothing may pass between a node and one of an unfit release, although that one accepts the node's handshakes.
func TestUnfitReleaseIsRefused(t *testing.T) {
	for _, old := range []Config{{Version: "v0.9.0"}, {Version: "v0.11.0", Versions: Versions{12, 13}}} {
		logged := new(logged)
		a := listen(t, Config{Self: Peer{ID: 1, Name: "a"}, Version: "v0.13.0", Versions: Versions{14, 15}, Logger: slog.New(logged)},
			"127.0.0.1:0", Handlers{})
		old.Self = Peer{ID: 2, Name: "b"}
		b := listen(t, old, "127.0.0.1:0", Handlers{})
		b.SetPeers([]Peer{a.asPeer()})
		a.SetPeers([]Peer{b.asPeer()})
		if _, err := b.Call(t.Context(), 1, "anything", nil); !errors.Is(err, ErrNotSent) {
			t.Errorf("the call of %s: %v", old.Version, err)
		}
		logged.await(t, "runs release "+old.Version, "start it with the newer release")
		_, errCall := a.Call(t.Context(), 2, "anything", nil)
		_, errPipe := a.Pipe(t.Context(), 2)
		for _, err := range []error{errCall, errPipe} {
			if err == nil || !strings.Contains(err.Error(), "cannot work with") {
				t.Errorf("towards %s: %v", old.Version, err)
			}
		}
		if a.Peers()[0].Connected {
			t.Errorf("%s has a lane", old.Version)
		}

		addr := b.Addr()
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		listen(t, Config{Self: old.Self, Version: "v0.12.0", Versions: Versions{13, 14}}, addr, Handlers{}).SetPeers([]Peer{a.asPeer()})
		a.await(t, "a lane to the upgraded node", allUp)
		if _, err := a.Call(t.Context(), 2, noMethod, nil); err != nil {
			t.Errorf("after the upgrade: %v", err)
		}
	}
}

// The releases up to 0.10 accept every handshake, and answer calls without one. Not even the first request may reach
// such a node.
func TestFirstRequestToOlderRelease(t *testing.T) {
	a := newHost(t, 1, Handlers{})
	a.SetPeers([]Peer{{ID: 2, Name: "b", Addr: serveAsOldRelease(t)}})
	_, errCall := a.Call(t.Context(), 2, "anything", nil)
	_, errScan := a.Scan(t.Context(), 2, node.ScanRequest{})
	_, errPipe := a.Pipe(t.Context(), 2)
	for _, err := range []error{errCall, errScan, errPipe} {
		if err == nil || !strings.Contains(err.Error(), `node "b" runs release 0.10 or earlier, which cannot work with`) {
			t.Errorf("the error is %v", err)
		}
	}
}

// serveAsOldRelease returns the address of a node that answers each call with the name of its method.
func serveAsOldRelease(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.ForceServerCodecV2(new(frameCodec)), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		var r request
		if err := s.RecvMsg(&r); err != nil {
			return err
		}
		return s.SendMsg(&answer{[]byte(r.method)})
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}
