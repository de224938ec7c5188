package server

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/control/quota"
	"github.com/walle-log/walle/monitor/metrics"
)

// roleMetrics returns a collector with series for up to maxNamed roles. It includes the roles that own streams, or
// have had a session on this node.
func (s *server) roleMetrics() metrics.Collector {
	sizes := &diskReading[map[rights.OID]quota.Size]{read: func() map[rights.OID]quota.Size {
		return s.jobs.Quotas.StoredLately(context.Background(), s.catalog.Snapshot().Rights().Roles())
	}}
	return func(out metrics.Scrape) {
		snapshot, totals, stored := s.catalog.Snapshot(), s.sql.front.Cluster().Usage.Local.Totals(), sizes.get()
		named := 0
		for _, r := range snapshot.Rights().Roles() {
			used, active := totals[r.OID]
			if (!active && snapshot.Owned(r.OID) == 0) || named == maxNamed {
				continue
			}
			named++
			role := []string{"role", r.Name}
			out.Counter("walle_role_statements_total", "Statements of the role's sessions.", float64(used.Calls), role...)
			out.Counter("walle_role_statement_seconds_total", "Time that the role's statements have run.", used.Time.Seconds(), role...)
			out.Counter("walle_role_appended_bytes_total", "Bytes of data that the role has appended.", float64(used.AppendedBytes), role...)
			out.Counter("walle_role_read_bytes_total", "Bytes of data that the role has read.", float64(used.ReadBytes), role...)
			out.Counter("walle_role_index_seconds_total", "Time that the role's indexes have taken to build.", used.IndexTime.Seconds(), role...)
			if bytes, known := stored[r.OID]; known {
				out.Gauge("walle_role_stored_bytes", "Size of one replica of each of the role's streams.", float64(bytes.Stored), role...)
				out.Gauge("walle_role_index_bytes", "Size of one copy of each of the role's indexes.", float64(bytes.Indexes), role...)
			}
			if limit := r.MaxStoredBytes(); limit != rights.NoLimit {
				out.Gauge("walle_role_max_stored_bytes", "The role's quota of stored bytes.", float64(limit), role...)
			}
		}
	}
}
