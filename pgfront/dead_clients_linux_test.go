package pgfront_test

import (
	"context"
	"net"
	"testing"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"
)

// A client whose machine is gone must lose its session, also if it was sent something since: it
// would keep its claims for a quarter of an hour.
func TestDeadClient_Slow(t *testing.T) {
	t.Parallel()
	s := serve(t, 1)
	var link *net.TCPConn
	dead := s.connect(0, func(c *pgx.ConnConfig) {
		for _, name := range []string{"tcp_keepalives_idle", "tcp_keepalives_interval", "tcp_keepalives_count"} {
			c.RuntimeParams[name] = "1"
		}
		c.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
			if err == nil {
				link = conn.(*net.TCPConn)
			}
			return conn, err
		}
	})
	exec(t, dead, "CREATE STREAM news", "LISTEN news")
	other := s.connect(0)
	exec(t, other, "CLAIM STREAM news")
	hearNothing(t, link)
	defer link.Close()
	exec(t, other, "INSERT INTO news VALUES ('1')")
	eventually(t, other, "1", "SELECT count(*)::text FROM walle.sessions")
}

// hearNothing has the system drop what comes for conn, before it acknowledges any of it.
func hearNothing(t *testing.T, conn *net.TCPConn) {
	t.Helper()
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	drop := []unix.SockFilter{{Code: unix.BPF_RET | unix.BPF_K}}
	failed := error(nil)
	err = raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &drop[0]})
	})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
}
