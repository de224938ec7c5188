package relay_test

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/walle-log/walle/pgfront/relay"
	"github.com/walle-log/walle/tools/longtest"
)

// A relay must end the session of a client whose machine never receives the answer to its CLAIM.
func TestDeadStandby_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	node, _ := serveNode(t, farNumber)
	proxy, addr := serveProxy(t, relay.Config{Remote: farNodes{node}})
	conn, err := connect(t, addr)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := conn.Conn().(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	conn.Exec(t.Context(), "CLAIM STREAM 1") // the node echoes it as the command tag
	for deadline := time.After(30 * time.Second); proxy.Count("far") > 0; {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-deadline:
			t.Fatal("the relay keeps the session")
		}
	}
}
