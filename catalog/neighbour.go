package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// neighbours keeps the nodes of the other clusters, to which this node takes clients. Each node asks for
// itself, because it may reach a cluster when another node does not.
type neighbours struct {
	catalog *Catalog
	asking  sync.WaitGroup

	mu    sync.Mutex              // guards what follows
	known map[string]*neighbour   // by name
	saved map[uint64][]state.Node // as on disk, by the number of the cluster
}

// metaClusters is the record of the nodes of other clusters: JSON, by the number of the cluster. When this node starts,
// none of them may be left at the addresses of the catalog.
const metaClusters = "clusters"

func (ns *neighbours) restore() error {
	text, ok, err := ns.catalog.cfg.Meta.Meta(metaClusters)
	if err == nil && ok {
		err = json.Unmarshal(text, &ns.saved)
	}
	if err != nil {
		return fmt.Errorf("read the nodes of other clusters: %w", err)
	}
	return nil
}

// save stores the nodes of a cluster, and forgets clusters that were dropped.
func (ns *neighbours) save(number uint64, nodes []state.Node) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if slices.Equal(ns.saved[number], nodes) {
		return
	}
	s := ns.catalog.Snapshot()
	saved := map[uint64][]state.Node{number: nodes}
	for _, c := range s.Clusters() {
		if old := ns.saved[c.Number]; old != nil && c.Number != number {
			saved[c.Number] = old
		}
	}
	text, err := json.Marshal(saved)
	if err == nil {
		err = ns.catalog.cfg.Meta.SetMeta(metaClusters, text)
	}
	if err != nil {
		ns.catalog.cfg.Logger.Warn("the nodes of another cluster could not be stored", "error", err)
		return
	}
	ns.saved = saved
}

// neighbour is what this node knows of another cluster. A goroutine keeps it up to date.
type neighbour struct {
	stop context.CancelFunc // ends the goroutine
	wake chan struct{}      // capacity 1: ask at once

	mu      sync.Mutex // guards what follows
	cluster state.Cluster
	state   ClusterState
	via     string        // the address that has answered last; "" if the last question failed
	asked   chan struct{} // closed when the next question has an outcome
}

// ClusterState is what this node knows of another cluster.
type ClusterState struct {
	Number uint64       // of the cluster; 0 if no node has answered yet
	Nodes  []state.Node // that serve clients, as one of them has told last; they stay when none answers
	Asked  time.Time    // of the last question; zero if there was none
	Err    error        // why no node has answered it
}

const (
	// askEvery is how often another cluster is asked for its nodes, and askAgain how often while none answers.
	askEvery = 10 * time.Second
	askAgain = 2 * time.Second
	// askTimeout is how long a node of another cluster may take to answer.
	askTimeout = 2 * time.Second
)

// run follows the catalog until it closes.
func (ns *neighbours) run() {
	for ns.catalog.closing.Err() == nil {
		changed := ns.catalog.Watch()
		ns.update()
		select {
		case <-changed:
		case <-ns.catalog.closing.Done():
		}
	}
	ns.update() // waits for an update that has not seen the end, and may start a goroutine
	ns.asking.Wait()
}

// update makes known what the catalog has.
func (ns *neighbours) update() {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.catalog.closing.Err() != nil {
		return
	}
	s := ns.catalog.Snapshot()
	for name, n := range ns.known {
		if c, ok := s.Cluster(name); !ok || c.IsSelf() {
			n.stop()
			delete(ns.known, name)
		}
	}
	for _, c := range s.Clusters() {
		n := ns.known[c.Name]
		switch {
		case c.IsSelf():
			continue
		case n != nil:
			n.change(c)
			continue
		}
		ctx, stop := context.WithCancel(ns.catalog.closing)
		n = &neighbour{cluster: c, stop: stop, wake: make(chan struct{}, 1), asked: make(chan struct{})}
		if nodes := ns.saved[c.Number]; nodes != nil {
			n.state = ClusterState{Number: c.Number, Nodes: nodes}
		}
		ns.known[c.Name] = n
		ns.asking.Go(func() { ns.catalog.visit(ctx, n) })
	}
}

// find returns a cluster of the catalog, also when that has it only just now; nil if there is none.
func (ns *neighbours) find(name string) *neighbour {
	ns.mu.Lock()
	n := ns.known[name]
	ns.mu.Unlock()
	if n != nil {
		return n
	}
	ns.update()
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return ns.known[name]
}

