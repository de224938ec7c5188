package system

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var metricsDesc = relation.SystemDesc("metrics", firstOID+21,
	text("node"), column("sampled_at", datum.TimestamptzOID), double("seconds"),
	bigint("appends"), bigint("failed_appends"), bigint("appended_entries"), bigint("appended_bytes"),
	bigint("read_bytes"), bigint("errors"),
	double("append_p50_ms"), double("append_p99_ms"), double("fsync_p50_ms"), double("fsync_p99_ms"),
	bigint("sessions"), bigint("writers"), bigint("followers"), bigint("disk_bytes"), bigint("disk_free_bytes"),
	bigint("rejected_appends"))

// listMetrics lists the metric samples, but only for members of pg_read_all_stats. Like listHealth, it needs no
// majority.
func (w *schema) listMetrics(ctx context.Context) (rows [][]query.Value, err error) {
	actor, err := w.session.Actor()
	if err != nil || !actor.Has(rights.PgReadAllStats) {
		return nil, err
	}
	snapshot := w.cluster.Catalog.Snapshot()
	dropped := func(n state.Node) bool { return snapshot.StateOf(n.ID) == state.NodeDropped }
	for _, n := range w.cluster.History.Of(ctx, slices.DeleteFunc(snapshot.Nodes(), dropped)) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if n.Err != nil {
			w.session.WarnSilent(n.Node, "its samples are not listed")
		}
		for _, s := range n.Samples {
			rejected := datum.Null
			if s.Rejected != nil {
				rejected = number(*s.Rejected)
			}
			rows = append(rows, []query.Value{
				datum.String(n.Node), datum.Time(s.At), datum.Float(s.Length.Round(time.Millisecond).Seconds()),
				number(s.Appends), number(s.Failed), number(s.Entries), number(s.Bytes), number(s.Read), number(s.Errors),
				latency(s.Append.P50), latency(s.Append.P99), latency(s.Sync.P50), latency(s.Sync.P99),
				number(s.Sessions), number(s.Writers), number(s.Tails), number(s.DiskBytes), number(s.FreeBytes),
				rejected,
			})
		}
	}
	return rows, nil
}

func double(name string) relation.Column { return column(name, datum.Float8OID) }

// latency converts a duration to milliseconds. It returns null if nothing was measured.
func latency(d time.Duration) query.Value {
	if d == 0 {
		return datum.Null
	}
	return datum.Float(float64(d.Microseconds()) / 1000)
}
