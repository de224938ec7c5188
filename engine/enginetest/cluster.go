// Package enginetest runs engines for tests in one process, with real stores in memory.
//
// Inside a testing/synctest bubble, the nodes use the bubble's clock and a network in memory, so waiting for a lease
// takes no time. That clock advances only while all goroutines block on channels, timers or the network: a test must
// pause in a loop that polls, and must not hold a mutex to keep a node waiting. Outside a bubble, as in a benchmark,
// the nodes use the machine's clock and TCP on loopback.
//
// To test it: go test ./engine
package enginetest

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/memnet"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/grpcnet"
	"github.com/walle-log/walle/replication/incarnation"
	"github.com/walle-log/walle/replication/node"
)

// Cluster is a set of nodes that are connected to each other.
type Cluster struct {
	t       testing.TB
	Network grpcnet.Network // nil outside a bubble
	Nodes   []*Node

	lose atomic.Pointer[func(replication.Envelope) bool] // see Lose
}

// Node is one node of a Cluster.
type Node struct {
	Peer   grpcnet.Peer
	Store  *store.Store   // nil while the node is down
	Net    *grpcnet.Net   // nil while the node is down
	Engine *engine.Engine // nil while the node is down
	Calls  *rpc.Mux       // has only the handlers of the engine after each start
	// Wrap, if set, wraps the store at the next start.
	Wrap func(node.Storage) node.Storage
	// TuneStore, if set, changes the store's configuration at the next start.
	TuneStore func(*store.Config)
	// Tune, if set, changes the engine's configuration at the next start.
	Tune func(*engine.Config)

	pipes atomic.Pointer[func(replication.NodeID, grpcnet.Pipe)] // see ServePipes

	cluster *Cluster
	fs      *vfs.MemFS
	// The streams that Host has given to the node, including before restarts.
	hosted map[replication.StreamID]replication.Configuration
}

// number is the cluster number in every test.
const number = 7

// New starts a cluster of n nodes, n1, n2, ... They are closed with the test.
func New(t testing.TB, n int) *Cluster {
	c := &Cluster{t: t}
	addr := c.openNetwork(n)
	for i := range n {
		c.Nodes = append(c.Nodes, &Node{
			Peer:    grpcnet.Peer{Name: fmt.Sprintf("n%d", i+1), Addr: addr(i)},
			cluster: c, fs: vfs.NewMem(), hosted: make(map[replication.StreamID]replication.Configuration),
		})
	}
	for _, node := range c.Nodes {
		node.listen()
	}
	for _, node := range c.Nodes {
		node.serve()
	}
	t.Cleanup(func() {
		for _, node := range c.Nodes {
			node.Stop()
		}
	})
	return c
}

// inBubble reports whether the caller runs in a bubble, whose clock starts in the year 2000.
func inBubble() bool { return time.Now().Year() < 2020 }

// openNetwork prepares the network for n nodes, and returns their addresses by index. A node that restarts gets the
// same address.
func (c *Cluster) openNetwork(n int) (addr func(int) string) {
	if inBubble() {
		network := new(memnet.Network)
		c.Network = network
		c.t.Cleanup(network.Wait)
		return func(i int) string { return fmt.Sprintf("n%d:1", i+1) }
	}
	ports, err := port.Hold(n)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := ports.Close(); err != nil {
			c.t.Error(err)
		}
	})
	return ports.Addr
}

// bubbleClock is a node.Clock that follows package time. Like the machine's, it is above 0 when it is first read.
type bubbleClock struct{ start time.Time }

func (c bubbleClock) Now() replication.Time { return replication.Time(time.Since(c.start) + 1) }
func (c bubbleClock) Wall() int64           { return time.Now().UnixMicro() }

func (c *Cluster) newClock() node.Clock {
	if inBubble() {
		return bubbleClock{time.Now()}
	}
	clock, err := node.NewSystemClock()
	if err != nil {
		c.t.Fatal(err)
	}
	return clock
}

// Configuration returns a configuration whose members are the nodes with the given
// indices, or all nodes.
func (c *Cluster) Configuration(indices ...int) replication.Configuration {
	config := replication.Configuration{Number: 1}
	for i, n := range c.Nodes {
		if len(indices) == 0 || slices.Contains(indices, i) {
			config.Members = append(config.Members, n.Peer.ID)
		}
	}
	slices.Sort(config.Members)
	return config
}

// Host makes the members of config hold a stream.
func (c *Cluster) Host(id replication.StreamID, config replication.Configuration) {
	c.t.Helper()
	for _, n := range c.Nodes {
		if config.Has(n.Peer.ID) {
			n.hosted[id] = config
			n.host()
		}
	}
}

