package catalog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

const (
	// planEvery is how often a node looks for replicas that should be elsewhere.
	planEvery = time.Second
	// planSoon is when it looks again while some move: others may wait for their turn.
	planSoon = 100 * time.Millisecond
	// proposedAtOnce is how many changes wait for the catalog's log at a time.
	proposedAtOnce = 64
)

// planner moves replicas to other nodes: away from those that are drained, dropped or absent for long,
// and where that spreads a stream better, or makes the nodes more equal. The node that writes the catalog
// plans. plan.go decides what moves.
type planner struct {
	catalog *Catalog
	lookout state.PlanCursor
	scale   scale
	last    *state.Snapshot // of the last plan
	lastAt  time.Time
	repairs map[replication.StreamID]replication.ConfigNumber // changes under way because a node is absent
	resting map[replication.StreamID]time.Time                // as in view

	mu     sync.Mutex                       // guards the rest
	small  time.Time                        // when the cluster last had fewer than five nodes, or when this node started; zero once the catalog has had five replicas
	absent map[replication.NodeID]time.Time // since when a node is not connected
}

func newPlanner(c *Catalog) *planner {
	return &planner{
		catalog: c, small: time.Now(), absent: make(map[replication.NodeID]time.Time),
		repairs: make(map[replication.StreamID]replication.ConfigNumber), resting: make(map[replication.StreamID]time.Time),
	}
}

// run plans until ctx ends.
func (p *planner) run(ctx context.Context) {
	for wait := planEvery; ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		wait = planSoon
		if s := p.catalog.Snapshot(); p.due(s) {
			p.last, p.lastAt = s, time.Now()
			if !p.planOnce(ctx, s) {
				wait = planEvery
			}
		}
	}
}

// due reports whether a plan may find something new: a change under way has ended, or time has passed.
func (p *planner) due(s *state.Snapshot) bool {
	return s != p.last || time.Since(p.lastAt) >= planEvery
}

// planOnce makes the changes that s needs, and reports whether any are under way. Others may wait for their end.
func (p *planner) planOnce(ctx context.Context, s *state.Snapshot) (busy bool) {
	p.look(s)
	writes := p.catalog.writer.held() != nil
	// If no node writes the catalog, proposing a change makes one of them the writer.
	if s.ClusterVersion() < state.VersionMembership || !writes && (s.Settled(p.isAway) || p.catalog.cfg.Random()%8 > 0) {
		return false
	}
	v := p.view()
	maps.DeleteFunc(p.resting, func(_ replication.StreamID, tried time.Time) bool { return time.Since(tried) >= state.RetryAfter })
	v.Sizes, v.Resting = p.scale.weigh(ctx, p.catalog, s), p.resting
	steps := append(s.Plan(v, &p.lookout), p.returned(s)...)
	p.propose(ctx, s, steps)
	return len(steps) > 0 || writes && s.AnyMoving()
}

// view returns what this node knows of the others, except for sizes. Any goroutine may call it.
func (p *planner) view() state.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	return state.View{Away: p.isAway, Down: p.isDown, Young: time.Since(p.small) < state.SystemGrowsAfter}
}

// look notes which nodes are connected.
func (p *planner) look(s *state.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case len(s.System().Members) >= state.SystemReplicasDefault || len(p.catalog.cfg.Founders) >= state.SystemReplicasDefault:
		p.small = time.Time{}
	case !p.small.IsZero() && s.ActiveNodes() < state.SystemReplicasDefault:
		p.small = time.Now()
	}
	for _, n := range s.Nodes() {
		if p.catalog.cfg.Alive(n.ID) {
			delete(p.absent, n.ID)
		} else if _, known := p.absent[n.ID]; !known {
			p.absent[n.ID] = time.Now()
		}
	}
}

// isDown reports whether a node was not connected a moment ago.
func (p *planner) isDown(n replication.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, absent := p.absent[n]
	return absent
}

// isAway reports whether a node is absent for so long that its replicas are replaced.
func (p *planner) isAway(n replication.NodeID) bool {
	p.mu.Lock()
	since, absent := p.absent[n]
	p.mu.Unlock()
	return absent && p.catalog.cfg.RepairAfter > 0 && time.Since(since) > p.catalog.cfg.RepairAfter
}

// propose makes the changes of a plan for s.
func (p *planner) propose(ctx context.Context, s *state.Snapshot, steps []state.Change) {
	descs := make([]state.Desc, len(steps))
	var proposing errgroup.Group
	proposing.SetLimit(proposedAtOnce)
	for i, step := range steps {
		proposing.Go(func() error {
			if !p.catalog.canFollow(ctx, step) {
				return nil
			}
			out, err := p.catalog.propose(ctx, "alter", step)
			if err != nil {
				p.catalog.cfg.Logger.Debug("a replica does not move yet", "reason", err)
				return nil
			}
			descs[i] = out.Desc
			return nil
		})
	}
	_ = proposing.Wait() // it returns no errors
	for _, d := range descs {
		if before, ok := s.Describe(d.ID); ok && d.Name != "" {
			p.note(s, before, d)
		}
	}
}

// note logs a change that was made because a node is absent, and remembers a repair or another try.
func (p *planner) note(s *state.Snapshot, before, d state.Desc) {
	log := p.catalog.cfg.Logger
	switch {
	case before.PendingMove.Reverted && !d.PendingMove.Reverted:
		log.Info("a change of members is tried again", "stream", d.Name, "members", s.NodeNames(d.Config.Members))
		p.resting[d.ID] = time.Now()
	case before.Config.Old != nil && d.Config.Old != nil:
		log.Warn("a change of members goes on with another node, because one is lost", "stream", d.Name, "members", s.NodeNames(d.Config.Members))
	case before.Config.Old != nil && p.repairs[d.ID] != before.Config.Number:
		log.Warn("a change of members is taken back, because a node is lost and no other can take its place", "stream", d.Name)
	case slices.ContainsFunc(d.Config.Old, p.isAway):
		log.Info("a node is absent: its replica is replaced", "stream", d.Name)
		p.repairs[d.ID] = d.Config.Number
	}
}

// canFollow reports whether the new members of the system stream know the catalog. A node that starts has to
// read it before it has a replica, and could not if that needed its own.
func (c *Catalog) canFollow(ctx context.Context, step state.Change) bool {
	m, ok := step.(*state.StreamMoved)
	if !ok {
		return true
	}
	if m.ID != replication.SystemStream {
		d, _ := c.Snapshot().StreamByID(m.ID)
		return !d.IsRecovering() // the fold would refuse the step
	}
	ctx, cancel := context.WithTimeout(ctx, moveTurn)
	defer cancel()
	version := c.Snapshot().Version()
	return !slices.ContainsFunc(m.Members, func(n replication.NodeID) bool {
		return m.Old != nil && !slices.Contains(m.Old, n) && n != c.cfg.Self.ID && c.hasReached(ctx, n, version) != nil
	})
}

// returned takes back the repairs whose absent node is there again.
func (p *planner) returned(s *state.Snapshot) (steps []state.Change) {
	for id, number := range p.repairs {
		d, ok := s.Describe(id)
		switch {
		case !ok || d.Config.Number != number:
			delete(p.repairs, id)
		case !slices.ContainsFunc(d.Config.Old, p.isAway):
			steps = append(steps, &state.StreamMoved{ID: id, From: number, Members: d.Config.Old})
		}
	}
	return steps
}
