package quota

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// Size is what the streams of a role take, in bytes.
type Size struct {
	Stored  int64 // what counts for the quota: see withIndexes
	Indexes int64 // all indexes
}

// IndexSize is the size of one replica's indexes, in bytes. Counted omits the indexes that are exempt from the quota,
// and the part that covers entries which are only in the archive.
type IndexSize struct{ All, Counted int64 }

// IndexSizer asks a node for the IndexSize of each given stream. The sizes are zero if the node does not answer.
type IndexSizer func(context.Context, replication.NodeID, []state.Desc) []IndexSize

// MeasureIndexes makes later measurements include the sizes of indexes, which it gets from sizer. Only the SQL layer
// knows which files belong to an index.
func (k *Keeper) MeasureIndexes(sizer IndexSizer) { k.indexes.Store(&sizer) }

// measurement is the size of one role's streams. It never changes once measure has returned it.
type measurement struct {
	began time.Time
	Size
	complete bool // false if some streams count as empty because none of their members answered
}

// measure adds up the size of one replica of each stream, as retention_bytes counts it. The result therefore does not
// change with a move or the loss of a node. It takes the median replica, since any one replica may be behind with
// appends or with trims.
func (k *Keeper) measure(ctx context.Context, s *state.Snapshot, roles []*rights.Role, pause time.Duration) map[rights.OID]*measurement {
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
	sizes := k.askSizes(ctx, s, pause, byNode)
	for id, m := range byStream {
		if replicas := sizes[id]; len(replicas) > 0 {
			slices.SortFunc(replicas, func(a, b Size) int { return cmp.Compare(a.Stored, b.Stored) })
			median := replicas[len(replicas)/2]
			m.Stored, m.Indexes = m.Stored+median.Stored, m.Indexes+median.Indexes
		} else {
			m.complete = false
		}
	}
	return all
}

// streamsPerCall is small enough that a busy node can measure that many streams within a call's timeout.
const streamsPerCall = 256

// askSizes asks all nodes at the same time, and returns the sizes of each stream's replicas on those that answer.
func (k *Keeper) askSizes(ctx context.Context, s *state.Snapshot, pause time.Duration,
	byNode map[replication.NodeID][]replication.StreamID) map[replication.StreamID][]Size {
	sizes := make(map[replication.StreamID][]Size)
	var mu sync.Mutex // guards sizes
	var asking sync.WaitGroup
	for n, streams := range byNode {
		if !k.Alive(n) {
			continue
		}
		asking.Go(func() {
			for some := range slices.Chunk(streams, streamsPerCall) {
				if some[0] != streams[0] && !backoff.Sleep(ctx, pause) {
					return
				}
				answer, err := k.askNode(ctx, s, n, some)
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

// askNode returns the size of each stream's replica on a node.
func (k *Keeper) askNode(ctx context.Context, s *state.Snapshot, n replication.NodeID, streams []replication.StreamID) ([]Size, error) {
	entries, err := k.Engine.Status.Sizes(ctx, n, streams)
	if err != nil {
		return nil, err
	}
	sizes, descs := make([]Size, len(streams)), make([]state.Desc, len(streams))
	for i, id := range streams {
		sizes[i].Stored = int64(entries[i])
		descs[i], _ = s.StreamByID(id)
	}
	sizer := k.indexes.Load()
	if sizer == nil {
		return sizes, nil
	}
	for i, x := range (*sizer)(ctx, n, descs) {
		sizes[i] = Size{Stored: withIndexes(&descs[i], sizes[i].Stored, x.Counted), Indexes: x.All}
	}
	return sizes, nil
}

// withIndexes returns the size of a replica for the quota. Its indexes count only as far as the total stays within the
// stream's own size limit.
//
// That limit, retention_bytes or local_bytes, counts only entries, and nothing is trimmed until the entries exceed it.
// If indexes counted in full, a stream whose limit is within the quota could still reach the quota first. The stream
// could then neither grow nor be trimmed.
func withIndexes(d *state.Desc, entries, indexes int64) int64 {
	total := entries + indexes
	for _, limit := range []int64{d.Retention.Bytes, d.Local.Bytes} {
		if limit > 0 {
			total = min(total, limit)
		}
	}
	return max(entries, total)
}
