package sequencer

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// caretaker is the role of a sequencer that exists because of its node's reads: the reads have started the sequencer,
// or kept it from ending. Without those reads, the first node to append would have become the sequencer, and its
// appends would need no round trip to another node's sequencer. So a caretaker hands the stream over to a member that
// keeps appending while the caretaker's own node does not.
//
// The successor is an ordinary sequencer, which stays until it has been idle for Config.IdleAfter. So readers and
// writers cannot move a stream back and forth faster than that.
type caretaker struct {
	sequencer *sequencer
	active    atomic.Bool               // the sequencer has this role
	readAt    atomic.Pointer[time.Time] // the end of the last streak of reads; nil before the first
	examining atomic.Bool               // a possible successor is being examined
	successor atomic.Pointer[replication.NodeID]

	// appends counts each node's appends since this node last appended. Only the sequencer's goroutine uses it.
	appends map[replication.NodeID]streak
}

// maxAppendPause is the pause that ends a streak of appends. If a node appends less often, a sequencer on that node
// would have to renew its lease for each append, which takes longer than the round trip to the caretaker.
const maxAppendPause = state.LeaseShared

func (c *caretaker) noteReads() { c.readAt.Store(new(time.Now())) }

// timeLeft returns how much longer the sequencer is needed, given the time of its last request. If only reads still
// need the sequencer, timeLeft makes it a caretaker.
func (c *caretaker) timeLeft(requested time.Time) time.Duration {
	idleAfter := c.sequencer.service.cfg.IdleAfter
	left := idleAfter - time.Since(requested)
	if readAt := c.readAt.Load(); left <= 0 && readAt != nil {
		c.active.Store(true)
		return idleAfter - time.Since(*readAt)
	}
	return left
}

// noteAppends counts the appends of a batch.
func (c *caretaker) noteAppends(batch []job) {
	if !c.active.Load() {
		return
	}
	s, now := c.sequencer.service, time.Now()
	for i := range batch {
		switch from := batch[i].inlet.from; {
		case len(batch[i].Rows) == 0 || batch[i].DryRun:
		case from == s.cfg.Self:
			clear(c.appends)
		default:
			appends := c.appends[from]
			if appends.add(now, maxAppendPause, s.cfg.Steady) && !c.examining.Swap(true) {
				s.running.Go(func() { c.examine(from) })
			}
			c.appends[from] = appends
		}
	}
}

// examine checks whether a node can take the stream over, and if so makes it the successor. Appends continue
// meanwhile.
func (c *caretaker) examine(node replication.NodeID) {
	defer c.examining.Store(false)
	q, s := c.sequencer, c.sequencer.service
	ctx, cancel := context.WithTimeout(q.ctx, s.quorumTimeout())
	defer cancel()
	snapshot := s.cfg.Catalog.Snapshot()
	if d, _ := snapshot.StreamByID(q.stream); isWellPlaced(snapshot, d, node) && s.canTakeOver(ctx, d, node, q.claim.Commit()) {
		c.successor.Store(&node)
		signal(q.wake)
	}
}

// maybeMakeWay releases the claim if there is a successor. It then returns the error with which the pipes are to end.
// That error names the successor, so that the senders turn to it. The sequencer's goroutine calls it between two
// batches.
//
// Unlike a sequencer that has to stop, a caretaker waits for its appends for as long as they take, so none of them is
// left in doubt. And it releases the claim before it ends the pipes. Otherwise the successor's claim would be refused,
// and the senders would return to the caretaker.
func (c *caretaker) maybeMakeWay() *engine.Error {
	q, successor := c.sequencer, c.successor.Swap(nil)
	if successor == nil || len(q.aside.jobs) > 0 || q.flight.await(q.ctx) != nil || q.flight.err() != nil {
		return nil
	}
	if q.counter != nil {
		ctx, cancel := context.WithTimeout(q.ctx, q.claim.Lease()/4)
		q.counter.giveBack(ctx)
		cancel()
	}
	why := &engine.Error{Op: "append", Kind: engine.KindHeld, Node: *successor, Remaining: q.claim.Lease()}
	q.stop(why)
	ctx, cancel := context.WithTimeout(q.service.closing, q.claim.Lease()/4)
	defer cancel()
	q.claim.Abandon(ctx)
	return why
}

// isWellPlaced reports whether a node is an active member of the stream, and in the same region as a majority of the
// members.
func isWellPlaced(s *state.Snapshot, d state.Desc, node replication.NodeID) bool {
	isNear := func(n replication.NodeID) bool { return s.Distance(node, n) < state.OtherRegion }
	stays := slices.Contains(d.Config.Members, node) && s.StateOf(node) == state.NodeActive
	return stays && d.Config.Majority(isNear)
}

// canTakeOver reports whether a member is likely to serve as soon as it claims a stream. A new sequencer needs the
// catalog, for the stream's name and for a block of numbers, and it looks keys up in its own replica.
func (s *Service) canTakeOver(ctx context.Context, d state.Desc, node replication.NodeID, commit replication.EntryID) bool {
	if _, err := s.cfg.Catalog.Refresh(ctx); err != nil {
		return false
	}
	report, answers := s.cfg.Engine.ReportsOf(ctx, d.ID, d.Config, []replication.NodeID{node})[node]
	return answers && report.Status.Flush >= commit && report.Status.Missing == 0 && s.cfg.Engine.Status.Synced(ctx, node)
}
