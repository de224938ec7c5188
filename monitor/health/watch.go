package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/replication"
)

// chores lists, by problem, the streams and consumers that wait for a person. Finding them takes too long to do
// for each report. So each node searches in the background, among the streams of which it is a member.
type chores map[Problem][]replication.StreamID

// choreProblems are the problems that chores can have.
var choreProblems = []Problem{
	ConsumerLost, ConsumerUnconfirmed, ConsumerHolds, ConsumerParked, ConsumerFull, RestoreUnfinished, MoveStuck, VoidCopies,
	DatedAhead, RegionEmpty, StateExpires, IndexUnwritable, ServiceUndeclared, ServiceCannotTrim,
}

func (c chores) add(p Problem, id replication.StreamID) { c[p] = append(c[p], id) }

const (
	// The pause between two looks grows with the catalog, so that the looks take under 1% of a busy core.
	watchEvery     = time.Second
	watchPerStream = 500 * time.Microsecond
)

// Watch looks for chores and overload until ctx ends. The node runs it once.
func (c *Checker) Watch(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { c.load.run(ctx) })
	running.Go(func() { c.late.run(ctx, c.cfg.Peers) })
	if c.cfg.Queues != nil {
		running.Go(func() { c.cfg.Queues.Watch(ctx) })
	}
	consumers, states := consumerWatch{cfg: c.cfg}, stateWatch{engine: c.cfg.Engine}
	services := serviceWatch{reigns: c.cfg.Engine.Status.ReignsHere}
	for ctx.Err() == nil {
		snapshot, found := c.cfg.Catalog.Snapshot(), chores{}
		if self, ok := snapshot.Node(c.cfg.Node); ok {
			consumers.look(ctx, snapshot, self.ID, found)
			states.look(ctx, snapshot, self.ID, found)
			c.services.Store(new(services.look(time.Now(), snapshot, self.ID, found)))
			c.lookAtStreams(snapshot, self.ID, found)
			c.moves.look(snapshot, self.ID)
			c.expiring.Store(new(c.Expiries.coming(ctx, snapshot, self.ID)))
		}
		c.chores.Store(&found)
		backoff.Sleep(ctx, max(beat.Next(watchEvery), time.Duration(snapshot.Len())*watchPerStream))
	}
}

// lastChores returns the most recent result of Watch.
func (c *Checker) lastChores() chores {
	if found := c.chores.Load(); found != nil {
		return *found
	}
	return nil
}

func (c *Checker) lookAtStreams(snapshot *state.Snapshot, self replication.NodeID, found chores) {
	e := c.cfg.Engine
	now := e.TimeOfDay(time.Now())
	for d := range snapshot.Held(self) {
		if len(d.Awaited) > 0 {
			found.add(RestoreUnfinished, d.ID)
		}
		if d.Consumer == nil && clock.IsFuture(e.Status.LastAppendedAt(d.ID), now) {
			found.add(DatedAhead, d.ID)
		}
		if !d.Follows.Regions && slices.ContainsFunc(d.Regions, snapshot.LacksRegion) {
			found.add(RegionEmpty, d.ID)
		}
	}
	for _, id := range c.cfg.Unwritable() {
		found.add(IndexUnwritable, id)
	}
	draining := func(n replication.NodeID) bool { return snapshot.StateOf(n) == state.NodeDraining }
	for _, d := range snapshot.Waiting(c.cfg.Catalog.Survey.LastView()) {
		// If a member has failed and there is no node to replace it, the finding about that node or its replicas
		// says enough.
		asked := d.PendingMove.Reverted || slices.ContainsFunc(d.Config.Members, draining)
		// Every node reports a shortage, even if it is not a member, because the planner's node may be the only one
		// that knows the sizes.
		if d.Shortage.Exists() || (d.Config.Old == nil && d.Config.Has(self) && asked) {
			found.add(MoveStuck, d.ID)
		}
	}
	for _, id := range e.Replicas.Stored() {
		if e.Replicas.CopiesAside(id) > 0 && slices.ContainsFunc(e.Replicas.Copies(id, false), func(c engine.Copy) bool { return c.Void }) {
			found.add(VoidCopies, id)
		}
	}
}
