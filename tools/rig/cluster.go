package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/seaweedfs"
)

// Config describes a cluster.
type Config struct {
	Program string
	Flags   []string // more flags for walle start
	Nodes   int      // how many nodes found the cluster
	Spares  int      // how many more nodes join it
	Vacant  int      // how many more machines stay down until Node.Occupy is called
	Disk    int64    // the size of each node's disk in bytes; with 0, the nodes use plain directories
	Layout  []Slot   // has a place for each node, or is nil
	Home    string   // the region of the layout in which the clients and their streams stay; "" is all
	Proxy   bool     // clients reach each node through a Proxy
	Prefix  string   // goes before the nodes' names, for a second cluster on the site
}

// A Cluster is a set of nodes, named n1, n2 and so on. A node that is replaced leaves its name to its successor.
type Cluster struct {
	Config Config
	Nodes  []*Node
	site   *Site
}

// StartCluster returns when all members serve, and know each other's versions.
func (s *Site) StartCluster(ctx context.Context, cfg Config) (*Cluster, error) {
	c := &Cluster{Config: cfg, site: s}
	for i := range cfg.Nodes + cfg.Spares + cfg.Vacant {
		n, err := c.addNode(fmt.Sprint(cfg.Prefix, "n", i+1))
		if err != nil {
			return nil, err
		}
		n.Joins = i >= cfg.Nodes
		if i >= cfg.Nodes+cfg.Spares {
			n.Vacate()
		}
	}
	for _, group := range [][]*Node{c.Nodes[:cfg.Nodes], c.Nodes[cfg.Nodes:]} {
		for _, n := range group {
			c.Introduce(n)
			n.Start()
		}
		if err := awaitMembers(ctx, group, Exec("SELECT 1")); err != nil {
			return nil, err
		}
	}
	met := fmt.Sprintf("SELECT count(*) = %d FROM walle.nodes WHERE alive AND sql_addr <> ''", len(c.Members()))
	return c, awaitMembers(ctx, c.Nodes, Holds(met))
}

func awaitMembers(ctx context.Context, nodes []*Node, do Step) error {
	for _, n := range members(nodes) {
		if err := n.Await(ctx, func(ctx context.Context) error { return n.Do(ctx, do) }); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) addNode(name string) (*Node, error) {
	host, err := c.site.NewHost()
	if err != nil {
		return nil, err
	}
	slot := Slot{DiskPercent: 100}
	if c.Config.Layout != nil {
		slot = c.Config.Layout[len(c.Nodes)]
	}
	disk, err := c.site.NewDisk(name, c.Config.Disk*slot.DiskPercent/100)
	if err != nil {
		return nil, err
	}
	n := c.newNode(host, name, disk)
	n.Location = slot.Location
	c.Nodes = append(c.Nodes, n)
	if c.Config.Proxy {
		n.Proxy, err = host.newProxy(proxyPort, n.SQL)
		n.SQL = host.Addr(proxyPort)
	}
	return n, err
}

// Clone returns a node with the name and flags of the original node, on another host and disk. It is marked as an
// Outcast, and is not started.
func (c *Cluster) Clone(original *Node, host *Host, disk *Disk) *Node {
	n := c.newNode(host, original.Name, disk)
	n.Log, n.seeds, n.Advertises = c.site.Path("clone.log"), original.seeds, original.Advertises
	n.Outcast.Store(true)
	return n
}

// Introduce puts the current addresses of the other nodes into the flags of a node that is down. Like a real
// configuration file, those flags become stale when the cluster changes later.
func (c *Cluster) Introduce(n *Node) {
	var founders, others []*launch.Node
	for i, other := range c.Nodes {
		peer := &launch.Node{Name: other.Name, Peer: other.Peer}
		if i < c.Config.Nodes {
			founders = append(founders, peer)
		}
		if other != n && other.IsMember() {
			others = append(others, peer)
		}
	}
	n.seeds = launch.FoundFlags(founders)
	if n.Joins {
		n.seeds = launch.JoinFlags(others)
	}
}

// Members returns the nodes that are not vacant.
func (c *Cluster) Members() []*Node { return members(c.Nodes) }

// Near returns the members that clients use: those of the Home region, if there is one.
func (c *Cluster) Near() []*Node { return members(c.Machines()) }

// Machines is like Near, but includes the vacant machines, which may join later.
func (c *Cluster) Machines() []*Node {
	far := func(n *Node) bool { return c.Config.Home != "" && n.Location.Region != c.Config.Home }
	return slices.DeleteFunc(slices.Clone(c.Nodes), far)
}

func members(nodes []*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !n.IsMember() })
}

// Medium returns the least capable Medium among the disks of all nodes.
func (c *Cluster) Medium() Medium {
	least := BlockDevice
	for _, n := range c.Nodes {
		least = min(least, n.Disk.Medium)
	}
	return least
}

// URL returns a connection string for a client that uses the first node that answers. The string includes the vacant
// machines, which may join later.
func (c *Cluster) URL() string {
	var addrs []string
	for _, n := range c.Machines() {
		addrs = append(addrs, n.SQL)
	}
	return urlOf(strings.Join(addrs, ","))
}

func urlOf(addrs string) string {
	return "postgres://walle@" + addrs + "/walle?sslmode=disable&connect_timeout=3"
}

// Walle runs a command of the first node's program against the cluster, and returns what it has printed.
func (c *Cluster) Walle(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, c.Nodes[0].Program, append(args, "--dsn", c.URL())...)
	cmd.Env = append(os.Environ(), seaweedfs.Env()...)
	return c.site.Clients.Run(cmd)
}

// KeepData ends all nodes, and copies the data of disks in memory into the site's directory.
func (c *Cluster) KeepData() (err error) {
	for _, n := range c.Nodes {
		n.Retire()
		if n.Disk.Medium != PlainDirectory {
			err = errors.Join(err, n.Disk.CopyTo(c.site.Path("kept/"+n.Name)))
		}
	}
	return err
}
