package quota

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// measurement is the size of one role's streams. It never changes once measure has returned it.
type measurement struct {
	began    time.Time
	bytes    int64
	complete bool // otherwise some streams count as empty, because none of their members has answered
}

// measure adds up the size of one replica of each stream, as retention_bytes counts it. So neither a move nor the loss of
// a node changes the result. It takes the median replica, since one may be behind with appends or with trims.
func (k *Keeper) measure(ctx context.Context, s *state.Snapshot, roles []*rights.Role) map[rights.OID]*measurement {
	if len(roles) == 0 {
		return nil
	}
	all := make(map[rights.OID]*measurement)
	for _, r := range roles {
		all[r.OID] = &measurement{began: time.Now(), complete: true}
	}
	byStream, byNode := make(map[replication.StreamID]*measurement), make(map[replication.NodeID][]replication.StreamID)
	for d := range s.Streams() {
		if m := all[d.Access.Owner]; m != nil {
			byStream[d.ID] = m
			for _, n := range d.Config.Nodes() {
				byNode[n] = append(byNode[n], d.ID)
			}
		}
	}
	sizes := k.askSizes(ctx, byNode)
	for id, m := range byStream {
		if replicas := sizes[id]; len(replicas) > 0 {
			slices.Sort(replicas)
			m.bytes += int64(replicas[len(replicas)/2])
		} else {
			m.complete = false
		}
	}
	return all
}

// streamsPerCall is few enough for a busy node to measure within a call's timeout.
const streamsPerCall = 256

// askSizes asks all nodes at the same time, and returns the sizes of each stream's replicas on those that answer.
func (k *Keeper) askSizes(ctx context.Context, byNode map[replication.NodeID][]replication.StreamID) map[replication.StreamID][]uint64 {
	sizes := make(map[replication.StreamID][]uint64)
	var mu sync.Mutex // guards sizes
	var asking sync.WaitGroup
	for n, streams := range byNode {
		if !k.Alive(n) {
			continue
		}
		asking.Go(func() {
			for some := range slices.Chunk(streams, streamsPerCall) {
				answer, err := k.Engine.Status.Sizes(ctx, n, some)
				if err != nil {
					return
				}
				mu.Lock()
				for i, id := range some {
					sizes[id] = append(sizes[id], answer[i])
				}
				mu.Unlock()
			}
		})
	}
	asking.Wait()
	return sizes
}
