package server

import (
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/monitor/metrics"
)

func (s *server) startPurger() {
	s.purger = purge.Start(purge.Config{
		Self: s.self.ID, Catalog: s.catalog, Engine: s.engine, Store: s.store, Keys: s.keys, Peers: s.net, Alive: s.reaches,
		Dispatch: &dispatch.Service{Catalog: s.catalog, Engine: s.engine, Sequencer: s.sequencer}, Random: rand.Uint64, Logger: s.log,
	})
	s.purger.Register(&s.calls)
}

// collectPurges reports the purges of all nodes, because a node that is down cannot report that its own purge is late.
func (s *server) collectPurges(out metrics.Scrape) {
	now := s.engine.TimeOfDay(time.Now())
	var earliest time.Time
	late := 0
	for i, p := range s.catalog.Snapshot().Purges() {
		if i == 0 || p.UpTo.Before(earliest) {
			earliest = p.UpTo
		}
		if p.IsLate(now) {
			late++
		}
	}
	out.Gauge("walle_purged_timestamp_seconds", "No node's files have data that was deleted before this Unix time; 0 if a node was never purged.",
		float64(max(0, earliest.Unix())))
	out.Gauge("walle_purge_late_nodes", "Nodes that have not completed a purge for twice purge_interval.", float64(late))
}
