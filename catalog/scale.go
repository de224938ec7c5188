package catalog

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// weighEvery is how often the sizes of all streams are asked for, if that takes less time.
const weighEvery = 30 * time.Second

// scale learns the sizes of replicas, a few with each plan. It belongs to the planner's goroutine.
type scale struct {
	known *Sizes                           // of the last round
	next  map[replication.StreamID]float64 // of this round, so far
	from  replication.StreamID             // the first stream that this round has not asked for
	began time.Time                        // of this round
	count int                              // of the streams at that time
}

// weigh asks for some more sizes, and returns those of the last complete round.
func (w *scale) weigh(ctx context.Context, c *Catalog, s *Snapshot) *Sizes {
	if s.ClusterVersion() < VersionPlacement || s.FullyReplicated() || w.from == 0 && !w.due(s) {
		return w.known
	}
	if w.from == 0 {
		w.began, w.count, w.next = time.Now(), s.LogCount(), make(map[replication.StreamID]float64, s.LogCount())
	}
	ask, more := s.SizeQueries(w.from, c.planner.view())
	var mu sync.Mutex // guards w.next
	var asking errgroup.Group
	for n, ids := range ask {
		asking.Go(func() error {
			answer, err := c.cfg.Engine.Sizes(ctx, n, ids)
			mu.Lock()
			defer mu.Unlock()
			for i, id := range ids {
				if err == nil {
					w.next[id] = float64(answer[i])
				} else if w.known != nil {
					w.next[id] = w.known.Of[id]
				}
			}
			return err
		})
	}
	if err := asking.Wait(); err != nil {
		c.cfg.Logger.Debug("a node does not say how large its replicas are", "reason", err)
	}
	if w.from = more; more == 0 {
		w.known = s.SumSizes(w.next, c.cfg.Engine.Spaces(ctx, s.NodeIDs()))
	}
	return w.known
}

// due reports whether the next round should begin: the last one is old, or lacks many streams.
func (w *scale) due(s *Snapshot) bool {
	return time.Since(w.began) >= weighEvery || s.LogCount() > w.count+w.count/4
}

// weighedAtOnce is of how many streams the sizes are asked for with each plan.
const weighedAtOnce = 1000

// SizeQueries returns which nodes to ask for the sizes of the next streams, and the first stream after
// these; 0 if there is none.
func (s *Snapshot) SizeQueries(from replication.StreamID, v View) (ask map[replication.NodeID][]replication.StreamID, more replication.StreamID) {
	ask = make(map[replication.NodeID][]replication.StreamID)
	left := weighedAtOnce
	s.byID.Ascend(from, func(id replication.StreamID, d *Desc) bool {
		if left == 0 {
			more = id
			return false
		}
		left--
		complete := d.Config.Members
		if d.Config.Old != nil { // the new members have only a part
			complete = d.Config.Old
		}
		if i := slices.IndexFunc(complete, func(m replication.NodeID) bool { return !v.isDown(m) }); i >= 0 {
			ask[complete[i]] = append(ask[complete[i]], id)
		}
		return true
	})
	return ask, more
}

// FullyReplicated reports whether every node has a replica of every stream, so that none can move.
func (s *Snapshot) FullyReplicated() bool {
	return !slices.ContainsFunc(s.nodes, func(n stateNode) bool { return s.StreamsOn(n.ID) < s.byID.Len() })
}

// NodeIDs lists all nodes, also the dropped ones that still have replicas.
func (s *Snapshot) NodeIDs() (ids []replication.NodeID) {
	for _, n := range s.nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// SumSizes sums up the sizes of the streams for their nodes.
func (s *Snapshot) SumSizes(of map[replication.StreamID]float64, spaces []engine.NodeSpace) *Sizes {
	known := &Sizes{Of: of, held: make(map[replication.NodeID]float64), room: make(map[replication.NodeID]float64)}
	sum, answers := 0.0, 0.0
	for _, space := range spaces {
		if space.Known {
			known.room[space.Node] = float64(space.Free - min(space.Free, space.Reserve))
			sum, answers = sum+known.room[space.Node], answers+1
		}
	}
	for _, space := range spaces {
		if !space.Known { // a node that is only slow must not look full
			known.room[space.Node] = sum / max(answers, 1)
		}
	}
	s.byID.Scan(func(id replication.StreamID, d *Desc) bool {
		for _, m := range d.Config.Members {
			known.held[m] += of[id]
		}
		return true
	})
	return known
}
