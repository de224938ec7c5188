package supervisor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/walle-log/walle/failover/roster"
)

// metrics returns the present values.
func (s *status) metrics() prometheus.Gatherer {
	registry := prometheus.NewRegistry()
	named := prometheus.WrapRegistererWith(prometheus.Labels{"stream": s.cfg.Stream}, registry)
	gauge := func(name, help string, value float64, labels prometheus.Labels) {
		opts := prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}
		named.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return value }))
	}
	number := map[bool]float64{true: 1}
	self := s.report()
	_, state := s.standing()
	primary, _ := roster.PrimaryOf(s.servers())

	for _, role := range roster.Roles() {
		gauge("walle_postgres_role", "1 for the server's role.", number[role == self.Role], prometheus.Labels{"role": string(role)})
	}
	gauge("walle_postgres_lag_bytes", "WAL in the stream that the server has not replayed.", float64(self.Lag), nil)
	gauge("walle_postgres_ready", "1 on a standby that could take over.", number[self.Ready], nil)
	gauge("walle_postgres_priority", "The value of --priority.", float64(self.Priority), nil)
	gauge("walle_postgres_paused", "1 while failovers are paused.", number[state.Pinned != ""], nil)
	gauge("walle_postgres_warnings", "The server's warnings, and the settings in which it differs from the primary.",
		float64(len(self.Warnings)+len(roster.Differences(self, primary))), nil)
	gauge("walle_postgres_backup_interval_seconds", "The value of --backup-every.", s.cfg.BackupEvery.Seconds(), nil)
	if n := len(state.Backups); n > 0 {
		gauge("walle_postgres_backup_age_seconds", "The age of the last base backup.", time.Since(state.Backups[n-1].Time).Seconds(), nil)
	}
	return registry
}
