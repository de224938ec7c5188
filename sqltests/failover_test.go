package sqltests_test

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestFailover_Slow fails where a client that knows several nodes, or HAProxy, does not get to one that serves while
// another ends, is down or starts.
func TestFailover_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	url := fmt.Sprintf("//%s,%s/walle?user=app", c.Addr(1), c.Addr(2))
	busy := connect(t, c.DSN(1))
	mustExec(t, busy, "BEGIN")
	stopped := make(chan error, 1)
	go func() { stopped <- c.Act(t.Context(), 1, "stop") }()
	awaitRefusal(t, c.DSN(1)) // the node waits for the transaction, and refuses new connections
	t.Run("pgx", func(t *testing.T) { waitFor(t, connect(t, "postgres:"+url), "n2", "SHOW walle.node") })
	t.Run("libpq", func(t *testing.T) {
		leadsToSecond(t, installed.Client(t, "psql"), "-XAtc", "SHOW walle.node", "postgres:"+url)
	})
	t.Run("JDBC", func(t *testing.T) {
		leadsToSecond(t, append(java(t), "testdata/jdbc/Hosts.java", "jdbc:postgresql:"+url)...)
	})
	busy.Close(t.Context())
	if err := <-stopped; err != nil {
		t.Fatal(err)
	}
	t.Run("postgres.js", func(t *testing.T) { leadsToSecond(t, append(node(t), "testdata/node/hosts.js", "postgres:"+url)...) })
	t.Run("HAProxy", func(t *testing.T) { testHAProxy(t, c) })
}

// leadsToSecond runs a program that prints to which node it was led.
func leadsToSecond(t *testing.T, command ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput()
	if node := strings.TrimSpace(string(out)); err != nil || node != "n2" {
		t.Errorf("led to %s (%v), want n2", node, err)
	}
}

// awaitRefusal returns when a node that was told to stop refuses new connections.
func awaitRefusal(t *testing.T, dsn string) {
	t.Helper()
	soon(t, func() error {
		conn, err := pgx.Connect(t.Context(), dsn)
		if err != nil {
			return nil
		}
		return errors.Join(errors.New("the node lets clients in"), conn.Close(t.Context()))
	})
}

// testHAProxy puts HAProxy in front of three nodes, of which the first is down. It asks each whether it lets
// user app in.
func testHAProxy(t *testing.T, c *sqltests.Cluster) {
	addr, _ := freePort(t)
	serve(t, "haproxy", "-db", "-f", writeConfig(t, "haproxy.cfg", fmt.Sprintf(`
defaults
	mode tcp
	timeout connect 5s
	timeout client 1h
	timeout server 1h
	option redispatch
listen walle
	bind %s
	balance roundrobin
	option pgsql-check user app
	default-server check inter 100ms fall 1 rise 1
	server n1 %s
	server n2 %s
	server n3 %s
`, addr, c.Addr(1), c.Addr(2), c.Addr(3))))
	dsn := fmt.Sprintf("postgres://app@%s/walle?sslmode=disable", addr)
	next := func() (node string, err error) {
		conn, err := pgx.Connect(t.Context(), dsn)
		if err != nil {
			return "", err
		}
		defer conn.Close(t.Context())
		err = conn.QueryRow(t.Context(), "SHOW walle.node").Scan(&node)
		return node, err
	}
	soon(t, func() error { _, err := next(); return err })
	for range 4 {
		if node, err := next(); err != nil || node == "n1" {
			t.Errorf("led to %q (%v), while n1 is down", node, err)
		}
	}
	if err := c.Act(t.Context(), 1, "start"); err != nil {
		t.Fatal(err)
	}
	soon(t, func() error {
		if node, err := next(); err != nil || node != "n1" {
			return fmt.Errorf("led to %q (%v), never to n1", node, err)
		}
		return nil
	})
}
