package launch

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/walle-log/walle/internal/port"
)

// Cluster is a set of walle nodes on loopback, named n1, n2 and so on. It is not safe for concurrent use, but different
// goroutines may use different nodes.
type Cluster struct {
	Program string // the program that new nodes run
	Dir     string // gets a data directory and a log for each node
	Nodes   []*Node
}

// Node is a data directory and its ports. A change of its fields applies to the next Start.
type Node struct {
	*Process // the process that was started last, or nil

	Name            string
	SQL, Peer, HTTP string // addresses
	Data, Log       string // paths
	Program         string
	Flags           []string // flags for walle start, besides the name, the directory and the addresses
	Env             []string // added to this process's environment

	ports *port.Block
}

// Add reserves names and ports for count more nodes, and returns them. It does not start them.
func (c *Cluster) Add(count int) ([]*Node, error) {
	for range count {
		ports, err := port.Hold(3)
		if err != nil {
			return nil, err
		}
		name := fmt.Sprintf("n%d", len(c.Nodes)+1)
		c.Nodes = append(c.Nodes, &Node{
			Name: name, SQL: ports.Addr(0), Peer: ports.Addr(1), HTTP: ports.Addr(2), ports: ports,
			Data: filepath.Join(c.Dir, name), Log: filepath.Join(c.Dir, name+".log"), Program: c.Program,
		})
	}
	return slices.Clone(c.Nodes[len(c.Nodes)-count:]), nil
}

// Found founds a cluster by starting its first nodes, and does not wait until they serve. It calls adjust for each
// node before it starts that node.
func (c *Cluster) Found(count int, adjust func(i int, n *Node)) error {
	nodes, err := c.Add(count)
	for i, n := range nodes {
		n.Flags = FoundFlags(nodes)
		adjust(i, n)
		err = errors.Join(err, n.Start())
	}
	return err
}

// Close kills the nodes and frees their ports. Their data and logs stay.
func (c *Cluster) Close() (err error) {
	c.Kill()
	for _, n := range c.Nodes {
		err = errors.Join(err, n.ports.Close())
	}
	return err
}

// Kill kills all nodes at the same time.
func (c *Cluster) Kill() {
	running := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Running() })
	for _, n := range running {
		_ = n.cmd.Process.Kill() // it may have ended
	}
	for _, n := range running {
		<-n.done
	}
}

// FoundFlags returns the flags with which the given nodes create a new cluster.
func FoundFlags(nodes []*Node) []string {
	if len(nodes) == 1 && nodes[0].Name == "n1" {
		return []string{"--node="} // with --cluster, the node would first wait for the nodes of an existing cluster
	}
	return []string{"--cluster", list(nodes, func(n *Node) string { return n.Name + "=" + n.Peer })}
}

// JoinFlags returns the flags with which a new node joins the cluster of nodes.
func JoinFlags(nodes []*Node) []string {
	return []string{"--join", list(nodes, func(n *Node) string { return n.Peer })}
}

// Hosts lists the SQL addresses of nodes, for a client that takes the first one that answers.
func Hosts(nodes []*Node) string { return list(nodes, func(n *Node) string { return n.SQL }) }

func list(nodes []*Node, item func(*Node) string) string {
	items := make([]string, len(nodes))
	for i, n := range nodes {
		items[i] = item(n)
	}
	return strings.Join(items, ",")
}

// Command returns the command that runs the node.
func (n *Node) Command() *exec.Cmd {
	cmd := exec.Command(n.Program, "start", "--node", n.Name, "--data", n.Data, "--sql", n.SQL, "--peer", n.Peer, "--http", n.HTTP)
	cmd.Args = append(cmd.Args, n.Flags...)
	// The user's WALLE_ variables are meant for another node.
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "WALLE_") }), n.Env...)
	return cmd
}

// Start starts the node's process, and does not wait until it serves.
func (n *Node) Start() error {
	if n.Running() {
		return fmt.Errorf("node %s is still running", n.Name)
	}
	p, err := Start(n.Command(), n.Log)
	if err != nil {
		return err
	}
	n.Process = p
	return nil
}

// Running reports whether the node has a process that has not ended.
func (n *Node) Running() bool {
	if n.Process == nil {
		return false
	}
	select {
	case <-n.done:
		return false
	default:
		return true
	}
}
