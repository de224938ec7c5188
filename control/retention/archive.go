package retention

import (
	"context"
	"sort"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// firstWithin returns the first entry that one of the limits of d keeps; 0 if it keeps all.
//
// An entry counts with the size that it has where it stays. One that waits for its upload does not count yet: it takes
// many times as much on a disk as in an object, so an outage of the store would push intact history over the limit.
func (t *Trimmer) firstWithin(ctx context.Context, d state.Desc, limit state.Retention) (first replication.EntryID, err error) {
	if limit.Bytes == 0 || !d.Archives() {
		first, err = t.cfg.Engine.Limits.FirstRetained(ctx, engine.RetainRequest{Stream: d.ID, Config: d.Config, Age: limit.Age, Bytes: limit.Bytes})
	}
	// Once archiving is stopped, the members keep their copies of archived entries. Those still count as objects.
	if err != nil || first > d.Extent().Last.ID+1 || limit.Bytes == 0 || d.Extent().Empty() {
		return first, err
	}
	return t.firstArchivedWithin(ctx, d, limit.Bytes)
}

// firstArchivedWithin returns the first archived entry that a limit of bytes keeps; 0 if it keeps all. Objects count
// with their size in the store, and go as a whole, once the entries after them reach the limit.
func (t *Trimmer) firstArchivedWithin(ctx context.Context, d state.Desc, bytes int64) (replication.EntryID, error) {
	st, err := t.cfg.Archive.Stream(ctx, t.cfg.Catalog.Snapshot(), d)
	if err != nil {
		return 0, err
	}
	m, err := t.cfg.Archive.Outline(ctx, st)
	if err != nil {
		return 0, err
	}
	needless := t.countBeyond(ctx, d, m, bytes)
	if needless < len(m) && m[needless].IsPage() { // the limit falls among its objects
		if m, err = t.cfg.Archive.Manifest(ctx, st, m[needless].Span()); err != nil {
			return 0, err
		}
		needless = t.countBeyond(ctx, d, m, bytes)
	}
	if needless == 0 {
		return 0, nil
	}
	return m[needless-1].Last + 1, nil
}

// countBeyond counts the objects and pages at the beginning of m after which the stream still reaches a limit.
func (t *Trimmer) countBeyond(ctx context.Context, d state.Desc, m object.Manifest, bytes int64) int {
	known, _ := t.cfg.Engine.Known(d.ID)
	unarchived := engine.ReadRequest{Stream: d.ID, Config: d.Config, From: d.Extent().Last.ID + 1, To: known.Commit}
	return sort.Search(len(m), func(i int) bool {
		room := bytes - m[i+1:].Bytes()
		return room > 0 && (d.Archives() || !t.cfg.Engine.Tiers.Exceeds(ctx, unarchived, room))
	})
}
