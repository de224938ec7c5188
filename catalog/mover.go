package catalog

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// mover carries out the changes of members on this node. For each stream whose configuration has
// changed it repeats a few questions until nothing is left to do (see visit). Every node with a
// replica or the claim does so. A step names the configuration that it follows, so it does no harm
// if two nodes propose it.
type mover struct {
	catalog *Catalog
	wake    chan struct{}

	mu      sync.Mutex
	moves   map[replication.StreamID]*move
	steered map[replication.StreamID]*steered // see steer.go
}

// move is the change of one stream.
type move struct {
	id    replication.StreamID
	at    time.Time     // of the next visit; the mover's lock guards it, and pause
	delay backoff.Delay // before the one after that
	seen  progress      // only the visit uses it
}

// progress is what this node knows of the change to one configuration.
type progress struct {
	number replication.ConfigNumber
	since  time.Time           // when this node heard of that configuration
	heard  time.Time           // when enough of the new members answered
	served bool                // a term has served in it
	point  replication.EntryID // at or above all that was committed before
}

const (
	movePauseMin = 20 * time.Millisecond
	movePauseMax = 2 * time.Second
	// movesAtOnce is how many streams are visited at a time. A visit mostly waits, up to a second for a node
	// that hangs.
	movesAtOnce = 256
	// moveTurn is how long a node lets the one before it in the configuration decide the next step.
	moveTurn = time.Second
	// moveGivesUp is how long new members may be silent before the change is taken back: until then
	// appends may wait for them.
	moveGivesUp = 5 * time.Second
)

