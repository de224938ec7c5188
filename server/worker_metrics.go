package server

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/monitor/metrics"
)

// backlog holds the values for the metrics of one consumer with workers.
type backlog struct {
	dispatch.Census
	paused  float64
	workers int // negative if the dispatcher does not answer
	labels  []string
	age     time.Duration // the age of the oldest waiting entry; negative if it cannot be read
}

// readBacklogs reads the backlogs of the named consumers that have workers. It leaves out those that fail.
func (s *server) readBacklogs() (backlogs []backlog) {
	// The timeout limits the calls for streams that have no replica here.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	service := s.sql.front.Cluster().Dispatch
	var logs []state.Desc
	list, _ := s.named()
	for _, d := range list {
		if !d.HasWorkers() {
			continue
		}
		p, ok := s.catalog.KnownProgress(context.Background(), d.Desc)
		if !ok {
			continue
		}
		census, err := service.Count(ctx, p)
		b := backlog{Census: census, labels: []string{"consumer", d.Name, "stream", d.stream}}
		if err != nil {
			b.age = -1
		} else if census.Since != 0 {
			b.age = max(0, s.engine.TimeOfDay(time.Now()).Sub(time.UnixMicro(census.Since)))
		}
		if d.Consumer.Workers.Paused == state.On {
			b.paused = 1
		}
		logs = append(logs, d.Desc)
		backlogs = append(backlogs, b)
	}
	var asking sync.WaitGroup
	for i, log := range logs {
		asking.Go(func() {
			var ok bool
			if backlogs[i].workers, ok = service.CountWorkers(ctx, log); !ok {
				backlogs[i].workers = -1
			}
		})
	}
	asking.Wait()
	return backlogs
}

func (b backlog) collect(out metrics.Scrape) {
	out.Gauge("walle_consumer_in_flight_entries", "Entries that workers have received, and not yet acknowledged.",
		float64(b.InFlight), b.labels...)
	out.Gauge("walle_consumer_parked_entries", "Entries that have failed in all their attempts.", float64(b.Parked), b.labels...)
	out.Gauge("walle_consumer_delayed_entries", "Entries that wait for their next attempt.", float64(b.Delayed), b.labels...)
	out.Gauge("walle_consumer_scheduled_entries", "Entries that are not due yet.", float64(b.Scheduled), b.labels...)
	out.Gauge("walle_consumer_waiting_entries", "Entries that wait only for workers.", float64(b.Waiting), b.labels...)
	out.Gauge("walle_consumer_unfinished_entries", "Entries that are not done.", float64(b.Unfinished), b.labels...)
	out.Gauge("walle_consumer_paused", "1 if the consumer is paused.", b.paused, b.labels...)
	if b.workers >= 0 {
		out.Gauge("walle_consumer_workers", "Sessions that ask for entries, or have some.", float64(b.workers), b.labels...)
	}
	if b.age >= 0 {
		out.Gauge("walle_consumer_oldest_waiting_seconds", "Age of the oldest unfinished entry that no parked one holds up.",
			b.age.Seconds(), b.labels...)
	}
}