// logger writes to standard error if WALLE_TEST_LOG is set.
func logger(name string) *slog.Logger {
	if os.Getenv("WALLE_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo})).With("node", name)
}

func (n *Node) fail(err error) { n.cluster.t.Errorf("node %s failed: %v", n.Peer.Name, err) }

func (n *Node) listen() {
	t := n.cluster.t
	t.Helper()
	disk := store.Config{Dir: "/" + n.Peer.Name, FS: n.fs, OnFatal: n.fail}
	if n.TuneStore != nil {
		n.TuneStore(&disk)
	}
	s, err := store.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	n.Store = s
	if n.Peer.ID == 0 { // a restart keeps the id, which the goroutines of other nodes read
		n.Peer.ID = s.Identity().NodeID
	}
	config := grpcnet.Config{Self: n.Peer, Cluster: number, Network: n.cluster.Network, Logger: logger(n.Peer.Name)}
	// Give every start of a node the same lineage (package incarnation). Its peers then cannot notice an old or
	// replaced disk, so a test may give the node any disk.
	config.Lineage, config.Mark = incarnation.Lineage{{Number: 1, Nonce: 1}}, func() incarnation.Mark { return 0 }
	n.Net, err = grpcnet.Listen(config, n.Peer.Addr)
	if err != nil {
		t.Fatal(err)
	}
}

func (n *Node) serve() {
	t := n.cluster.t
	t.Helper()
	var storage node.Storage = n.Store
	if n.Wrap != nil {
		storage = n.Wrap(storage)
	}
	config := engine.Config{
		Grace: Grace,
		Self:  n.Peer.ID, Storage: storage, Transport: lossy{n.cluster, n.Net}, Peers: n.Net, Links: n.Net.Changed,
		Clock: n.cluster.newClock(), Random: rand.Uint64, OnFatal: n.fail, Logger: logger(n.Peer.Name),
		PackCacheBytes: 1 << 20, CachedScanBytes: 1 << 20,
	}
	if n.Tune != nil {
		n.Tune(&config)
	}
	var err error
	n.Engine, err = engine.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	calls := new(rpc.Mux)
	n.Calls = calls
	n.Engine.Register(calls)
	var peers []grpcnet.Peer
	for _, p := range n.cluster.Nodes {
		peers = append(peers, p.Peer)
	}
	n.Net.SetPeers(peers)
	n.Net.Serve(grpcnet.Handlers{
		Deliver: n.Engine.Deliver,
		Scan:    n.Engine.ServeScan,
		Call: func(ctx context.Context, _ replication.NodeID, method string, body []byte) ([]byte, error) {
			return engine.Answer(ctx, calls, method, body)
		},
		Hello: func(context.Context, grpcnet.Hello) (grpcnet.Hello, error) { return grpcnet.Hello{}, nil },
		Pipe: func(from replication.NodeID, pipe grpcnet.Pipe) {
			if serve := n.pipes.Load(); serve != nil {
				(*serve)(from, pipe)
			}
		},
	})
}

// ServePipes sets the handler of the pipes that other nodes open. Without one, they break at once.
func (n *Node) ServePipes(serve func(from replication.NodeID, pipe grpcnet.Pipe)) {
	n.pipes.Store(&serve)
}

// Separate sets the round trip between the nodes of a cluster in a bubble. Other connections keep their speed.
func (c *Cluster) Separate(trip time.Duration) {
	for _, n := range c.Nodes {
		c.Network.(*memnet.Network).SetLatency(n.Peer.Addr, trip/2)
	}
}

// host makes the node hold its streams. After a restart, the store does not know a replica that has never written
// anything. In a real node, the catalog supplies that knowledge.
func (n *Node) host() {
	n.cluster.t.Helper()
	if n.Engine == nil {
		return
	}
	for id, config := range n.hosted {
		if err := n.Engine.Replicas.Host(id, config); err != nil {
			n.cluster.t.Fatal(err)
		}
	}
}

// Disk returns the file system and the directory of a node's data.
func (n *Node) Disk() (fs *vfs.MemFS, dir string) { return n.fs, "/" + n.Peer.Name }

// Stop stops a node. Its data stay.
func (n *Node) Stop() {
	if n.Engine == nil {
		return
	}
	for _, close := range []func() error{n.Engine.Close, n.Net.Close, n.Store.Close} {
		if err := close(); err != nil {
			n.cluster.t.Errorf("close node %s: %v", n.Peer.Name, err)
		}
	}
	n.Engine, n.Net, n.Store = nil, nil, nil
}

// Start starts a stopped node again, with its data and address.
func (n *Node) Start() {
	n.cluster.t.Helper()
	n.listen()
	n.serve()
	n.host()
}

// Run runs a test in a bubble, in parallel with other tests.
func Run(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	synctest.Test(t, test)
}

// Grace is how long the nodes keep trimmed entries for readers.
const Grace = 15 * time.Second
