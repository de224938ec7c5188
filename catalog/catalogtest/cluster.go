// Package catalogtest runs clusters for tests in one process, with a catalog on each node of an enginetest.Cluster.
// Nodes are named by their index: 0 is n1. The nodes run none of the jobs of package control, so no members change
// and no recovery ends. Package control/controltest adds the jobs.
//
// To test it: go test ./catalog ./control/...
package catalogtest

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
)

// Cluster is a set of nodes with catalogs. Changes of its settings affect the catalogs that are opened afterwards.
type Cluster struct {
	*enginetest.Cluster
	T        testing.TB
	Ctx      context.Context    // ends when the test has taken too long
	Catalogs []*catalog.Catalog // nil while the node is down
	Founders int                // how many nodes found the cluster; the others join later

	Refused   chan error           // receives the fatal errors of nodes; if nil, such an error fails the test
	Zones     map[int]string       // the zone of each node, by index
	Saves     int                  // Config.SaveEvery and Config.KeepChanges
	KeepBytes int                  // Config.KeepBytes
	SavePause time.Duration        // Config.SavePause; 0 is an hour, so that tests decide what is saved
	MovedTo   []state.Location     // the locations that RecoverOn passes as --archive
	Newest    state.ClusterVersion // the version that nodes announce at their next start; 0 is VersionNewest
	// Jobs, if set, starts whatever runs on the catalog of node i.
	Jobs func(i int) (stop func())

	stopJobs []func()
}

// New starts a cluster of n nodes.
func New(t testing.TB, n int) *Cluster { return FoundedBy(t, n, n, 0) }

// FoundedBy starts n nodes, and opens the catalogs of the first ones, the founders. The parameter saves sets
// Cluster.Saves.
func FoundedBy(t testing.TB, n, founders, saves int) *Cluster {
	c := Unopened(t, n)
	c.Saves = saves
	c.Found(founders)
	return c
}

// Unopened starts the engines of n nodes, and no catalog.
func Unopened(t testing.TB, n int) *Cluster {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	c := &Cluster{
		Cluster: enginetest.New(t, n), T: t, Ctx: ctx, Catalogs: make([]*catalog.Catalog, n), stopJobs: make([]func(), n),
	}
	t.Cleanup(func() {
		for i := range n {
			c.Close(i)
		}
	})
	return c
}

// Found makes the first n nodes the founders, and opens their catalogs.
func (c *Cluster) Found(n int) {
	c.Founders = n
	for i := range n {
		c.Open(i)
	}
}

// FoundHalfUpgraded is like Found, but only some founders announce a cluster version. The parameter upgraded gives
// their number. The remaining founders are down.
func (c *Cluster) FoundHalfUpgraded(n, upgraded int) {
	c.T.Helper()
	c.Founders = n
	for i := upgraded; i < n; i++ {
		c.Kill(i)
	}
	for i := range upgraded {
		c.Open(i)
	}
	if v := c.Agree().ClusterVersion(); v >= state.VersionOldest {
		c.T.Fatalf("the cluster has version %d", v)
	}
}

// Open opens the catalog of a running node.
func (c *Cluster) Open(i int) {
	c.T.Helper()
	var founders []state.Node
	for _, n := range c.Nodes[:c.Founders] {
		founders = append(founders, state.Node{ID: n.Peer.ID, Name: n.Peer.Name, PeerAddr: n.Peer.Addr})
	}
	n := c.Nodes[i]
	cat, err := catalog.Open(catalog.Config{
		Engine: n.Engine, Meta: n.Store, Peers: n.Net, Founders: founders, Others: c.IDs, Random: rand.Uint64, Lease: 500 * time.Millisecond, Number: 1,
		SavePause: cmp.Or(c.SavePause, time.Hour),
		SaveEvery: c.Saves, KeepChanges: c.Saves, KeepBytes: c.KeepBytes, Alive: c.Alive(i),
		Self: state.Node{
			ID: n.Peer.ID, Name: n.Peer.Name, PeerAddr: n.Peer.Addr, SQLAddr: "sql of " + n.Peer.Name, Version: "test", Zone: c.Zones[i], Newest: c.Newest,
		},
		OnFatal: func(err error) {
			if c.Refused != nil && engine.KindOf(err) != engine.KindShuttingDown {
				c.Refused <- err
				return
			}
			if engine.KindOf(err) != engine.KindShuttingDown { // kill closes the engine before the catalog
				c.T.Errorf("catalog of %s: %v", n.Peer.Name, err)
			}
		},
	})
	if err != nil {
		c.T.Fatal(err)
	}
	c.Catalogs[i] = cat
	cat.Register(n.Calls)
	if c.Jobs != nil {
		c.stopJobs[i] = c.Jobs(i)
	}
}

