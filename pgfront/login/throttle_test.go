package login

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"
)

func at(address string) net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))
}

// TestThrottle: guesses must get slower, and disturb others as little as possible.
func TestThrottle(t *testing.T) {
	a, now := newThrottle(), time.Unix(1e9, 0)
	waits := func(of [2]origin) time.Duration {
		at, ok := a.turn(of, now)
		if !ok {
			return -1
		}
		return at.Sub(now)
	}
	mallory := originsOf(at("10.0.0.1:1"), "anna")
	for i, want := range []time.Duration{0, 0, 0, 0, 100, 200, 400, 800, 1600, 2000, 2000} {
		if got := waits(mallory); got != want*time.Millisecond {
			t.Errorf("after %d failures a client waits %v, want %d ms", i, got, want)
		}
		now = now.Add(want * time.Millisecond)
		a.failed(mallory, now)
	}
	for _, other := range [][2]origin{originsOf(at("10.0.0.2:1"), "anna"), originsOf(at("10.0.0.1:1"), "ben")} {
		if got := waits(other); got != 0 {
			t.Errorf("%v waits %v for another's failures", other, got)
		}
	}
	for i := range 1000 { // at the same time
		want := 2*time.Second + time.Duration(i)*time.Second/maxRate
		if want > maxQueue {
			want = -1
		}
		if got := waits(mallory); got != want {
			t.Fatalf("client %d waits %v, want %v", i, got, want)
		}
	}
	now = now.Add(forgetAfter + time.Second)
	if got := waits(mallory); got != 0 {
		t.Errorf("old failures are not forgotten: %v", got)
	}
}

// TestThrottleMany: an attacker with many names or addresses must not cost much memory, and many names at one address are slowed
// down, too.
func TestThrottleMany(t *testing.T) {
	a, now := newThrottle(), time.Unix(1e9, 0)
	for i := range 4 * maxOrigins {
		a.failed(originsOf(at("[2001:db8::1]:1"), fmt.Sprint("role", i)), now)
	}
	if n := len(a.recent) + len(a.older); n > 2*maxOrigins {
		t.Errorf("%d origins are kept", n)
	}
	if at, ok := a.turn(originsOf(at("[2001:db8::2]:1"), "anna"), now); !ok || at != now.Add(maxPause) {
		t.Errorf("a neighbour address waits until %v, %v", at.Sub(now), ok)
	}
}

// A role that fails again and again must not delay another one behind the same proxy, even if some of its programs have
// the new password, or many roles have failed there long ago.
func TestThrottleSparesOtherRoles(t *testing.T) {
	a, now, proxy := newThrottle(), time.Unix(1e9, 0), at("10.0.0.1:1")
	reports := originsOf(proxy, "reports")
	for i := range 1000 {
		now = now.Add(time.Second)
		a.turn(reports, now)
		a.failed(reports, now)
		if i%10 == 0 {
			a.succeeded(reports)
			a.failed(originsOf(proxy, fmt.Sprint("typo", i)), now)
		}
		if at, ok := a.turn(originsOf(proxy, "payments"), now); !ok || at != now {
			t.Fatalf("after %d failures, another role waits for %v, %v", i, at.Sub(now), ok)
		}
	}
}
