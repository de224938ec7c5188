package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Ask asks the node at an address for the number of its cluster, and for the nodes there that serve clients.
type Ask func(ctx context.Context, addr string) (number uint64, nodes []state.Node, err error)

// Config configures Clusters. All fields are required.
type Config struct {
	Self    replication.NodeID
	Catalog *catalog.Catalog
	Meta    catalog.Meta
	Ask     Ask
	Logger  *slog.Logger
}

// Clusters is what one node knows of the other clusters. Any goroutine may call it.
type Clusters struct {
	cfg     Config
	running context.Context // ends with Run
	stop    context.CancelFunc
	polling sync.WaitGroup

	mu    sync.Mutex              // guards what follows
	known map[string]*cluster     // by name
	saved map[uint64][]state.Node // as on disk, by the number of the cluster
}

// New reads the nodes that were saved. The caller must call Run.
func New(cfg Config) (*Clusters, error) {
	cs := &Clusters{cfg: cfg, known: make(map[string]*cluster)}
	text, ok, err := cfg.Meta.Meta(metaClusters)
	if err == nil && ok {
		err = json.Unmarshal(text, &cs.saved)
	}
	if err != nil {
		return nil, fmt.Errorf("read the nodes of other clusters: %w", err)
	}
	cs.running, cs.stop = context.WithCancel(context.Background())
	return cs, nil
}

// Run polls the clusters of the catalog until ctx ends.
func (cs *Clusters) Run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := cs.cfg.Catalog.Watch()
		cs.update()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	cs.mu.Lock() // hold the mutex, or a concurrent update could start a goroutine after the stop
	cs.stop()
	cs.mu.Unlock()
	cs.polling.Wait()
}

// metaClusters names the record in Config.Meta that saves the nodes of other clusters, as JSON by the number of the
// cluster. The addresses in the catalog are not enough, because all nodes at those addresses may have been replaced by
// the time this node restarts.
const metaClusters = "clusters"

// save stores the nodes of a cluster, and forgets clusters that were dropped.
func (cs *Clusters) save(number uint64, nodes []state.Node) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if slices.Equal(cs.saved[number], nodes) {
		return
	}
	s := cs.cfg.Catalog.Snapshot()
	saved := map[uint64][]state.Node{number: nodes}
	for _, c := range s.Clusters() {
		if old := cs.saved[c.Number]; old != nil && c.Number != number {
			saved[c.Number] = old
		}
	}
	text, err := json.Marshal(saved)
	if err == nil {
		err = cs.cfg.Meta.SetMeta(metaClusters, text)
	}
	if err != nil {
		cs.cfg.Logger.Warn("the nodes of another cluster could not be stored", "error", err)
		return
	}
	cs.saved = saved
}

// cluster is what this node knows of another cluster. A goroutine keeps it up to date.
type cluster struct {
	stop context.CancelFunc // ends the goroutine
	wake chan struct{}      // capacity 1: ask at once

	mu     sync.Mutex // guards what follows
	desc   state.Cluster
	status Status
	via    string        // the address that answered last; "" if the last poll failed
	asked  chan struct{} // closed when the next poll finishes, or the goroutine ends
}

// Status is what this node knows of another cluster.
type Status struct {
	Number uint64       // the cluster's number; 0 if no node has answered yet
	Nodes  []state.Node // the nodes that serve clients, from the last answer; kept when no node answers
	Asked  time.Time    // the time of the last poll; zero if there was none
	Err    error        // why no node answered the last poll
}

const (
	// askEvery is how often another cluster is asked for its nodes. The interval askAgain applies instead while no
	// node of that cluster answers.
	askEvery = 10 * time.Second
	askAgain = 2 * time.Second
	// askTimeout is how long a node of another cluster may take to answer, with the round trips of a new connection.
	// Once one has answered, the others get at most lateTimeout more.
	askTimeout  = 5 * time.Second
	lateTimeout = 2 * time.Second
)

// update starts and stops the goroutines that poll, so that they match the catalog.
func (cs *Clusters) update() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.running.Err() != nil {
		return
	}
	s := cs.cfg.Catalog.Snapshot()
	for name, n := range cs.known {
		if c, ok := s.Cluster(name); !ok || c.IsSelf() {
			n.stop()
			delete(cs.known, name)
		}
	}
	for _, c := range s.Clusters() {
		n := cs.known[c.Name]
		switch {
		case c.IsSelf():
			continue
		case n != nil:
			n.change(c)
			continue
		}
		ctx, stop := context.WithCancel(cs.running)
		n = &cluster{desc: c, stop: stop, wake: make(chan struct{}, 1), asked: make(chan struct{})}
		if nodes := cs.saved[c.Number]; nodes != nil {
			n.status = Status{Number: c.Number, Nodes: nodes}
		}
		cs.known[c.Name] = n
		cs.polling.Go(func() { cs.poll(ctx, n) })
	}
}

// find returns a cluster of the catalog, even one that was added too recently for Run to have seen it; nil if there is
// none.
func (cs *Clusters) find(name string) *cluster {
	cs.mu.Lock()
	n := cs.known[name]
	cs.mu.Unlock()
	if n != nil {
		return n
	}
	cs.update()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.known[name]
}

