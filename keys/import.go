package keys

import (
	"maps"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Import indexes a stream that is being restored into the archive. The stream's entries never reach a replica, so
// without an Import, the builder would have to download them all before the first append. The other members copy the
// result. One goroutine uses an Import.
//
// An Import needs no Close, because the catalog shows whether the restore has succeeded. After a failure, the rest of
// the index is built from the archive.
type Import []*importedKey

type importedKey struct {
	stream   *stream
	evaluate Evaluator
	open     *segment.Draft
}

// Import starts to index the keys of a stream that is being restored. The stream's entries follow the position base.
func (x *Index) Import(id replication.StreamID, schema *state.Schema, base replication.Position) (all Import) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, d := range defineKeys(state.Desc{Schema: schema}) {
		s := &stream{index: x, id: id, fingerprint: d.Fingerprint, column: d.column, definition: &d}
		x.imports[id] = append(x.imports[id], s)
		k := &importedKey{stream: s, evaluate: d.NewEvaluator(x.closing)}
		k.begin(base)
		all = append(all, k)
	}
	return all
}

// Add adds the next entry.
func (all Import) Add(e *replication.Entry) {
	for _, k := range all {
		var v segment.Value
		k.evaluate(e, &v)
		k.open.Add(e.Position(), &v)
		if k.open.Len() >= visitBatches*k.stream.index.cfg.Batch {
			k.flush()
		}
	}
}

// SkipLost skips the next entries, up to end, which are abandoned.
func (all Import) SkipLost(end replication.Position) {
	for _, k := range all {
		k.flush()
		if k.stream.failure.Load() == nil {
			k.stream.note(k.stream.writeBlind(k.open.First(), end))
		}
		k.begin(end)
	}
}

// Flush writes the segments for the entries that have been added so far. Call it before the restore gives the stream
// its name, and never afterwards.
func (all Import) Flush() {
	for _, k := range all {
		k.flush()
	}
}

func (k *importedKey) flush() {
	if k.open.Len() > 0 && k.stream.failure.Load() == nil {
		k.stream.note(k.stream.write(k.stream.index.closing, k.open, 0))
	}
	k.begin(k.open.Last)
}

func (k *importedKey) begin(after replication.Position) {
	s := k.stream
	k.open = segment.NewDraft(segment.Segment{Stream: s.id, Index: s.fingerprint, Column: s.column, After: after}, 0)
}

// snapshotAfterImports returns a snapshot of the catalog. If the snapshot shows that a restore has ended, the indexes
// of its import pass to the builder. builder.keep then continues them, or removes their files if the restore was
// abandoned.
func (x *Index) snapshotAfterImports() *state.Snapshot {
	x.mu.Lock()
	defer x.mu.Unlock()
	snapshot := x.catalog.Snapshot() // taken under the mutex, so that it includes the restore of each import
	maps.DeleteFunc(x.imports, func(id replication.StreamID, list []*stream) bool {
		if _, named := snapshot.StreamByID(id); !named && snapshot.Has(id) {
			return false
		}
		x.keys.streams[id] = list
		x.keys.wakeLocked(id)
		return true
	})
	return snapshot
}
