package grpcnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/memnet"
)

// A peer must count as responsive behind a link that is idle or very slow, and not for long behind a silent one.
func TestResponsive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		t.Cleanup(network.Wait)
		a := listen(t, Config{Self: Peer{ID: 1, Name: "a"}, Network: network}, "a:1", Handlers{})
		b := listen(t, Config{Self: Peer{ID: 2, Name: "b"}, Network: network}, "b:1", Handlers{})
		time.Sleep(time.Minute)
		join(t, a, b)
		for latency := time.Duration(0); latency < 2*time.Second; latency += 10 * time.Millisecond {
			network.SetLatency(b.Addr(), latency)
			if !a.Responsive(2) {
				t.Fatalf("a round trip of %v counts as silence", 2*latency)
			}
			time.Sleep(100 * time.Millisecond)
		}
		network.SetLatency(b.Addr(), 0)
		time.Sleep(10 * time.Second)

		network.SetLatency(b.Addr(), time.Minute)
		time.Sleep(2100 * time.Millisecond)
		if a.Responsive(2) || !a.Connected(2) {
			t.Errorf("a silent peer is responsive: %t, connected: %t", a.Responsive(2), a.Connected(2))
		}
	})
}