// change sets the cluster's new addresses and number. If the number has changed, change forgets the status of the
// previous cluster.
func (n *cluster) change(to state.Cluster) {
	n.mu.Lock()
	defer n.mu.Unlock()
	another := n.status.Number != 0 && n.status.Number != to.Number
	if another {
		n.status, n.via = Status{}, ""
	}
	if another || !slices.Equal(n.desc.Addresses, to.Addresses) {
		n.askSoon()
	}
	n.desc = to
}

func (n *cluster) askSoon() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// poll asks a cluster for its nodes from time to time, until ctx ends.
func (cs *Clusters) poll(ctx context.Context, n *cluster) {
	defer func() { close(n.asked) }() // only this goroutine replaces the channel, so it needs no mutex to read it
	for {
		pause := askEvery
		if cs.askCluster(ctx, n) != nil {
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

// askCluster asks a cluster for its nodes. It returns an error if none answers.
func (cs *Clusters) askCluster(ctx context.Context, n *cluster) error {
	n.mu.Lock()
	desc, via := n.desc, n.via
	addresses := slices.Clone(desc.Addresses)
	for _, node := range n.status.Nodes { // the nodes at the configured addresses may have been replaced
		addresses = append(addresses, node.PeerAddr)
	}
	n.mu.Unlock()
	var found answer
	err := ErrNoAnswer
	if via != "" {
		found, err = cs.choose(desc.Number, cs.askAll(ctx, []string{via}))
	}
	if err != nil {
		slices.Sort(addresses)
		found, err = cs.choose(desc.Number, cs.askAll(ctx, slices.Compact(addresses)))
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	n.learn(desc, found, err)
	if err == nil {
		cs.save(found.number, found.nodes)
	}
	if err == nil && desc.Number == 0 {
		to := desc
		to.Number = found.number
		// If the proposal fails, the next successful poll repeats it.
		_, _ = cs.cfg.Catalog.Propose(ctx, "change", &state.ClusterChanged{Name: desc.Name, To: to, Found: true})
	}
	return err
}

// learn stores the result of a poll, unless the cluster's addresses or number have changed since the poll began.
func (n *cluster) learn(asked state.Cluster, found answer, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.asked)
	n.asked = make(chan struct{})
	if n.desc.Number != asked.Number || !slices.Equal(n.desc.Addresses, asked.Addresses) {
		n.askSoon()
		return
	}
	n.status.Asked, n.status.Err, n.via = time.Now(), err, found.addr
	if err == nil {
		n.status.Number, n.status.Nodes = found.number, found.nodes
	}
}

// Status returns what this node knows of another cluster. It does not wait.
func (cs *Clusters) Status(name string) Status {
	n := cs.find(name)
	if n == nil {
		return Status{}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

// Reach returns the status of a cluster, with its nodes that serve clients. If no such node is known, Reach polls the
// cluster and waits for the result. It also waits until this node's catalog has caught up, because the name may have
// been given to another cluster while this node was down.
func (cs *Clusters) Reach(ctx context.Context, name string) Status {
	if !cs.awaitCaughtUp(ctx) {
		return Status{Err: &engine.Error{Op: "ask", Kind: engine.KindNoQuorum, Detail: "This node has started, and is still reading the catalog."}}
	}
	n := cs.find(name)
	if n == nil {
		return Status{Err: state.ErrNoCluster}
	}
	n.mu.Lock()
	status, asked := n.status, n.asked
	n.mu.Unlock()
	if len(status.Nodes) > 0 {
		return status
	}
	n.askSoon()
	select {
	case <-asked:
	case <-ctx.Done():
	}
	return cs.Status(name)
}

// NearestFirst returns nodes of another cluster in the order in which they should be tried for a client. Nodes at the
// same distance are in random order.
func (cs *Clusters) NearestFirst(nodes []state.Node) []state.Node {
	self, _ := cs.cfg.Catalog.Snapshot().NodeByID(cs.cfg.Self)
	nodes = slices.Clone(nodes)
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	slices.SortStableFunc(nodes, func(a, b state.Node) int { return int(self.DistanceTo(a) - self.DistanceTo(b)) })
	return nodes
}

// NodeFailed records that a node of another cluster has failed to serve a client. The other cluster needs a few seconds
// to notice that its node hangs, so NodeFailed removes the node from the status until a poll lists it again. If it is
// the only node, it stays, and the cluster is polled at once.
func (cs *Clusters) NodeFailed(name string, node state.Node) {
	n := cs.find(name)
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.status.Nodes) <= 1 {
		n.askSoon()
		return
	}
	n.status.Nodes = slices.DeleteFunc(slices.Clone(n.status.Nodes), func(o state.Node) bool { return o == node })
}

// awaitCaughtUp reports whether the catalog has caught up before ctx ends.
func (cs *Clusters) awaitCaughtUp(ctx context.Context) bool {
	select {
	case <-cs.cfg.Catalog.CaughtUp():
	case <-ctx.Done():
	}
	select {
	case <-cs.cfg.Catalog.CaughtUp():
		return true
	default:
		return false
	}
}
