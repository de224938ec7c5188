package server

import (
	"context"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/replication"
)

// maxNamed limits the streams that have series on one node, since each series takes memory in Prometheus.
const maxNamed = 1000

// named lists the streams with the option metrics of which this node is a member, and counts those beyond maxNamed.
func (s *server) named() (list []catalog.Desc, omitted int) {
	for d := range s.catalog.Snapshot().Streams() {
		switch {
		case !d.Metrics || !d.Config.Has(s.self.ID):
		case len(list) < maxNamed:
			list = append(list, d)
		default:
			omitted++
		}
	}
	return list, omitted
}

// streamMetrics reports what this node's replicas know of the named streams.
func (s *server) streamMetrics() metrics.Collector {
	sizes := &diskReading[map[replication.StreamID]uint64]{read: s.namedSizes}
	return func(out metrics.Scrape) {
		list, omitted := s.named()
		out.Gauge("walle_stream_metrics_omitted", "Streams with the option metrics beyond this node's limit.", float64(omitted))
		bytes := sizes.get()
		ctx, cancel := context.WithTimeout(context.Background(), diskPatience)
		defer cancel()
		for _, d := range list {
			if size, ok := bytes[d.ID]; ok {
				out.Gauge("walle_stream_bytes", "Size of this node's replica on disk.", float64(size), "stream", d.Name)
			}
			s.collectStream(ctx, out, d)
		}
	}
}

func (s *server) namedSizes() map[replication.StreamID]uint64 {
	list, _ := s.named()
	sizes := make(map[replication.StreamID]uint64, len(list))
	for _, d := range list {
		if size, ok, _ := s.engine.DiskUsage(d.ID); ok { // an error leaves the series out
			sizes[d.ID] = size
		}
	}
	return sizes
}

func (s *server) collectStream(ctx context.Context, out metrics.Scrape, d catalog.Desc) {
	report, ok := s.engine.ReportsOf(ctx, d.ID, d.Config, []replication.NodeID{s.self.ID})[s.self.ID]
	if !ok {
		return
	}
	replica := report.Status
	out.Gauge("walle_stream_tail_entry_id", "Last entry that this node's replica knows to be committed.",
		float64(replica.Commit), "stream", d.Name)
	if d.Shared { // its claim belongs to a node, and lapses whenever it is idle
		return
	}
	out.Flag("walle_stream_has_writer", "1 while this node's replica follows a writer with a valid lease.",
		replica.Remaining > 0 && replica.Follows(), "stream", d.Name)
	if replica.Follows() {
		out.Gauge("walle_stream_term", "Term of the last writer that this node's replica has followed.",
			float64(replica.Last), "stream", d.Name)
	}
}
