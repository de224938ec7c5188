package retention

import (
	"context"
	"sort"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// firstArchivedWithin returns the first archived entry that a limit of bytes keeps; 0 if it keeps all. Objects count
// with their size in the store, and go as a whole, once the entries after them reach the limit.
func (t *Trimmer) firstArchivedWithin(ctx context.Context, d state.Desc, bytes int64) (replication.EntryID, error) {
	st, err := t.cfg.Archive.Stream(ctx, t.cfg.Catalog.Snapshot(), d)
	if err != nil {
		return 0, err
	}
	m, err := t.cfg.Archive.Manifest(ctx, st, archive.SpanOf(d.Extent()))
	if err != nil {
		return 0, err
	}
	known, _ := t.cfg.Engine.Known(d.ID)
	unarchived := engine.ReadRequest{Stream: d.ID, Config: d.Config, From: d.Extent().Last.ID + 1, To: known.Commit}
	needless := sort.Search(len(m), func(i int) bool {
		room := bytes - m[i+1:].Bytes()
		return room > 0 && !t.cfg.Engine.Tiers.Exceeds(ctx, unarchived, room)
	})
	if needless == 0 {
		return 0, nil
	}
	return m[needless-1].Last + 1, nil
}
