package mover

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

const (
	// stepsPerLease is how many steps have to fit into a lease for its leader to survive a change of members.
	stepsPerLease = 20
	// slowFor is how long a slow step is remembered, since an overloaded machine is quick in between.
	slowFor = 30 * time.Second
	// explainEvery is how often the log repeats why balancing waits.
	explainEvery = 10 * time.Minute
)

// brake holds back a move that only balances the nodes, while one of the stream's old or new members is so slow that the
// move could depose its leader. The planner's goroutine owns it.
type brake struct {
	cfg       Config
	slowest   map[replication.NodeID]measuredStep
	wanted    bool // the draft has a move for balance
	blind     bool // the draft had none, so the nodes were not measured for the final plan
	explained time.Time
}

type measuredStep struct {
	took time.Duration
	at   time.Time
}

func (b *brake) recentStep(n replication.NodeID) time.Duration {
	if step := b.slowest[n]; time.Since(step.at) <= slowFor {
		return step.took
	}
	return 0
}

// holds is a state.View.BalanceWaits.
func (b *brake) holds(d *state.Desc, next []replication.NodeID) bool {
	if d.Sequenced() { // a sequencer is simply replaced
		return false
	}
	limit := d.ClaimLease() / stepsPerLease
	for _, n := range slices.Concat(d.Config.Members, next) {
		if b.recentStep(n) > limit {
			b.explain(d, n, limit)
			return true
		}
	}
	b.wanted = true
	return b.blind
}

func (b *brake) explain(d *state.Desc, slow replication.NodeID, limit time.Duration) {
	if time.Since(b.explained) < explainEvery {
		return
	}
	b.explained = time.Now()
	b.cfg.Logger.Info("rebalancing waits, because a node is too slow for a leader to keep its lease through a move",
		"stream", d.Name, "slow", b.cfg.Catalog.Snapshot().NodeNames([]replication.NodeID{slow}),
		"step", b.recentStep(slow).Round(time.Millisecond), "limit", limit)
}

func (b *brake) beginDraft() { b.wanted, b.blind = false, false }

// confirm prepares the final plan. Measuring syncs the disks and may wait for them, so a draft that only repairs goes without.
func (b *brake) confirm(ctx context.Context, s *state.Snapshot) {
	b.blind = !b.wanted
	if b.blind {
		return
	}
	nodes := s.Remaining()
	steps := make([]time.Duration, len(nodes))
	var measuring sync.WaitGroup
	for i, n := range nodes {
		if b.cfg.Alive(n) {
			measuring.Go(func() { steps[i] = b.cfg.Engine.Steps.On(ctx, n) })
		}
	}
	measuring.Wait()
	for i, n := range nodes {
		if steps[i] >= b.recentStep(n) {
			b.slowest[n] = measuredStep{steps[i], time.Now()}
		}
	}
}