// add makes the mover visit a stream soon.
func (m *mover) add(id replication.StreamID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.moves[id] == nil {
		m.moves[id] = &move{id: id}
	}
	m.moves[id].at, m.moves[id].delay = time.Time{}, backoff.Delay{Min: movePauseMin, Max: movePauseMax}
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// run visits streams until ctx ends.
func (m *mover) run(ctx context.Context) {
	for {
		due, next := m.due()
		var visits errgroup.Group
		visits.SetLimit(movesAtOnce)
		for _, mv := range due {
			visits.Go(func() error { m.visitOnce(ctx, mv); return nil })
		}
		_ = visits.Wait() // visits return no errors
		if len(due) > 0 {
			continue
		}
		select {
		case <-time.After(next):
		case <-m.wake:
		case <-ctx.Done():
			return
		}
	}
}

// due returns the moves to visit now, or how long to wait for the next.
func (m *mover) due() (due []*move, next time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	next = time.Hour
	for _, mv := range m.moves {
		if wait := mv.at.Sub(now); wait > 0 {
			next = min(next, wait)
			continue
		}
		// With equal pauses, two nodes whose claims have refused each other would meet again at each visit.
		pause := mv.delay.Next()
		mv.at = now.Add(pause - time.Duration(m.catalog.cfg.Random()%uint64(pause/8)))
		due = append(due, mv)
	}
	return due, next
}

func (m *mover) visitOnce(ctx context.Context, mv *move) {
	d, ok := m.catalog.Snapshot().Describe(mv.id)
	if ok && !d.IsRecovering() && !m.visit(ctx, mv, d) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now, ok := m.catalog.Snapshot().Describe(mv.id)
	if reopened := now.Backfill.Open && !d.Backfill.Open; !ok || now.Config.Number == d.Config.Number && !reopened {
		delete(m.moves, mv.id)
	}
}

// visit does what can be done now for the change of d's members, and reports whether nothing is left
// to do here:
//
//  1. The node of the writer moves it to the new configuration (steer.go). A stream without a writer is
//     claimed and released instead.
//  2. When a term has served and the entries are copied, the old members may leave. If too few new
//     members answer, the change is taken back.
//  3. A node that has left sets its replica aside, and deletes it when all members are complete (see finish).
func (m *mover) visit(ctx context.Context, mv *move, d state.Desc) (done bool) {
	c, config := m.catalog, d.Config
	if mv.seen.number != config.Number {
		mv.seen = progress{number: config.Number, since: time.Now(), heard: time.Now()}
	}
	seen := &mv.seen
	m.steer(d.ID)
	reports := c.cfg.Engine.Reports(ctx, d.ID, c.connected(config))
	ours := m.ourTurn(seen, config)
	if config.Old == nil || !newLost(config, answers(reports)) {
		seen.heard = time.Now()
	}
	if ours && time.Since(seen.heard) > moveGivesUp {
		m.takeBack(ctx, d)
		return false
	}
	switch {
	case !seen.served && !config.Served(reports):
		// A claim that has failed hides that a term has served. The members may be done by then, so a former one takes the last turn.
		last := config.Old == nil && time.Since(seen.since) >= time.Duration(len(config.Members))*moveTurn
		if (ours || last) && !leased(reports) {
			m.settle(ctx, d)
		}
		return false
	case config.Old == nil:
		return m.finish(ctx, seen, d, reports)
	case !seen.served:
		m.findPoint(ctx, seen, d)
	case ours && m.copied(config, reports, seen.point) && (d.ID != replication.SystemStream || c.known(ctx, config, moveTurn)):
		// The old members of the system stream may be the only ones that have saved the catalog (trim.go).
		// The new ones save it before they know the configuration.
		// A replica that is alone does not repair damage, so a single member verifies its entries while the old ones are there.
		if len(config.Members) > 1 || len(config.Nodes()) == 1 || c.cfg.Engine.Vouched(ctx, d.ID, config) {
			m.decide(ctx, d, config.Members)
		}
	case ours && !leased(reports) && behind(reports, config.Recovered): // as in closeBackfill
		m.settle(ctx, d)
	}
	return false
}

// copied reports whether the old members may leave. Until the upgrade is finished, one of them may run a release that
// deletes its copy at once, and no Backfill shows who is still copying. So all new members must be complete then.
func (m *mover) copied(config replication.Configuration, reports map[replication.NodeID]replication.Report, point replication.EntryID) bool {
	next := replication.Configuration{Members: config.Members, Recovered: config.Recovered}
	return config.Copied(reports, point) && (m.catalog.Snapshot().ClusterVersion() >= state.Version6 || next.Complete(reports, point))
}

// settle tries to let a term begin on a stream without a writer. The next visit sees whether it worked. The claim would
// wait for ever if the stream is dropped meanwhile, and all other visits with it.
func (m *mover) settle(ctx context.Context, d state.Desc) {
	ctx, cancel := m.catalog.bounded(ctx)
	defer cancel()
	_ = m.catalog.cfg.Engine.Settle(ctx, d.ID, d.Config)
}

// findPoint finds out what the copies must have: all that is committed. What replicas know of that may be behind.
func (m *mover) findPoint(ctx context.Context, seen *progress, d state.Desc) bool {
	ctx, cancel := context.WithTimeout(ctx, moveGivesUp)
	defer cancel()
	point, err := m.catalog.cfg.Engine.ReadPoint(ctx, d.ID, d.Config)
	seen.served, seen.point = err == nil, point
	return seen.served
}

// decide proposes to let members be all members of d.
func (m *mover) decide(ctx context.Context, d state.Desc, members []replication.NodeID) {
	_, err := m.catalog.propose(ctx, "alter", &state.StreamMoved{ID: d.ID, From: d.Config.Number, Members: members})
	if err != nil && ctx.Err() == nil {
		m.catalog.cfg.Logger.Debug("the next step of a change of members is not decided", "stream", d.Name, "reason", err)
	}
}

// connected returns the nodes of config that can answer a question now. To wait for the others would hold up the visits
// of all streams.
func (c *Catalog) connected(config replication.Configuration) replication.Configuration {
	nodes := slices.DeleteFunc(slices.Clone(config.Nodes()), func(n replication.NodeID) bool { return !c.cfg.Alive(n) })
	if len(nodes) == 0 {
		nodes = config.Nodes()
	}
	return replication.Configuration{Number: config.Number, Members: nodes, Recovered: config.Recovered}
}

// ourTurn reports whether this node should decide the next step: the connected nodes take turns, in the order
// of the configuration.
func (m *mover) ourTurn(seen *progress, config replication.Configuration) bool {
	at := slices.Index(m.catalog.connected(config).Members, m.catalog.cfg.Self.ID)
	return at >= 0 && time.Since(seen.since) >= time.Duration(at)*moveTurn
}

// takeBack proposes to let the old members of d be all members again.
func (m *mover) takeBack(ctx context.Context, d state.Desc) {
	m.catalog.cfg.Logger.Warn("a change of members is taken back, because too few of the new ones answer", "stream", d.Name, "configuration", d.Config)
	m.decide(ctx, d, d.Config.Old)
}

// newLost reports whether a majority of the old members is there, but no majority of the new ones.
func newLost(config replication.Configuration, there func(replication.NodeID) bool) bool {
	old, now := replication.Configuration{Members: config.Old}, replication.Configuration{Members: config.Members}
	return old.Majority(there) && !now.Majority(there)
}

// answers returns a function that reports whether a node is among those that answered.
func answers(reports map[replication.NodeID]replication.Report) func(replication.NodeID) bool {
	return func(n replication.NodeID) bool { _, ok := reports[n]; return ok }
}

func leased(reports map[replication.NodeID]replication.Report) bool {
	for _, r := range reports {
		if r.Status.Remaining > 0 {
			return true
		}
	}
	return false
}

// known reports whether a majority of the old and of the new members know a configuration. Until then
// a writer that moves to it would stop. When a majority has answered, the others have rest more time: a replica
// that does not know the configuration of the writer takes nothing from it.
func (c *Catalog) known(ctx context.Context, config replication.Configuration, rest time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, moveTurn)
	defer cancel()
	version, nodes := c.Snapshot().Version(), config.Nodes()
	type answer struct {
		node  replication.NodeID
		knows bool
	}
	answers := make(chan answer, len(nodes))
	for _, n := range nodes {
		go func() { answers <- answer{n, n == c.cfg.Self.ID || c.hasReached(ctx, n, version) == nil} }()
	}
	know, enough := make(map[replication.NodeID]bool, len(nodes)), false
	for range nodes {
		a := <-answers
		know[a.node] = a.knows
		if !enough && config.Majority(func(n replication.NodeID) bool { return know[n] }) {
			enough = true
			time.AfterFunc(rest, cancel)
		}
	}
	return enough
}

// follow lets the mover see to a configuration that the node has adopted, if there may be something to do here. The
// snapshot must show the configuration: with an older one the mover would find nothing to do, and forget
// the stream.
func (m *mover) follow(d state.Desc) {
	m.catalog.LeaseWait(d) // starts this node's count
	if e := m.catalog.cfg.Engine; d.Config.Number > 1 && !d.IsRecovering() && (d.Config.Old != nil || e.Hosts(d.ID) || e.Keeps(d.ID) || e.HasClaim(d.ID)) {
		m.steer(d.ID)
		m.add(d.ID)
	}
}
