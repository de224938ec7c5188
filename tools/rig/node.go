package rig

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"sync/atomic"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/seaweedfs"
	"github.com/walle-log/walle/tools/rig/network"
)

// These are the indexes of a node's addresses, for Host.Addr.
const (
	sqlPort = iota
	peerPort
	httpPort
	proxyPort
)

// A Node is a server that runs walle start.
type Node struct {
	*Server
	SQL, HTTP string // the addresses for clients
	Disk      *Disk
	Proxy     *Proxy // may be nil

	// The following fields make up its command line. Change them only while you hold the node down.
	Program    string
	Flags      []string
	Location   Location
	Peer       string
	Advertises bool     // it listens for peers on all addresses of its host, and has --advertise
	Joins      bool     // Introduce gives it --join, and not --cluster
	seeds      []string // the --join or --cluster flag that Introduce has set

	Outcast  atomic.Bool  // the cluster has to refuse this node, so the node may exit with code 1
	Damaged  atomic.Bool  // its files are damaged, so it may end with exit code 1 or 3
	Refusals atomic.Int64 // how often it has ended for one of these reasons

	occupy atomic.Pointer[func()] // lets a vacant machine start; nil for a member
}

func (c *Cluster) newNode(host *Host, name string, disk *Disk) *Node {
	n := &Node{
		SQL: host.Addr(sqlPort), Peer: host.Addr(peerPort), HTTP: host.Addr(httpPort), Disk: disk,
		Program: c.Config.Program, Flags: c.Config.Flags,
	}
	if c.site.Network != nil {
		n.Peer = peerAddr(host.Number)
	}
	n.Server = host.NewServer(name, n.command)
	n.Excused = n.excused
	return n
}

func peerAddr(place int) string { return fmt.Sprint(network.PeerIP(place), ":", firstPort+peerPort) }

func (n *Node) command() *exec.Cmd {
	node := launch.Node{
		Program: n.Program, Name: n.Name, Data: n.Disk.Data(), SQL: n.Host.Addr(sqlPort), Peer: n.Peer, HTTP: n.HTTP,
		Flags: slices.Concat(n.seeds, n.Location.flags(), n.Flags), Env: seaweedfs.Env(),
	}
	if n.Host.site.Network != nil {
		node.Flags = append(node.Flags, "--insecure")
	}
	if n.Advertises {
		ip, port, _ := net.SplitHostPort(n.Peer)
		node.Peer, node.Flags = ":"+port, append(node.Flags, "--advertise", ip)
	}
	return node.Command()
}

func (n *Node) excused(code int) bool {
	full := n.Disk.WasFull()
	broken := n.Damaged.Load() && (code == 1 || code == 3) && !full
	refused := broken || (n.Outcast.Load() && code == 1)
	if refused {
		n.Refusals.Add(1)
	}
	return refused || full
}

// Move gives a node that is down another place in the network of peers.
func (n *Node) Move(place int) error {
	n.Peer = peerAddr(place)
	return n.Host.site.Network.Move(n.Host.Number, place)
}

// Vacate kills a member, and keeps its machine down (vacant) until Occupy is called.
func (n *Node) Vacate() { n.occupy.Store(new(n.Kill())) }

// Occupy starts a node on a vacant machine.
func (n *Node) Occupy() {
	n.Outcast.Store(false)
	up := *n.occupy.Swap(nil)
	up()
}

// IsMember reports whether the machine is not vacant.
func (n *Node) IsMember() bool { return n.occupy.Load() == nil }

// URL returns a connection string for this node alone.
func (n *Node) URL() string { return urlOf(n.SQL) }

// Do runs the steps in a new session on the node.
func (n *Node) Do(ctx context.Context, steps ...Step) error {
	return n.Host.site.Do(ctx, n.URL(), steps...)
}

// Check returns an error unless a health check, such as /readyz, succeeds.
func (n *Node) Check(ctx context.Context, route string) error {
	_, err := n.Host.site.Get(ctx, "http://"+n.HTTP+route)
	return err
}
