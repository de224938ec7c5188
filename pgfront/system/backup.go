package system

import (
	"context"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

var lastBackupDesc = relation.SystemDesc("last_backup", firstOID+85,
	column("as_of", datum.TimestamptzOID), bigint("max_age_ms"), column("overdue", datum.BoolOID))

// listLastBackup shows what this node knows, and asks no other. The row matters most when the majority is lost.
func (w *schema) listLastBackup(context.Context) ([][]query.Value, error) {
	b := w.cluster.Catalog.Snapshot().LastBackup()
	asOf, maxAge := datum.Null, datum.Null
	if b.AsOf != 0 {
		asOf = datum.Time(time.UnixMicro(b.AsOf))
	}
	if b.Limit() != state.NoLimit {
		maxAge = number(b.Limit().Milliseconds())
	}
	return [][]query.Value{{asOf, maxAge, datum.Bool(b.IsOverdue(w.cluster.Engine.TimeOfDay(time.Now())))}}, nil
}
