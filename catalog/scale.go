package catalog

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// weighEvery is how often the sizes of all streams are asked for, if that takes less time.
const weighEvery = 30 * time.Second

// scale learns the sizes of replicas, a few with each plan. It belongs to the planner's goroutine.
type scale struct {
	known *state.Sizes                     // of the last round
	next  map[replication.StreamID]float64 // of this round, so far
	from  replication.StreamID             // the first stream that this round has not asked for
	began time.Time                        // of this round
	count int                              // of the streams at that time
}

// weigh asks for some more sizes, and returns those of the last complete round.
func (w *scale) weigh(ctx context.Context, c *Catalog, s *state.Snapshot) *state.Sizes {
	if s.ClusterVersion() < state.VersionPlacement || s.FullyReplicated() || w.from == 0 && !w.due(s) {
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
func (w *scale) due(s *state.Snapshot) bool {
	return time.Since(w.began) >= weighEvery || s.LogCount() > w.count+w.count/4
}
