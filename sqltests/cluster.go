package sqltests

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
)

// A Cluster is a set of walle processes on loopback, each with its own data directory. Its methods may be called by
// several goroutines, but only one goroutine at a time may act on any one node.
type Cluster struct {
	group    launch.Cluster
	nodes    []*clusterNode
	env      []string // added to the environment of each node
	founders []*launch.Node
	certs    string // directory of the certificates, "" for nodes without TLS
	password string // the clients' password with TLS; "" if they have a certificate
}

type clusterNode struct {
	*launch.Node
	joined bool     // it has joined the cluster after that was formed
	more   []string // flags that a test has given
}

// These limit how long a node may take to start serving, and to stop.
const (
	startTimeout = 60 * time.Second
	endTimeout   = 30 * time.Second
)

// StartCluster starts n nodes of the binary bin with their data under dir, and with env added to their
// environment.
func StartCluster(ctx context.Context, bin, dir string, n int, env ...string) (*Cluster, error) {
	return startCluster(ctx, &Cluster{env: env, group: launch.Cluster{Program: bin, Dir: dir}}, n)
}

// StartSecureCluster starts n nodes with certificates in the directory certs. It creates the certificates if that
// directory has no CA yet.
func StartSecureCluster(ctx context.Context, bin, dir, certs string, n int) (*Cluster, error) {
	c := &Cluster{group: launch.Cluster{Program: bin, Dir: dir}}
	if err := c.MakeCertificates(ctx, certs, n); err != nil {
		return nil, err
	}
	c.UseCertificates(certs)
	return startCluster(ctx, c, n)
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
		if out, err := exec.CommandContext(ctx, c.group.Program, append(strings.Fields("cert "+args), "--dir", dir)...).CombinedOutput(); err != nil {
			return fmt.Errorf("walle cert %s: %w\n%s", args, err, out)
		}
	}
	return nil
}

// UseCertificates gives certificates to the nodes that are started from now on, and to clients.
func (c *Cluster) UseCertificates(dir string) { c.certs = dir }

