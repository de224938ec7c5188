//go:build unix

// Package clienttest runs a WALLE cluster for the tests of programs that use it: three processes on loopback,
// which a test can kill, freeze and restart. An [Instance] runs your own service against the cluster, so that a test can
// also cut off, freeze and crash that. The package works on Unix systems, and needs no root.
//
// The program that it runs is $WALLE_PROGRAM, or else walle in PATH. Install it with
//
//	go install github.com/walle-log/walle/cmd/walle@latest
//
// In WALLE's own repository, and in a module that replaces WALLE with a directory, the program is built from that
// source instead of being looked up in PATH.
//
// To test it: go test ./client ./client/clienttest
package clienttest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/walle-log/walle/internal/launch"
)

// Cluster is three nodes, named n1, n2 and n3. It is safe for concurrent use.
type Cluster struct {
	mu      sync.Mutex // guards the nodes' processes
	cluster launch.Cluster
}

// patience limits the wait for a node to start or stop, and for an instance to end.
const patience = 2 * time.Minute

// Start starts a cluster that ends with the test.
func Start(t testing.TB) *Cluster {
	t.Helper()
	c, err := New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// New starts a cluster with its data and logs in dir, and waits until it is ready. Use it in TestMain to share a cluster
// among tests.
func New(dir string) (*Cluster, error) {
	program, err := findProgram(dir)
	if err != nil {
		return nil, err
	}
	c := &Cluster{cluster: launch.Cluster{Program: program, Dir: dir}}
	// A laptop's sleep may look like a jump of the clocks, so turn --clock-hold off. Use environment variables, because
	// an older walle refuses unknown flags, but ignores unknown variables.
	err = c.cluster.Found(3, func(_ int, n *launch.Node) { n.Env = append(n.Env, "WALLE_CLOCK_HOLD=0", "WALLE_FOR_TESTS=true") })
	for _, n := range c.cluster.Nodes {
		if err == nil {
			err = await(n, "/readyz")
		}
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

const module = "github.com/walle-log/walle"

func findProgram(dir string) (string, error) {
	if program := os.Getenv("WALLE_PROGRAM"); program != "" {
		return program, nil
	}
	const checkout = "{{if or .Main (and .Replace (not .Replace.Version))}}{{.Dir}}{{end}}"
	out, _ := exec.Command("go", "list", "-m", "-f", checkout, module).Output() // without Go, PATH remains
	source := strings.TrimSpace(string(out))
	if source == "" {
		program, err := exec.LookPath("walle")
		if err != nil {
			return "", fmt.Errorf("%w; set WALLE_PROGRAM, or run: go install %s/cmd/walle@latest", err, module)
		}
		return program, nil
	}
	program, err := filepath.Abs(filepath.Join(dir, "walle"))
	if err != nil {
		return "", err
	}
	build := exec.Command("go", "build", "-C", source, "-ldflags=-s -w", "-o", program, "./cmd/walle")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build walle: %w\n%s", err, out)
	}
	return program, nil
}

func await(n *launch.Node, check string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return n.Await(ctx, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+check, nil)
		if err != nil {
			return err
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	})
}

// URL is a connection string that lists all nodes, for client.New or any driver.
func (c *Cluster) URL() string { return connString(launch.Hosts(c.cluster.Nodes)) }

func connString(hosts ...string) string {
	return "postgres://walle@" + strings.Join(hosts, ",") + "/walle?sslmode=disable"
}

// Nodes returns the names of the nodes, in the order of URL.
func (c *Cluster) Nodes() []string {
	var names []string
	for _, n := range c.cluster.Nodes {
		names = append(names, n.Name)
	}
	return names
}

// Kill ends a node like a crash, if it runs.
func (c *Cluster) Kill(node string) error {
	return c.with(node, func(n *launch.Node) error {
		n.Kill()
		return nil
	})
}

// Stop shuts a node down cleanly, if it runs.
func (c *Cluster) Stop(node string) error { return c.with(node, stop) }

func stop(n *launch.Node) error {
	if !n.Running() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return errors.Join(n.Signal(syscall.SIGCONT), n.End(ctx, syscall.SIGTERM))
}

// Restart stops a node if it runs, and starts it again. It waits until the node is ready or, if no other node runs,
// until it serves.
func (c *Cluster) Restart(node string) error {
	return c.with(node, func(n *launch.Node) error {
		if err := stop(n); err != nil {
			return err
		}
		check := "/healthz"
		for _, other := range c.cluster.Nodes {
			if other.Running() {
				check = "/readyz"
			}
		}
		if err := n.Start(); err != nil {
			return err
		}
		return await(n, check)
	})
}

// Freeze pauses a node, which then neither answers nor breaks its connections.
func (c *Cluster) Freeze(node string) error {
	return c.with(node, func(n *launch.Node) error { return n.Freeze() })
}

// Thaw lets a frozen node continue.
func (c *Cluster) Thaw(node string) error {
	return c.with(node, func(n *launch.Node) error { return n.Signal(syscall.SIGCONT) })
}

// Close kills the nodes. Their data and logs stay.
func (c *Cluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster.Close()
}

func (c *Cluster) with(node string, f func(*launch.Node) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.cluster.Nodes {
		if n.Name == node {
			return f(n)
		}
	}
	return fmt.Errorf("the cluster has no node %q", node)
}