// Close closes the catalog of a node, which saves it. The engine keeps running.
func (c *Cluster) Close(i int) {
	if stop := c.stopJobs[i]; stop != nil {
		c.stopJobs[i] = nil
		stop()
	}
	if cat := c.Catalogs[i]; cat != nil {
		c.Catalogs[i] = nil
		if err := cat.Close(); err != nil {
			c.T.Errorf("close the catalog of n%d: %v", i+1, err)
		}
	}
}

// Kill stops a node without releasing its claims: they expire.
func (c *Cluster) Kill(i int) {
	c.Nodes[i].Stop()
	c.Close(i)
}

// Start starts a stopped node.
func (c *Cluster) Start(i int) {
	c.Nodes[i].Start()
	c.Open(i)
}

// Join admits node i through another one, and opens its catalog.
func (c *Cluster) Join(i, through int) {
	c.T.Helper()
	n := c.Nodes[i].Peer
	if err := c.Catalogs[through].Statements.Admit(c.Ctx, state.Node{ID: n.ID, Name: n.Name, PeerAddr: n.Addr}); err != nil {
		c.T.Fatal(err)
	}
	c.Open(i)
	select {
	case <-c.Catalogs[i].Announced():
	case <-c.Ctx.Done():
		c.T.Fatalf("n%d cannot read the catalog", i+1)
	}
}

// RecoverOn does what "walle recover" does on node i, which must be stopped, and then starts the node's engine.
func (c *Cluster) RecoverOn(i int, lost ...int) {
	c.T.Helper()
	var ids []replication.NodeID
	for _, n := range lost {
		ids = append(ids, c.Nodes[n].Peer.ID)
	}
	n := c.Nodes[i]
	fs, dir := n.Disk()
	disk, err := store.Open(store.Config{Dir: dir, FS: fs}) // walle recover also requires that no replica runs on the store
	if err != nil {
		c.T.Fatal(err)
	}
	var founders []state.Node
	for _, n := range c.Nodes[:c.Founders] {
		founders = append(founders, state.Node{ID: n.Peer.ID, Name: n.Peer.Name, PeerAddr: n.Peer.Addr})
	}
	s, err := catalog.Inspect(disk, disk, founders)
	if err == nil {
		err = catalog.Recover(s, disk, n.Peer.ID, ids, nil, rand.Uint64(), c.MovedTo...)
	}
	if err := errors.Join(err, disk.Close()); err != nil {
		c.T.Fatal(err)
	}
	n.Start()
}

// CrashDuring simulates a crash of n1 to n4 at a moment when a change has reached only the log of n1.
func (c *Cluster) CrashDuring(change state.Change) {
	c.T.Helper()
	for i := range 4 {
		c.Kill(i)
	}
	n1 := c.Nodes[0]
	n1.Start()
	log, _, err := n1.Store.Load(replication.SystemStream)
	if err != nil {
		c.T.Fatal(err)
	}
	failed := *log.Tail
	failed.ID, failed.Data = failed.ID+1, state.EncodeChange(state.VersionNewest, 1, change)
	failed.Seal(log.Tail.Chain)
	pending, err := n1.Store.Apply([]replication.Write{{Stream: replication.SystemStream, Seq: 1, Entries: []replication.Entry{failed}}}, true)
	if err == nil {
		err = pending.Wait()
	}
	if err != nil {
		c.T.Fatal(err)
	}
	n1.Stop()
}

// Alive reports which nodes are connected to a node.
func (c *Cluster) Alive(i int) func(replication.NodeID) bool {
	self, net := c.Nodes[i].Peer.ID, c.Nodes[i].Net
	return func(id replication.NodeID) bool { return id == self || net.Connected(id) }
}

// IDs lists the nodes, whether they belong to the cluster or not.
func (c *Cluster) IDs() (ids []replication.NodeID) {
	for _, n := range c.Nodes {
		ids = append(ids, n.Peer.ID)
	}
	return ids
}
