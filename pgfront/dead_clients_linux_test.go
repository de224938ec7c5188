package pgfront_test

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"

	"github.com/walle-log/walle/tools/longtest"
)

// A client whose machine is gone must lose its session, also if it was sent something since: it
// would keep its claims for a quarter of an hour.
func TestDeadClient_Slow(t *testing.T) {
	longtest.Slow(t)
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

// A client that dies with a full socket gets no keepalives, and must still lose its session. One that only pauses its
// reading for as long must keep it.
func TestDeadReader_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	s := serve(t, 1)
	admin := s.connect(0)
	stopReading := func() *pgx.Conn {
		conn := s.connect(0)
		exec(t, conn, "SET tcp_keepalives_idle = 1", "SET tcp_keepalives_interval = 1", "SET tcp_keepalives_count = 1")
		beginFollowing(t, conn, "SELECT repeat('x', 10000) FROM generate_series(1, 100000)")
		return conn
	}
	paused, dead := stopReading(), stopReading()
	exec(t, admin, "SELECT pg_sleep(2)") // the sockets fill; if they have not, the client dies with data in flight
	hearNothing(t, dead.PgConn().Conn().(*net.TCPConn))
	defer paused.PgConn().Conn().Close()
	eventually(t, admin, fmt.Sprint(paused.PgConn().PID()),
		"SELECT coalesce(string_agg(pid::text, ','), '') FROM walle.sessions WHERE pid <> pg_backend_pid()")
}

// A standby whose machine has died must lose the claim that it wins, long before its keepalives fail. One that merely
// does not read its answer must keep its claim.
func TestDeadStandby_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	s := serve(t, 1)
	leader := s.connect(0)
	exec(t, leader, "CREATE STREAM slow", "CREATE STREAM s", "CREATE STREAM busy", "CREATE CONSUMER c ON s")
	standBy := func(object, then string) *net.TCPConn {
		exec(t, leader, "CLAIM "+object)
		conn := s.connect(0)
		beginFollowing(t, conn, "CLAIM "+object+" WITH (lease = '1s', writer = 'standby')"+then)
		eventually(t, leader, "active", fmt.Sprint("SELECT state FROM walle.sessions WHERE pid = ", conn.PgConn().PID()))
		return conn.PgConn().Conn().(*net.TCPConn)
	}
	standBy("STREAM slow", "")
	exec(t, leader, "RELEASE STREAM slow")
	for object, then := range map[string]string{"STREAM s": "", "CONSUMER c": "", "STREAM busy": "; SELECT pg_sleep(60)"} {
		hearNothing(t, standBy(object, then))
		exec(t, leader, "RELEASE "+object)
	}
	eventually(t, leader, "2", "SELECT count(*)::text FROM walle.sessions")
	exec(t, leader, "SET lock_timeout = '20s'", "CLAIM STREAM s", "CLAIM CONSUMER c", "CLAIM STREAM busy")
	eventually(t, leader, "standby", "SELECT writer FROM walle.writers WHERE stream = 'slow'")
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
