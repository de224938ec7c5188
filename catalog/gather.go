package catalog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

const (
	// gatherEvery is how often nodes that have not answered are asked again.
	gatherEvery = 250 * time.Millisecond
	// gatheredAtOnce is about how many streams the nodes are asked in one call.
	gatheredAtOnce = 1024
)

// gather ends the recoveries of streams, and brings back those that a recovered catalog has lost, until ctx ends. Every
// node does so. They all get the same answers, and only the first decision counts.
func (c *Catalog) gather(ctx context.Context) {
	if c.awaitCaughtUp(ctx) != nil {
		return
	}
	var searched replication.StreamID
	for {
		replaced, s := c.Watch(), c.Snapshot()
		if searched != s.SkippedIDs() && s.ClusterVersion() >= state.Version6 && c.search(ctx, s) {
			searched = s.SkippedIDs()
		}
		var again <-chan time.Time
		if len(s.Recovering()) > 0 || searched != s.SkippedIDs() {
			c.gatherOnce(ctx, s)
			replaced, again = nil, time.After(gatherEvery)
		}
		select {
		case <-replaced:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// gatherOnce decides about the streams whose nodes all answer, and have searched their disks: until then, one may yet
// tell that a stream has columns or is a consumer. It asks them before that too, because a node that was never stopped
// learns of the recovery that way.
func (c *Catalog) gatherOnce(ctx context.Context, s *state.Snapshot) {
	searches := func(n replication.NodeID) bool { return slices.Contains(s.Unsearched(), n) }
	ready := slices.DeleteFunc(s.Recovering(), func(d state.Desc) bool {
		return slices.ContainsFunc(s.Awaited(d), func(n replication.NodeID) bool { return n != c.cfg.Self.ID && !c.cfg.Alive(n) })
	})
	for streams := range slices.Chunk(ready, gatheredAtOnce) {
		var ids []replication.StreamID
		var nodes []replication.NodeID
		for _, d := range streams {
			ids, nodes = append(ids, d.ID), state.Except(slices.Concat(nodes, s.Awaited(d)), nil)
		}
		answers := c.askCopies(ctx, nodes, newCopiesRequest(s, ids...))
		var proposing errgroup.Group
		proposing.SetLimit(proposedAtOnce)
		for _, d := range streams {
			if found, ok := answers.remainsOf(d.ID, s.Awaited(d)); ok && !slices.ContainsFunc(s.Awaited(d), searches) {
				proposing.Go(func() error { c.resume(ctx, s.Resume(d, found)); return nil })
			}
		}
		_ = proposing.Wait() // it returns no errors
	}
}

// remainsOf returns what some nodes have of a stream; ok is false if one has not answered.
func (k SetAside) remainsOf(id replication.StreamID, nodes []replication.NodeID) (found state.Remains, ok bool) {
	found = make(state.Remains)
	for _, n := range nodes {
		streams, answered := k[n]
		if !answered {
			return nil, false
		}
		if copies := streams[id]; copies != nil {
			found[n] = copies
		}
	}
	return found, true
}

func (c *Catalog) resume(ctx context.Context, next *state.StreamResumed) {
	if d, _ := c.Snapshot().StreamByID(next.ID); d.Recovering.Since != next.Since {
		return // another node was faster
	}
	if out, err := c.propose(ctx, "alter", next); err == nil {
		c.cfg.Logger.Info("a stream goes on after a recovery", "stream", out.Desc.Name, "configuration", out.Desc.Config)
	}
}

// gatherPatience is how long a statement waits for the end of a recovery.
const gatherPatience = 3 * time.Second

// AwaitRecovered returns d once it does not wait for the end of a recovery. Until then it is not known which
// entries it has.
func (c *Catalog) AwaitRecovered(ctx context.Context, d state.Desc) (state.Desc, error) {
	d, err := c.awaitWhile(ctx, "read", d, state.Desc.IsRecovering)
	if err == nil && d.IsRecovering() {
		err = &engine.Error{Op: "read", Kind: engine.KindNoQuorum, Stream: d.ID, Name: d.Name,
			Detail: c.RecoveringDetail(c.Snapshot(), d), Hint: state.HintRecovering}
	}
	return d, err
}

// awaitWhile returns the description of a stream once it is not busy, or as it is after gatherPatience.
func (c *Catalog) awaitWhile(ctx context.Context, op string, d state.Desc, busy func(state.Desc) bool) (state.Desc, error) {
	if !busy(d) {
		return d, nil
	}
	late := time.After(gatherPatience)
	for {
		replaced := c.Watch()
		now, ok := c.Snapshot().StreamByID(d.ID)
		switch {
		case !ok:
			return d, d.Ref().Named(&engine.Error{Op: op, Kind: engine.KindNoStream, Stream: d.ID})
		case !busy(now):
			return now, nil
		}
		select {
		case <-replaced:
		case <-late:
			return now, nil
		case <-ctx.Done():
			return now, c.ended(ctx, op)
		}
	}
}

// RecoveringDetail says what the recovery of d waits for.
func (c *Catalog) RecoveringDetail(s *state.Snapshot, d state.Desc) string {
	silent := slices.DeleteFunc(s.Awaited(d), func(n replication.NodeID) bool { return n == c.cfg.Self.ID || c.cfg.Alive(n) })
	if len(silent) == 0 {
		return "The recovery of the stream is comparing the remaining copies."
	}
	return fmt.Sprintf("The recovery of the stream waits for nodes that may have its newest entries: %s.", s.NodeNames(silent))
}
