package main

import (
	"os"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// wantReady waits until the node can serve clients.
func (n nodeArgs) wantReady(p *process) {
	p.t.Helper()
	p.until("was ready", func() bool { return get(n.http, "/readyz") == "ok\n" })
}

// wantConnected waits until the node is connected to so many others.
func (n nodeArgs) wantConnected(p *process, peers string) {
	p.t.Helper()
	p.until("was connected to "+peers, func() bool { return strings.Contains(get(n.http, "/metrics"), "walle_peers_connected "+peers) })
}

// The same --cluster must found a cluster, add a node, replace a founder, and still work after nodes
// have moved.
func TestOneSetOfFlags_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 4)
	cluster := clusterFlag(list[:3])
	running := make([]*process, len(list))
	start := func(which ...int) {
		t.Helper()
		for _, i := range which {
			running[i] = list[i].launch(t, "--cluster", cluster, "--advertise", "localhost")
		}
		for _, i := range which {
			list[i].wantReady(running[i])
		}
	}
	start(0, 1, 2, 3)
	conn := list[0].dial(t)
	var addr string
	if err := conn.QueryRow(t.Context(), "SELECT peer_addr FROM walle.nodes WHERE name = 'n4'").Scan(&addr); err != nil || addr != strings.Replace(list[3].peer, "127.0.0.1", "localhost", 1) {
		t.Fatalf("n4 is known at %q: %v", addr, err)
	}

	running[2].kill()
	if err := os.RemoveAll(list[2].data); err != nil {
		t.Fatal(err)
	}
	running[0].until("dropped n3", func() bool {
		_, err := conn.Exec(t.Context(), "DROP NODE n3 FORCE")
		return err == nil
	})
	start(2)

	// All but n4 move, so --cluster leads nowhere.
	list[3].wantConnected(running[3], "3")
	list[2].wantConnected(running[2], "3")
	ports := holdPorts(t, 3)
	for i := range 3 {
		running[i].kill()
		list[i].peer = ports.Addr(i)
	}
	start(0, 1, 2)
	for i, n := range list {
		n.wantConnected(running[i], "3")
	}
}

// Founders must find each other without --cluster, although the addresses that they have announced last lead nowhere.
func TestFoundingAddressesRemain_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list, nowhere := nodes(t, 2), holdPorts(t, 2)
	running := make([]*process, len(list))
	for i, n := range list {
		running[i] = n.launch(t, "--cluster", clusterFlag(list), "--advertise", nowhere.Addr(i))
	}
	for _, p := range running { // a new cluster whose nodes cannot call each other may never serve
		p.until("learned the other address", func() bool { return strings.Contains(p.out.String(), "a peer has a new address") })
	}
	for _, p := range running {
		p.terminate()
	}
	for i, n := range list {
		running[i] = n.launch(t)
	}
	for i, n := range list {
		n.wantReady(running[i])
	}
}
