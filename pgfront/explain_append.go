package pgfront

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/replication"
)

// appendTimes is the breakdown of one append's latency.
type appendTimes struct {
	result   engine.AppendResult
	queue    time.Duration // the time until the stream's owner took the append
	quorum   time.Duration // the time until the append was known to be durable at a majority
	waited   time.Duration // spent waiting for slow replicas and measuring the network; not part of a normal append
	replicas []replicaTimes
}

// replicaTimes is one replica's part in the latency of an append.
type replicaTimes struct {
	node    string
	here    bool
	known   bool          // the replica has confirmed the append, perhaps after the quorum
	total   time.Duration // until its confirmation arrived
	network time.Duration // the round trip, measured just before the append
}

// disk returns the time that the replica itself has taken, from the message's arrival to the end of the fsync.
func (r *replicaTimes) disk() time.Duration { return max(r.total-r.network, 0) }

// traceTimeout is how long EXPLAIN waits for the replicas that answer after a quorum has been reached.
const traceTimeout = 250 * time.Millisecond

// appendTimed appends the transaction's group, and measures what that takes.
func appendTimed(ctx context.Context, s *session.Session) (*appendTimes, error) {
	if s.Tx().Group().Claim() == nil { // only the sequencer's node sees the replicas answer
		began := time.Now()
		r, err := s.AppendEarly(ctx, nil)
		return &appendTimes{result: r, quorum: time.Since(began)}, err
	}
	c := s.Tx().Group().Claim()
	config := c.Desc().Config
	asked := time.Now()
	network := roundTrips(ctx, s.Cluster().Engine, c.Desc().ID, config)
	measured := time.Since(asked)
	began := time.Now()
	trace := c.NewTrace(len(config.Members))
	r, err := s.AppendEarly(ctx, trace)
	if err != nil {
		return nil, err
	}
	t := &appendTimes{result: r, quorum: time.Since(began)}
	select {
	case <-trace.All():
	case <-time.After(traceTimeout):
	case <-ctx.Done():
	}
	t.waited = measured + time.Since(began) - t.quorum
	t.queue, _ = trace.Queued()
	for i, m := range config.Members {
		total, known := trace.Durable(m)
		name := cluster.NodeName(s.Cluster().Catalog.Snapshot(), m)
		t.replicas = append(t.replicas, replicaTimes{node: name, here: name == s.Cluster().Node, known: known, total: total, network: network[i]})
	}
	slices.SortFunc(t.replicas, func(a, b replicaTimes) int { return strings.Compare(a.node, b.node) })
	return t, nil
}

// roundTrips sends each member a request that the member answers from memory, and returns the time that each request
// took.
func roundTrips(ctx context.Context, e *engine.Engine, id replication.StreamID, config replication.Configuration) []time.Duration {
	times := make([]time.Duration, len(config.Members))
	var asking sync.WaitGroup
	for i, m := range config.Members {
		one := config
		one.Members = []replication.NodeID{m}
		asking.Go(func() {
			began := time.Now()
			// A member that does not answer is left out of the result. The append itself will show whether the member
			// is down.
			if st, err := e.Status.Replicas(ctx, id, one); err == nil && st[0].Reached {
				times[i] = time.Since(began)
			}
		})
	}
	asking.Wait()
	return times
}