func startCluster(ctx context.Context, c *Cluster, n int) (*Cluster, error) {
	if err := c.addNodes(n); err != nil {
		return nil, err
	}
	c.founders = slices.Clone(c.group.Nodes)
	if err := c.StartAll(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	// A node serves before the catalog has its first entries. A test that took the majority away at that moment
	// would find the catalog empty, so wait for those entries.
	const announced = "SELECT count(nullif(sql_addr, '')) = count(*) FROM walle.nodes"
	for i := range n {
		if err := c.await(ctx, i+1, announced); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// addNodes reserves names and ports for n more nodes.
func (c *Cluster) addNodes(n int) error {
	added, err := c.group.Add(n)
	for _, node := range added {
		node.Env = append(node.Env, c.env...)
		c.nodes = append(c.nodes, &clusterNode{Node: node})
	}
	return err
}

// join starts a node with an empty disk, which then joins the cluster. The node is either a new one with the next
// number, or an existing one whose process has ended.
func (c *Cluster) join(ctx context.Context, node int, flags []string) error {
	if node == len(c.nodes)+1 {
		if err := c.addNodes(1); err != nil {
			return err
		}
	}
	n := c.nodes[node-1]
	if n.Running() {
		return fmt.Errorf("node %d runs already", node)
	}
	if err := os.RemoveAll(n.Data); err != nil {
		return err
	}
	n.joined, n.more = true, flags
	if err := c.start(node); err != nil {
		return err
	}
	return c.serving(ctx, node)
}

// StartAll starts the nodes that are down and waits until all serve.
func (c *Cluster) StartAll(ctx context.Context) error {
	for i, node := range c.nodes {
		if !node.Running() {
			if err := c.start(i + 1); err != nil {
				return err
			}
		}
	}
	for i := range c.nodes {
		if err := c.serving(ctx, i+1); err != nil {
			return err
		}
	}
	return nil
}

// start starts the process of a node.
func (c *Cluster) start(node int) error {
	n := c.nodes[node-1]
	n.Flags = launch.FoundFlags(c.founders)
	if n.joined {
		n.Flags = launch.JoinFlags(slices.Delete(slices.Clone(c.group.Nodes), node-1, node))
	}
	if c.certs != "" {
		n.Flags = append(n.Flags, "--certs", c.certs)
	}
	n.Flags = append(n.Flags, n.more...)
	return n.Start()
}

func (c *Cluster) serving(ctx context.Context, node int) error {
	return c.await(ctx, node, "SELECT true")
}

// await waits until a node answers a query with true.
func (c *Cluster) await(ctx context.Context, node int, query string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return c.nodes[node-1].Process.Await(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		s, err := Open(ctx, c.DSN(node), Simple)
		if err != nil {
			return err
		}
		defer closeSession(ctx, &session{Session: s})
		res, err := s.Exec(ctx, query, nil)
		switch {
		case err != nil:
			return err
		case res.Failed:
			return errors.New(res.Error)
		case *res.Rows[0][0] != "t":
			return fmt.Errorf("not true yet: %s", query)
		}
		return nil
	})
}

// Nodes returns the number of nodes.
func (c *Cluster) Nodes() int { return len(c.nodes) }

// Addr returns host:port at which a node, numbered from 1, speaks SQL.
func (c *Cluster) Addr(node int) string { return c.nodes[node-1].SQL }

// PeerAddr returns host:port at which other nodes reach a node.
func (c *Cluster) PeerAddr(node int) string { return c.nodes[node-1].Peer }

// HostPort is Addr in two parts.
func (c *Cluster) HostPort(node int) (host, port string) {
	host, port, _ = net.SplitHostPort(c.Addr(node)) // the address is valid, because this package has made it
	return host, port
}

// PID returns the process id of a running node.
func (c *Cluster) PID(node int) int { return c.nodes[node-1].PID() }

// DSN returns the connection string of one node.
func (c *Cluster) DSN(node int) string {
	return fmt.Sprintf("postgres://%s@%s/walle?%s", c.user(), c.Addr(node), c.security())
}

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
	return fmt.Sprintf("postgres://%s@%s/walle?%s&connect_timeout=5", c.user(), launch.Hosts(c.group.Nodes), c.security())
}

// Act applies a script's action to a node. The actions start and join return when the node serves. The flags of walle
// start are kept for later starts, until another action gives new flags.
func (c *Cluster) Act(ctx context.Context, node int, action string, flags ...string) error {
	if action == "join" && node >= 1 && node <= len(c.nodes)+1 {
		return c.join(ctx, node, flags)
	}
	if node < 1 || node > len(c.nodes) {
		return fmt.Errorf("no node %d", node)
	}
	n := c.nodes[node-1]
	if action == "start" {
		if n.Running() {
			return fmt.Errorf("node %d runs already", node)
		}
		if len(flags) > 0 {
			n.more = flags
		}
		if err := c.start(node); err != nil {
			return err
		}
		return c.serving(ctx, node)
	}
	if !n.Running() {
		return fmt.Errorf("node %d does not run", node)
	}
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	switch action {
	case "kill":
		n.Kill()
		return nil
	case "stop":
		return n.End(ctx, syscall.SIGTERM)
	case "pause":
		return n.Freeze()
	case "resume":
		return n.Signal(syscall.SIGCONT)
	}
	return fmt.Errorf("no such action: %q", action)
}

// Ended waits until a node's process has ended by itself, and returns its exit code and the end of what it has written.
func (c *Cluster) Ended(ctx context.Context, node int) (code int, log string, err error) {
	n := c.nodes[node-1]
	select {
	case <-n.Done():
		return n.ExitCode(), launch.Tail(n.Log), nil
	case <-ctx.Done():
		return 0, "", fmt.Errorf("node %d does not end: %w", node, ctx.Err())
	}
}

// KillAll kills every node at once.
func (c *Cluster) KillAll() { c.group.Kill() }

// Close kills all running nodes. Their data stay.
func (c *Cluster) Close() error { return c.group.Close() }

// Logs returns the end of what each node has written.
func (c *Cluster) Logs() string {
	var b strings.Builder
	for _, n := range c.nodes {
		if n.Process != nil {
			fmt.Fprintf(&b, "--- %s\n%s\n", n.Name, launch.Tail(n.Log))
		}
	}
	return b.String()
}

// Target returns the cluster as a target for scripts.
func (c *Cluster) Target(protocol Protocol) Target {
	return Target{
		System: "walle", Protocol: protocol, Nodes: len(c.nodes), Act: c.Act,
		Open: func(ctx context.Context, node int) (Session, error) { return Open(ctx, c.DSN(node), protocol) },
	}
}
