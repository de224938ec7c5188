package system

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var lastBackupDesc = relation.SystemDesc("last_backup", firstOID+85,
	column("as_of", datum.TimestamptzOID), bigint("max_age_ms"), column("overdue", datum.BoolOID),
	column("directories", datum.TextArrayOID))

// listLastBackup shows the last backup as far as this node knows, without asking other nodes. The row matters most
// when the majority is lost.
func (w *schema) listLastBackup(context.Context) ([][]query.Value, error) {
	actor, err := w.session.Actor()
	if err != nil {
		return nil, err
	}
	snapshot := w.cluster.Catalog.Snapshot()
	b := snapshot.LastBackup()
	asOf, maxAge, directories := datum.Null, datum.Null, datum.Null
	if snapshot.ClusterVersion() >= state.Version14 && actor.Has(rights.PgReadAllData) {
		directories = datum.TextArray(b.Directories)
	}
	if b.AsOf != 0 {
		asOf = datum.Time(time.UnixMicro(b.AsOf))
	}
	if b.Limit() != state.NoLimit {
		maxAge = number(b.Limit().Milliseconds())
	}
	return [][]query.Value{{asOf, maxAge, datum.Bool(b.IsOverdue(w.cluster.Engine.TimeOfDay(time.Now()))), directories}}, nil
}
