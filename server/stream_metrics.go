package server

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/replication"
)

// maxNamed limits how many streams and consumers get their own metric series on one node, since each series takes
// memory in Prometheus.
const maxNamed = 1000

// named is a stream or a consumer that has series of its own.
type named struct {
	state.Desc
	stream string // for a consumer, the name of the stream that it reads
}

// named lists the streams and consumers that have a replica on this node and get their own series. A stream or consumer
// gets series if it has the option "metrics". A consumer also inherits that option from its stream. The second result
// counts the streams and consumers that are left out because of maxNamed.
func (s *server) named() (list []named, omitted int) {
	snapshot := s.catalog.Snapshot()
	for d := range snapshot.Logs() {
		var stream state.Desc
		if d.Consumer != nil {
			stream, _ = snapshot.StreamByID(d.Consumer.Stream)
		}
		switch {
		case d.Metrics != state.On && stream.Metrics != state.On || !d.Config.Has(s.self.ID):
		case len(list) < maxNamed:
			list = append(list, named{d, stream.Name})
		default:
			omitted++
		}
	}
	return list, omitted
}

// streamMetrics reports what this node's replicas know of the named streams and consumers.
func (s *server) streamMetrics() metrics.Collector {
	stored := &diskReading[map[replication.StreamID]uint64]{read: s.sizesAndLags}
	backlogs := &diskReading[[]backlog]{read: s.readBacklogs}
	return func(out metrics.Scrape) {
		for _, b := range backlogs.get() {
			b.collect(out)
		}
		list, omitted := s.named()
		out.Gauge("walle_stream_metrics_omitted", "Streams and consumers whose metrics are beyond this node's limit.",
			float64(omitted))
		values := stored.get()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		// InParallel fails only if its context ends, and this context never does.
		_ = cluster.InParallel(context.Background(), len(list), func(i int) {
			d := list[i]
			switch value, known := values[d.ID]; {
			case known && d.Consumer != nil:
				out.Gauge("walle_consumer_lag_entries", "Entries that the consumer has not acknowledged.",
					float64(value), "consumer", d.Name, "stream", d.stream)
			case known:
				out.Gauge("walle_stream_bytes", "Size of this node's replica on disk.", float64(value), "stream", d.Name)
			}
			if d.Consumer == nil {
				s.collectStream(ctx, out, d.Desc)
			}
		})
	}
}

// sizesAndLags reads the size of each named stream, and the lag of each named consumer. It leaves out those that fail.
func (s *server) sizesAndLags() map[replication.StreamID]uint64 {
	list, _ := s.named()
	values := make(map[replication.StreamID]uint64, len(list))
	for _, d := range list {
		var value uint64
		var known bool
		if d.Consumer != nil {
			value, known = s.sql.front.Cluster().Consumers().KnownLag(d.Desc)
		} else {
			value, known, _ = s.engine.Status.DiskUsage(d.ID)
		}
		if known {
			values[d.ID] = value
		}
	}
	return values
}

func (s *server) collectStream(ctx context.Context, out metrics.Scrape, d state.Desc) {
	if h, ok := s.engine.Status.Holding(d.ID); ok && !h.Damaged {
		out.Gauge("walle_stream_tail_entry_id", "Last entry that this node's replica knows to be committed.",
			float64(h.Commit), "stream", d.Name)
	}
	if d.Shared { // no writer metrics: the sequencer lets its claim lapse while the stream is idle
		return
	}
	report, ok := s.engine.ReportsOf(ctx, d.ID, d.Config, []replication.NodeID{s.self.ID})[s.self.ID]
	if !ok {
		return
	}
	replica := report.Status
	out.Flag("walle_stream_has_writer", "1 while this node's replica follows a writer with a valid lease.",
		replica.Remaining > 0 && replica.Follows() && !replica.Holder.IsNode(), "stream", d.Name)
	if replica.Follows() {
		out.Gauge("walle_stream_term", "Term of the last writer that this node's replica has followed.",
			float64(replica.Last), "stream", d.Name)
	}
}

// learnTails periodically fetches the tail of each stream that a named consumer reads, if this node has no replica of
// the stream. A scrape needs the tails to compute the lag, and must not call other nodes itself.
func (s *server) learnTails(ctx context.Context) {
	for ; ctx.Err() == nil; backoff.Sleep(ctx, pollEvery) {
		snapshot, remote := s.catalog.Snapshot(), make(map[replication.StreamID]replication.Configuration)
		for d := range snapshot.Consumers() {
			stream, bound := snapshot.StreamByID(d.Consumer.Stream)
			if bound && (d.Metrics == state.On || stream.Metrics == state.On) && d.Config.Has(s.self.ID) && !stream.Config.Has(s.self.ID) {
				remote[stream.ID] = stream.Config
			}
		}
		round, cancel := context.WithTimeout(ctx, pollEvery)
		// The streams share one timeout. The order of a map is random, so a stream that hangs does not starve the same
		// other streams in every round.
		for id, config := range remote {
			// The engine caches the bounds; after a failure it keeps the previous ones.
			_, _ = s.engine.Bounds(round, id, config)
		}
		cancel()
	}
}
