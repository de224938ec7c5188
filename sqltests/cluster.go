package sqltests

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/slt"
)

// A Cluster is the cluster of the scripts, with what other tests need besides: certificates, addresses and logs.
type Cluster struct {
	*slt.Cluster
	program  string
	certs    string // directory of the certificates, "" for nodes without TLS
	password string // the clients' password with TLS; "" if they have a certificate
}

// StartCluster starts n nodes of the binary bin with their data under dir, and with env added to their
// environment.
func StartCluster(ctx context.Context, bin, dir string, n int, env ...string) (*Cluster, error) {
	return startCluster(ctx, &Cluster{program: bin}, dir, n, env)
}

// StartSecureCluster starts n nodes with certificates in the directory certs. It creates the certificates if that
// directory has no CA yet.
func StartSecureCluster(ctx context.Context, bin, dir, certs string, n int) (*Cluster, error) {
	c := &Cluster{program: bin, certs: certs}
	if err := c.MakeCertificates(ctx, certs, n); err != nil {
		return nil, err
	}
	return startCluster(ctx, c, dir, n, nil)
}

func startCluster(ctx context.Context, c *Cluster, dir string, n int, env []string) (*Cluster, error) {
	started, err := slt.StartCluster(ctx, slt.ClusterConfig{
		Program: c.program, Dir: dir, Nodes: n, Env: env, Flags: c.nodeFlags, DSN: c.dsnOf,
	})
	if err != nil {
		return nil, err
	}
	c.Cluster = started
	return c, nil
}

func (c *Cluster) nodeFlags() []string {
	if c.certs == "" {
		return nil
	}
	return []string{"--certs", c.certs}
}

func (c *Cluster) dsnOf(addr string) string {
	return fmt.Sprintf("postgres://%s@%s/walle?%s", c.user(), addr, c.security())
}

func (c *Cluster) all() (nodes []*launch.Node) {
	for i := range c.Nodes() {
		nodes = append(nodes, c.Node(i+1))
	}
	return nodes
}

// MakeCertificates makes certificates for the first n nodes, and for the role walle if there is no CA in dir yet.
func (c *Cluster) MakeCertificates(ctx context.Context, dir string, n int) error {
	commands := []string{"ca", "user walle"}
	if _, err := os.Stat(filepath.Join(dir, "ca.crt")); err == nil {
		commands = nil
	}
	for i := range n {
		commands = append(commands, fmt.Sprintf("node n%d localhost --renew", i+1))
	}
	for _, args := range commands {
		if out, err := exec.CommandContext(ctx, c.program, append(strings.Fields("cert "+args), "--dir", dir)...).CombinedOutput(); err != nil {
			return fmt.Errorf("walle cert %s: %w\n%s", args, err, out)
		}
	}
	return nil
}

// UseCertificates gives certificates to the nodes that are started from now on, and to clients.
func (c *Cluster) UseCertificates(dir string) { c.certs = dir }

// Addr returns host:port at which a node, numbered from 1, speaks SQL.
func (c *Cluster) Addr(node int) string { return c.Node(node).SQL }

// PeerAddr returns host:port at which other nodes reach a node.
func (c *Cluster) PeerAddr(node int) string { return c.Node(node).Peer }

// HostPort is Addr in two parts.
func (c *Cluster) HostPort(node int) (host, port string) {
	host, port, _ = net.SplitHostPort(c.Addr(node)) // the address is valid, because this package has made it
	return host, port
}

// PID returns the process id of a running node.
func (c *Cluster) PID(node int) int { return c.Node(node).PID() }

// user returns the clients' role, with its password if there is one. With certificates the role has to exist, which is
// always true of the role walle.
func (c *Cluster) user() string {
	switch {
	case c.certs == "":
		return "app"
	case c.password != "":
		return "walle:" + c.password
	}
	return "walle"
}

// UsePassword makes clients give the password of walle from now on, in place of a certificate.
func (c *Cluster) UsePassword(password string) { c.password = password }

// security returns the TLS parameters of a DSN.
func (c *Cluster) security() string {
	if c.certs == "" {
		return "sslmode=disable"
	}
	file := func(name string) string { return filepath.Join(c.certs, name) }
	if c.password != "" {
		return "sslmode=verify-full&sslrootcert=" + file("ca.crt")
	}
	return fmt.Sprintf("sslmode=verify-full&sslrootcert=%s&sslcert=%s&sslkey=%s", file("ca.crt"), file("user.walle.crt"), file("user.walle.key"))
}

// AnyDSN returns a connection string with all nodes, for a client that uses the first node that answers.
func (c *Cluster) AnyDSN() string {
	return fmt.Sprintf("postgres://%s@%s/walle?%s&connect_timeout=5", c.user(), launch.Hosts(c.all()), c.security())
}

// Ended waits until a node's process has ended by itself, and returns its exit code and the end of what it has written.
func (c *Cluster) Ended(ctx context.Context, node int) (code int, log string, err error) {
	n := c.Node(node)
	select {
	case <-n.Done():
		return n.ExitCode(), launch.Tail(n.Log), nil
	case <-ctx.Done():
		return 0, "", fmt.Errorf("node %d does not end: %w", node, ctx.Err())
	}
}

// Logs returns the end of what each node has written.
func (c *Cluster) Logs() string {
	var b strings.Builder
	for _, n := range c.all() {
		if n.Process != nil {
			fmt.Fprintf(&b, "--- %s\n%s\n", n.Name, launch.Tail(n.Log))
		}
	}
	return b.String()
}
