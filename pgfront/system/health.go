package system

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var healthDesc = relation.SystemDesc("health", firstOID+20,
	text("status"), text("problem"), text("node"), bigint("streams"), text("reason"), text("next_step"))

// listHealth lists walle.health. It uses this node's copy of the catalog, because the list is needed most when there is no
// majority to ask for a fresh catalog.
func (w *schema) listHealth(ctx context.Context) ([][]query.Value, error) {
	actor, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	viewer := health.Viewer{Sees: w.session.Sees, Monitors: actor.Has(rights.PgReadAllStats)}
	findings := w.cluster.Health.Check(ctx, viewer)
	rows := make([][]query.Value, len(findings))
	for i, f := range findings {
		streams := datum.Null
		if f.Copies {
			streams = number(f.Streams)
		}
		rows[i] = []query.Value{
			datum.String(f.Status.String()), textOrNull(string(f.Problem)), textOrNull(f.Node), streams,
			datum.String(f.Reason), textOrNull(f.NextStep),
		}
	}
	return rows, ctx.Err()
}