// change takes the cluster's new addresses and number. What was known of another cluster is forgotten.
func (n *neighbour) change(to state.Cluster) {
	n.mu.Lock()
	defer n.mu.Unlock()
	another := n.state.Number != 0 && n.state.Number != to.Number
	if another {
		n.state, n.via = ClusterState{}, ""
	}
	if another || !slices.Equal(n.cluster.Addresses, to.Addresses) {
		n.askSoon()
	}
	n.cluster = to
}

func (n *neighbour) askSoon() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// visit asks a cluster for its nodes from time to time, until ctx ends.
func (c *Catalog) visit(ctx context.Context, n *neighbour) {
	for {
		pause := askEvery
		if c.askNeighbour(ctx, n) != nil {
			pause = askAgain
		}
		select {
		case <-time.After(pause):
		case <-n.wake:
		case <-ctx.Done():
			return
		}
	}
}

// askNeighbour asks a cluster for its nodes. It returns an error if none answers.
func (c *Catalog) askNeighbour(ctx context.Context, n *neighbour) error {
	n.mu.Lock()
	cluster, via := n.cluster, n.via
	addresses := slices.Clone(cluster.Addresses)
	for _, node := range n.state.Nodes { // those of the statement may have been replaced
		addresses = append(addresses, node.PeerAddr)
	}
	n.mu.Unlock()
	var found answer
	err := ErrNoAnswer
	if via != "" {
		found, err = c.choose(cluster.Number, c.askAll(ctx, []string{via}))
	}
	if err != nil {
		slices.Sort(addresses)
		found, err = c.choose(cluster.Number, c.askAll(ctx, slices.Compact(addresses)))
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	n.learn(cluster, found, err)
	if err == nil {
		c.abroad.save(found.number, found.nodes)
	}
	if err == nil && cluster.Number == 0 {
		to := cluster
		to.Number = found.number
		// If that fails, the next answer brings it.
		_, _ = c.propose(ctx, "change", &state.ClusterChanged{Name: cluster.Name, To: to, Found: true})
	}
	return err
}

// learn keeps the outcome of a question, unless the cluster has changed since.
func (n *neighbour) learn(asked state.Cluster, found answer, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.asked)
	n.asked = make(chan struct{})
	if n.cluster.Number != asked.Number || !slices.Equal(n.cluster.Addresses, asked.Addresses) {
		n.askSoon()
		return
	}
	n.state.Asked, n.state.Err, n.via = time.Now(), err, found.addr
	if err == nil {
		n.state.Number, n.state.Nodes = found.number, found.nodes
	}
}

// ClusterState returns what this node knows of another cluster. It does not wait.
func (c *Catalog) ClusterState(name string) ClusterState {
	n := c.abroad.find(name)
	if n == nil {
		return ClusterState{}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state
}

// ReachCluster returns the state of a cluster once it has nodes for clients. If none is known, it asks
// for them, and waits for the outcome. It also waits until this node has caught up: while the node was down,
// the name may have been given to another cluster.
func (c *Catalog) ReachCluster(ctx context.Context, name string) ClusterState {
	if c.awaitCaughtUp(ctx) != nil {
		return ClusterState{Err: &engine.Error{Op: "ask", Kind: engine.KindNoQuorum, Detail: "This node has started, and is still reading the catalog."}}
	}
	n := c.abroad.find(name)
	if n == nil {
		return ClusterState{Err: state.ErrNoCluster}
	}
	n.mu.Lock()
	state, asked := n.state, n.asked
	n.mu.Unlock()
	if len(state.Nodes) > 0 {
		return state
	}
	n.askSoon()
	select {
	case <-asked:
	case <-ctx.Done():
	}
	return c.ClusterState(name)
}

// ClusterFailed says that a node of a cluster does not serve a client. Others are preferred until the next answer
// lists it again. That node's cluster needs some seconds to notice that it hangs.
func (c *Catalog) ClusterFailed(name string, node state.Node) {
	n := c.abroad.find(name)
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.state.Nodes) <= 1 {
		n.askSoon()
		return
	}
	n.state.Nodes = slices.DeleteFunc(slices.Clone(n.state.Nodes), func(o state.Node) bool { return o == node })
}
