package mover

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

const (
	// stepsPerLease is how many steps of the slowest node must fit into a lease for the writer to survive a change of
	// members. A step is a sync plus a round trip between nodes: see package engine/step.
	stepsPerLease = 20
	// slowFor is how long a slow step is remembered, since an overloaded machine is fast at times.
	slowFor = 30 * time.Second
	// explainEvery is how often the log repeats why balancing waits.
	explainEvery = 10 * time.Minute
)

// brake defers a move that only rebalances the nodes, as long as an old or new member of the stream is so slow that
// the move could cost the writer its lease. The planner's goroutine owns the brake.
type brake struct {
	cfg       Config
	balancing map[replication.StreamID]bool // the streams that the present plan would move for balance
	steps     recent[replication.NodeID]    // the slowest step of each node
	leases    recent[replication.StreamID]  // each writer's lease, which may differ from the stream's default
	explained time.Time
}

// recent has durations that were measured within slowFor.
type recent[K comparable] map[K]measurement

type measurement struct {
	value time.Duration
	at    time.Time
}

func (r recent[K]) expire() {
	maps.DeleteFunc(r, func(_ K, m measurement) bool { return time.Since(m.at) > slowFor })
}

func newBrake(cfg Config) *brake {
	return &brake{cfg: cfg, steps: make(recent[replication.NodeID]), leases: make(recent[replication.StreamID])}
}

// forPlan returns the function for state.View.BalanceWaits in the next plan. That function uses earlier measurements,
// so that slow nodes are not measured again for each plan.
func (b *brake) forPlan() func(*state.Desc, []replication.NodeID) bool {
	b.steps.expire()
	b.leases.expire()
	b.balancing = make(map[replication.StreamID]bool)
	return func(d *state.Desc, next []replication.NodeID) bool {
		if d.Sequenced() { // a sequencer is simply replaced
			return false
		}
		waits := b.endangers(d, next)
		b.balancing[d.ID] = !waits
		return waits
	}
}

// filter takes new measurements, and removes from a plan the moves that have to wait. A measurement syncs the disks
// and may have to wait for them, so filter measures nothing if the plan only has repairs.
func (b *brake) filter(ctx context.Context, s *state.Snapshot, plan []state.Change) []state.Change {
	streams := slices.DeleteFunc(streamsOf(s, plan), func(d state.Desc) bool { return !b.balancing[d.ID] })
	if len(streams) == 0 {
		return plan
	}
	b.measure(ctx, s.Remaining(), streams)
	return slices.DeleteFunc(plan, func(change state.Change) bool {
		move, ok := change.(*state.StreamMoved)
		if !ok || !b.balancing[move.ID] {
			return false
		}
		d, _ := s.StreamByID(move.ID)
		return b.endangers(&d, move.Members)
	})
}

func (b *brake) measure(ctx context.Context, nodes []replication.NodeID, streams []state.Desc) {
	steps, leases := make([]time.Duration, len(nodes)), make([]time.Duration, len(streams))
	var asking errgroup.Group
	asking.SetLimit(proposedAtOnce)
	for i, n := range nodes {
		asking.Go(func() error {
			if b.cfg.Alive(n) {
				steps[i] = b.cfg.Engine.Steps.On(ctx, n)
			}
			return nil
		})
	}
	for i, d := range streams {
		asking.Go(func() error {
			writer, _ := b.cfg.Engine.Status.CurrentWriter(ctx, d.ID, d.Config)
			leases[i] = writer.Lease
			return nil
		})
	}
	_ = asking.Wait() // no goroutine returns an error
	for i, n := range nodes {
		if steps[i] >= b.steps[n].value {
			b.steps[n] = measurement{steps[i], time.Now()}
		}
	}
	for i, d := range streams {
		b.leases[d.ID] = measurement{leases[i], time.Now()}
	}
}

// endangers reports whether a move to the given members could cost the stream's writer its lease. If no writer is
// known, it assumes the stream's default lease, because a writer may arrive during the move.
func (b *brake) endangers(d *state.Desc, next []replication.NodeID) bool {
	lease, nodes := cmp.Or(b.leases[d.ID].value, d.ClaimLease()), slices.Concat(d.Config.Members, next)
	i := slices.IndexFunc(nodes, func(n replication.NodeID) bool { return stepsPerLease*b.steps[n].value > lease })
	if i >= 0 && time.Since(b.explained) >= explainEvery {
		b.explained = time.Now()
		b.cfg.Logger.Info("rebalancing waits, because a node is too slow for a writer to keep its lease through a move",
			"stream", d.Name, "lease", lease, "slow", b.cfg.Catalog.Snapshot().NodeNames(nodes[i:i+1]),
			"step", b.steps[nodes[i]].value.Round(time.Millisecond))
	}
	return i >= 0
}
