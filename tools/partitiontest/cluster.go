// Package partitiontest starts three real nodes, of which a test can cut one off from the others. Clients still reach all of them.
//
// The nodes reach each other through proxies, which find the calling process in /proc. So the package needs Linux, but
// not root.
//
// It has no tests of its own. To run the tests that use it: go test -run . ./client/scenarios ./cmd/walle
package partitiontest

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/launch"
)

// Cluster is the nodes n1, n2 and n3.
type Cluster struct {
	Nodes []*launch.Node

	firstPID atomic.Int64
	cut      atomic.Bool // if set, all bytes from and to n1 are lost, but its connections stay open
}

// Start starts a cluster that ends with the test, and waits until it has formed. env is added to the nodes' variables.
func Start(t *testing.T, program string, env ...string) *Cluster {
	t.Helper()
	group := &launch.Cluster{Program: program, Dir: t.TempDir()}
	t.Cleanup(func() { must(t, group.Close()) })
	nodes, err := group.Add(3)
	must(t, err)
	c := &Cluster{Nodes: nodes}
	var founders []string
	for _, n := range nodes {
		proxy, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		t.Cleanup(func() { _ = proxy.Close() })
		go c.accept(proxy, n)
		founders = append(founders, n.Name+"="+proxy.Addr().String())
	}
	for _, n := range nodes {
		n.Flags, n.Env = []string{"--cluster", strings.Join(founders, ",")}, env
		must(t, n.Start())
		c.firstPID.Store(int64(nodes[0].PID()))
	}
	for _, n := range nodes {
		Await(t, n, "SELECT count(nullif(sql_addr, '')) = 3 AND min(cluster_version) > 1 FROM walle.nodes WHERE alive")
	}
	return c
}

// CutOffFirst cuts n1 off from the other nodes, for the rest of the test.
func (c *Cluster) CutOffFirst() { c.cut.Store(true) }

// URL is a connection string for some nodes.
func URL(nodes ...*launch.Node) string {
	return "postgres://walle@" + launch.Hosts(nodes) + "/walle?sslmode=disable"
}

// Await waits until a query returns true in a new session on a node.
func Await(t *testing.T, n *launch.Node, query string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must(t, n.Await(ctx, func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, URL(n))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		var ok bool
		if err := conn.QueryRow(ctx, query).Scan(&ok); err != nil || ok {
			return err
		}
		return fmt.Errorf("not true yet: %s", query)
	}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *Cluster) accept(proxy net.Listener, target *launch.Node) {
	for {
		caller, err := proxy.Accept()
		if err != nil {
			return
		}
		go func() {
			defer caller.Close()
			callee, err := net.Dial("tcp", target.Peer)
			if err != nil {
				return
			}
			ofFirst := target == c.Nodes[0] || isOpenedBy(c.firstPID.Load(), caller)
			go c.carry(callee, caller, ofFirst)
			c.carry(caller, callee, ofFirst)
		}()
	}
}

func (c *Cluster) carry(to io.WriteCloser, from io.Reader, ofFirst bool) {
	defer to.Close()
	buffer := make([]byte, 64<<10)
	for {
		size, err := from.Read(buffer)
		if ofFirst && c.cut.Load() {
			size = 0
		}
		if _, failure := to.Write(buffer[:size]); err != nil || failure != nil {
			return
		}
	}
}

// isOpenedBy reports whether a process has the other end of an accepted connection.
func isOpenedBy(pid int64, conn net.Conn) bool {
	suffix := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	table, _ := os.ReadFile("/proc/net/tcp")
	var sockets []string
	for line := range strings.Lines(string(table)) {
		const local, remote, inode = 1, 2, 9
		f := strings.Fields(line)
		if strings.HasSuffix(f[local], suffix(conn.RemoteAddr())) && strings.HasSuffix(f[remote], suffix(conn.LocalAddr())) {
			sockets = append(sockets, "socket:["+f[inode]+"]")
		}
	}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	return slices.ContainsFunc(files, func(file string) bool {
		name, _ := os.Readlink(file) // the file may have been closed meanwhile
		return slices.Contains(sockets, name)
	})
}
