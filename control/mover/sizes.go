package mover

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// surveyEvery is how often a round over all streams begins, unless the last one takes longer.
const surveyEvery = 30 * time.Second

// sizeSurvey collects the sizes of replicas, a few with each plan. It belongs to the planner's goroutine.
type sizeSurvey struct {
	known *state.Sizes                     // of the last round
	next  map[replication.StreamID]float64 // of this round, so far
	from  replication.StreamID             // the first stream that this round has not asked for
	began time.Time                        // of this round
	count int                              // of the streams at that time
}

// advance asks for some more sizes, and returns those of the last complete round.
func (v *sizeSurvey) advance(ctx context.Context, cfg Config, s *state.Snapshot) *state.Sizes {
	if s.ClusterVersion() < state.VersionPlacement || s.FullyReplicated() || v.from == 0 && !v.due(s) {
		return v.known
	}
	if v.from == 0 {
		v.began, v.count, v.next = time.Now(), s.LogCount(), make(map[replication.StreamID]float64, s.LogCount())
	}
	ask, more := s.SizeQueries(v.from, cfg.Catalog.Presence.View())
	var mu sync.Mutex // guards v.next
	var asking errgroup.Group
	for n, ids := range ask {
		asking.Go(func() error {
			answer, err := cfg.Engine.Status.Sizes(ctx, n, ids)
			mu.Lock()
			defer mu.Unlock()
			for i, id := range ids {
				if err == nil {
					v.next[id] = float64(answer[i])
				} else if v.known != nil {
					v.next[id] = v.known.Of[id]
				}
			}
			return err
		})
	}
	if err := asking.Wait(); err != nil {
		cfg.Logger.Debug("a node does not say how large its replicas are", "reason", err)
	}
	v.from = more
	if more == 0 {
		room := make(map[replication.NodeID]uint64)
		for _, space := range cfg.Engine.Status.Spaces(ctx, s.NodeIDs()) {
			if space.Known {
				room[space.Node] = space.Free - min(space.Free, space.Reserve)
			}
		}
		v.known = s.SumSizes(v.next, room)
	}
	return v.known
}

// due reports whether the next round should begin: the last one is old, or lacks many streams.
func (v *sizeSurvey) due(s *state.Snapshot) bool {
	return time.Since(v.began) >= surveyEvery || s.LogCount() > v.count+v.count/4
}
