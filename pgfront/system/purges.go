package system

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var purgesDesc = relation.SystemDesc("purges", firstOID+95,
	text("node"), column("purged_up_to", datum.TimestamptzOID), bigint("interval_ms"), column("late", datum.BoolOID),
	text("step"), bigint("bytes_left"), text("held_by"), text("next_step"))

// listPurges lists the purges. The steps and holds of a purge name streams, so only monitoring roles see them.
func (w *schema) listPurges(ctx context.Context) (rows [][]query.Value, err error) {
	watcher, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	snapshot, err := w.session.ConfirmedCatalog(ctx)
	if err != nil {
		return nil, err
	}
	now := w.cluster.Engine.TimeOfDay(time.Now())
	for _, n := range w.cluster.Purger.Survey(ctx, snapshot) {
		upTo := datum.Micros(datum.NegInfinity) // a null would not do, because min() ignores nulls
		if !n.UpTo.IsZero() {
			upTo = datum.Time(n.UpTo)
		}
		if !watcher.Has(rights.PgReadAllStats) {
			n.Status = purge.Status{}
		}
		rows = append(rows, []query.Value{
			datum.String(n.Node.Name), upTo, limit(snapshot.PurgeInterval().Milliseconds()), datum.Bool(n.IsLate(now)),
			textOrNull(n.Step), limit(int64(n.BytesLeft)), textOrNull(purge.Reasons(n.Holds)), textOrNull(purge.NextSteps(n.Holds)),
		})
	}
	return rows, nil
}
