package session

import (
	"context"
	"encoding/json"
	"math"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// backupCountersDesc is walle.backup_counters, which, like walle.backup_catalog, exists for the command walle backup.
// It has a row for each counter, with its state.Counted.Interrupted, and its state.SavedCounter as JSON. The saved
// counter covers only the entries that the backup has read before it reads this view.
var backupCountersDesc = &relation.Desc{
	Schema: SchemaWalle, Name: "backup_counters", Kind: relation.KindView,
	Columns: []relation.Column{{Name: "stream_id", Type: datum.Int8OID}, {Name: "interrupted", Type: datum.Int8OID}, {Name: "counter", Type: datum.TextOID}},
	EntryID: -1, AppendedAt: -1,
}

// dump lists walle.backup_counters.
func (c *Counters) dump(ctx context.Context) (rows [][]query.Value, err error) {
	snapshot, err := c.session.node.freshCatalog(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.session.mustReadAll(snapshot, backupCountersDesc); err != nil {
		return nil, err
	}
	for d := range snapshot.Logs() {
		saved := snapshot.SaveCounter(&d, math.MaxInt64)
		if saved == (state.SavedCounter{}) || d.IsNameless() || d.IsRecovering() { // a recovery marks the counter only when it ends
			continue
		}
		counter, err := json.Marshal(saved)
		if err != nil {
			return nil, err
		}
		rows = append(rows, []query.Value{Number(d.ID), Number(d.Counted.Interrupted), datum.String(string(counter))})
	}
	return rows, nil
}
