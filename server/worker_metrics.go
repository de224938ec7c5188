package server

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/monitor/metrics"
)

// backlog is what the metrics say of a consumer with workers.
type backlog struct {
	state.Backlog
	labels []string
	age    time.Duration // of the Oldest entry; negative if it cannot be read
}

// readBacklogs reads the backlogs of the named consumers that have workers. It leaves out those that fail.
func (s *server) readBacklogs() (backlogs []backlog) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // for streams without a replica here
	defer cancel()
	list, _ := s.named()
	for _, d := range list {
		if !d.HasWorkers() {
			continue
		}
		consumers := s.sql.front.Cluster().Consumers()
		known, ok := consumers.KnownBacklog(context.Background(), d.Desc)
		if !ok {
			continue
		}
		b := backlog{Backlog: known, labels: []string{"consumer", d.Name, "stream", d.stream}}
		stream, _ := s.catalog.Snapshot().StreamByID(d.Consumer.Stream)
		if since, err := consumers.WaitingSince(ctx, stream, known); err != nil {
			b.age = -1
		} else if !since.IsZero() {
			b.age = max(0, s.engine.TimeOfDay(time.Now()).Sub(since))
		}
		backlogs = append(backlogs, b)
	}
	return backlogs
}

func (b backlog) collect(out metrics.Scrape) {
	out.Gauge("walle_consumer_in_flight_entries", "Entries that workers have received, and not yet acknowledged.",
		float64(b.InFlight), b.labels...)
	out.Gauge("walle_consumer_parked_entries", "Entries that have failed in all their attempts.", float64(b.Parked), b.labels...)
	if b.age >= 0 {
		out.Gauge("walle_consumer_oldest_waiting_seconds", "Age of the oldest unfinished entry that no parked one holds up.",
			b.age.Seconds(), b.labels...)
	}
}
