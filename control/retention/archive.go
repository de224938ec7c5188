package retention

import (
	"context"
	"sort"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// firstWithin returns the first entry that is kept under the given limit of d. It returns 0 if that limit keeps all
// entries.
//
// As long as a stream uses the archive, a size limit counts only the size of the archived objects. An entry can take
// many times as much space on a disk. If the two measures were mixed, a few new entries could make the limit delete
// much of the archived history. Entries that wait for their upload do not count yet. Once archiving is stopped, new
// entries count with the size that their objects would have.
func (t *Trimmer) firstWithin(ctx context.Context, d state.Desc, limit state.Retention, how precision) (replication.EntryID, error) {
	switch {
	case limit.Bytes > 0 && !d.Extent().Empty():
		return t.firstArchivedWithin(ctx, d, limit.Bytes)
	case limit.Bytes > 0 && d.Archives():
		return 0, nil
	}
	return t.cfg.Engine.Limits.FirstRetained(ctx, engine.RetainRequest{
		Stream: d.ID, Config: d.Config, Age: limit.Age, Bytes: limit.Bytes, Exact: how == exactly,
	})
}

// firstArchivedWithin returns the first archived entry that a size limit keeps, or 0 if it keeps all. Objects count
// with their size in the store. An object is trimmed as a whole, once the entries after it reach the limit.
func (t *Trimmer) firstArchivedWithin(ctx context.Context, d state.Desc, bytes int64) (replication.EntryID, error) {
	st, err := t.cfg.Archive.Stream(ctx, t.cfg.Catalog.Snapshot(), d)
	if err != nil {
		return 0, err
	}
	m, err := t.cfg.Archive.Outline(ctx, st)
	if err != nil {
		return 0, err
	}
	if !d.Archives() {
		unarchived, err := t.scale.weigh(ctx, d, bytes-m.Bytes(), bytes)
		if err != nil {
			return 0, err
		}
		bytes -= unarchived
		if bytes <= 0 { // this includes any lost entries after the last object
			return d.Extent().Last.ID + 1, nil
		}
	}
	needless := countBeyond(m, bytes)
	if needless < len(m) && m[needless].IsPage() { // the limit falls among the objects of this page
		if m, err = t.cfg.Archive.Manifest(ctx, st, m[needless].Span()); err != nil {
			return 0, err
		}
		needless = countBeyond(m, bytes)
	}
	if needless == 0 {
		return 0, nil
	}
	return m[needless-1].Last + 1, nil
}

// countBeyond counts the leading objects and pages of m that can be removed while the rest still takes at least bytes.
func countBeyond(m object.Manifest, bytes int64) int {
	return sort.Search(len(m), func(i int) bool { return m[i+1:].Bytes() < bytes })
}
