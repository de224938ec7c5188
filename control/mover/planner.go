package mover

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/replication"
)

const (
	// planEvery is how often a node looks for replicas that should be elsewhere.
	planEvery = time.Second
	// planSoon is the interval while replicas are moving, because others may be waiting for their turn.
	planSoon = 100 * time.Millisecond
	// proposedAtOnce is how many changes wait for the catalog's log at a time.
	proposedAtOnce = 64
)

// Planner starts changes of members. It moves replicas away from nodes that are drained, dropped or absent for long, and
// wherever that spreads a stream better or balances the nodes. state.Snapshot.Plan decides what moves. The goroutine of
// Run owns all fields.
type Planner struct {
	cfg     Config
	cursor  state.PlanCursor
	survey  sizeSurvey
	last    *state.Snapshot // of the last plan
	lastAt  time.Time
	repairs map[replication.StreamID]replication.ConfigNumber // moves under way because a node is absent
	retried map[replication.StreamID]time.Time                // when a pending move was last tried
}

// NewPlanner returns a Planner that does nothing until Run.
func NewPlanner(cfg Config) *Planner {
	return &Planner{
		cfg:     cfg,
		repairs: make(map[replication.StreamID]replication.ConfigNumber),
		retried: make(map[replication.StreamID]time.Time),
	}
}

// Run plans until ctx ends.
func (p *Planner) Run(ctx context.Context) {
	for wait := planEvery; ; {
		select {
		case <-beat.After(wait):
		case <-ctx.Done():
			return
		}
		wait = planSoon
		if s := p.cfg.Catalog.Snapshot(); p.due(s) {
			p.last, p.lastAt = s, time.Now()
			if !p.planOnce(ctx, s) {
				wait = planEvery
			}
		}
	}
}

// due reports whether a plan may find something new: a change under way has ended, or time has passed.
func (p *Planner) due(s *state.Snapshot) bool {
	return s != p.last || time.Since(p.lastAt) >= planEvery-planSoon/2
}

// planOnce proposes the changes that s needs, and reports whether any are under way.
func (p *Planner) planOnce(ctx context.Context, s *state.Snapshot) (busy bool) {
	presence := p.cfg.Catalog.Presence
	presence.Update(s)
	writes := p.cfg.Catalog.IsWriter()
	// If no node writes the catalog, proposing a change makes one of them the writer.
	if s.ClusterVersion() < state.VersionMembership || !writes && (s.Settled(presence.IsAway) || p.cfg.Random()%8 > 0) {
		return false
	}
	v := presence.View()
	maps.DeleteFunc(p.retried, func(_ replication.StreamID, tried time.Time) bool { return time.Since(tried) >= state.RetryAfter })
	v.Sizes, v.Resting = p.survey.advance(ctx, p.cfg, s), p.retried
	steps := append(s.Plan(v, &p.cursor), p.obsoleteRepairs(s)...)
	p.propose(ctx, s, steps)
	return len(steps) > 0 || writes && s.AnyMoving()
}

// propose makes the changes of a plan for s.
func (p *Planner) propose(ctx context.Context, s *state.Snapshot, steps []state.Change) {
	descs := make([]state.Desc, len(steps))
	var proposing errgroup.Group
	proposing.SetLimit(proposedAtOnce)
	for i, step := range steps {
		proposing.Go(func() error {
			if !p.canStart(ctx, step) {
				return nil
			}
			out, err := p.cfg.Catalog.Propose(ctx, "alter", step)
			if err != nil {
				p.cfg.Logger.Debug("a replica does not move yet", "reason", err)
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
func (p *Planner) note(s *state.Snapshot, before, d state.Desc) {
	log := p.cfg.Logger
	switch {
	case before.PendingMove.Reverted && !d.PendingMove.Reverted:
		log.Info("a change of members is tried again", "stream", d.Name, "members", s.NodeNames(d.Config.Members))
		p.retried[d.ID] = time.Now()
	case before.Config.Old != nil && d.Config.Old != nil:
		log.Warn("a change of members continues with another node, because one is lost", "stream", d.Name, "members", s.NodeNames(d.Config.Members))
	case before.Config.Old != nil && p.repairs[d.ID] != before.Config.Number:
		log.Warn("a change of members is reverted, because a node is lost and no other can take its place", "stream", d.Name)
	case slices.ContainsFunc(d.Config.Old, p.cfg.Catalog.Presence.IsAway):
		log.Info("a node is absent: its replica is replaced", "stream", d.Name)
		p.repairs[d.ID] = d.Config.Number
	}
}

// canStart reports whether a step can be proposed now. New members of the system stream must know the catalog first: a
// starting node reads the catalog before it creates replicas, and could not do so if a majority needed its own replica.
func (p *Planner) canStart(ctx context.Context, step state.Change) bool {
	m, ok := step.(*state.StreamMoved)
	if !ok {
		return true
	}
	if m.ID != replication.SystemStream {
		d, _ := p.cfg.Catalog.Snapshot().StreamByID(m.ID)
		return !d.IsRecovering() // the fold would refuse the step
	}
	ctx, cancel := context.WithTimeout(ctx, turn)
	defer cancel()
	version := p.cfg.Catalog.Snapshot().Version()
	return !slices.ContainsFunc(m.Members, func(n replication.NodeID) bool {
		return m.Old != nil && !slices.Contains(m.Old, n) && n != p.cfg.Self && p.cfg.Catalog.AwaitVersionOn(ctx, n, version) != nil
	})
}

// obsoleteRepairs returns the changes that revert the repairs whose absent node has returned.
func (p *Planner) obsoleteRepairs(s *state.Snapshot) (steps []state.Change) {
	for id, number := range p.repairs {
		d, ok := s.Describe(id)
		switch {
		case !ok || d.Config.Number != number:
			delete(p.repairs, id)
		case !slices.ContainsFunc(d.Config.Old, p.cfg.Catalog.Presence.IsAway):
			steps = append(steps, &state.StreamMoved{ID: id, From: number, Members: d.Config.Old})
		}
	}
	return steps
}
