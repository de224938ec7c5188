package system

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/monitor/survival"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var survivalDesc = relation.SystemDesc("survival", firstOID+50,
	text("kind"), text("name"), column("nodes", datum.TextArrayOID), bigint("stopped_streams"),
	column("examples", datum.TextArrayOID), column("stops_catalog", datum.BoolOID), text("repair"), bigint("missing_bytes"))

// survivalSizesAge is how old the sizes of disks and streams may be in walle.survival.
const survivalSizesAge = 5 * time.Second

// listSurvival lists walle.survival, but only for members of pg_read_all_stats. Like walle.health, it needs no
// majority.
func (w *schema) listSurvival(ctx context.Context) ([][]query.Value, error) {
	actor, err := w.session.Actor()
	if err != nil || !actor.Has(rights.PgReadAllStats) {
		return nil, err
	}
	members := make(chan health.Members, 1) // ask in parallel, because a silent node delays both requests
	go func() { members <- w.cluster.Health.Members(ctx) }()
	view := w.cluster.Catalog.Survey.View(ctx, w.cluster.Catalog.Snapshot(), survivalSizesAge)
	losses, err := survival.Assess(ctx, <-members, view)
	rows := make([][]query.Value, len(losses))
	for i, l := range losses {
		rows[i] = []query.Value{
			datum.String(string(l.Kind)), textOrNull(l.Name), datum.TextArray(l.Nodes), number(l.Stopped),
			datum.TextArray(l.Examples), datum.Bool(l.StopsCatalog), datum.String(string(l.Repair)), number(l.MissingBytes),
		}
	}
	return rows, err
}
