package slt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/walle-log/walle/internal/launch"
)

// ClusterConfig describes a new Cluster.
type ClusterConfig struct {
	Program string // the walle that the nodes run
	Dir     string // gets the nodes' data and logs
	Nodes   int
	Env     []string // added to the environment of each node
	// Flags, unless nil, returns further flags of walle start. It is called whenever a node starts.
	Flags func() []string
	// DSN returns the connection string for the node at an address.
	DSN func(addr string) string
}

// A Cluster is a set of walle processes on loopback, each with its own data directory. Its methods may be called by
// several goroutines, but only one goroutine at a time may act on any one node.
type Cluster struct {
	cfg      ClusterConfig
	group    launch.Cluster
	nodes    []*clusterNode
	founders []*launch.Node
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

// StartCluster founds a cluster, and returns when all its nodes serve.
func StartCluster(ctx context.Context, cfg ClusterConfig) (*Cluster, error) {
	c := &Cluster{cfg: cfg, group: launch.Cluster{Program: cfg.Program, Dir: cfg.Dir}}
	if err := c.addNodes(cfg.Nodes); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.founders = slices.Clone(c.group.Nodes)
	if err := c.StartAll(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	// A node serves before the catalog has its first entries. A test that took the majority away at that moment
	// would find the catalog empty, so wait for those entries.
	const announced = "SELECT count(nullif(sql_addr, '')) = count(*) FROM walle.nodes"
	for i := range c.nodes {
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
		node.Env = append(node.Env, c.cfg.Env...)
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
	if c.cfg.Flags != nil {
		n.Flags = append(n.Flags, c.cfg.Flags()...)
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
		defer closeSession(ctx, s)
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

// Node returns a node, numbered from 1.
func (c *Cluster) Node(node int) *launch.Node { return c.nodes[node-1].Node }

// DSN returns the connection string of one node.
func (c *Cluster) DSN(node int) string { return c.cfg.DSN(c.Node(node).SQL) }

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
		return errors.Join(n.Signal(syscall.SIGCONT), n.End(ctx, syscall.SIGTERM)) // it may be paused
	case "pause":
		return n.Freeze()
	case "resume":
		return n.Signal(syscall.SIGCONT)
	}
	return fmt.Errorf("no such action: %q", action)
}

// KillAll kills every node at once.
func (c *Cluster) KillAll() { c.group.Kill() }

// Close kills all running nodes. Their data stay.
func (c *Cluster) Close() error { return c.group.Close() }

// Target returns the cluster as a target for scripts.
func (c *Cluster) Target(protocol Protocol) Target {
	return Target{
		System: "walle", Protocol: protocol, Nodes: len(c.nodes), Act: c.Act,
		Open: func(ctx context.Context, node int) (Session, error) { return Open(ctx, c.DSN(node), protocol) },
	}
}
