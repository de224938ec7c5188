package keys

import (
	"maps"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Import indexes a stream that is being restored into the archive. Its entries never reach a replica, so the index would
// have to download them all before the first append. The other members copy the result. One goroutine uses an Import.
//
// It needs no Close: the catalog shows whether the restore has succeeded. After a failure, the rest of the index is
// built from the archive.
type Import struct {
	stream *stream
	open   *segment.Draft
}

// Import begins the index of an unfinished restore whose entries follow base.
func (x *Index) Import(id replication.StreamID, column int, base replication.Position) *Import {
	s := &stream{index: x, id: id, column: column, definition: new(keyDefinition(column))}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.imports[id] = s
	return &Import{stream: s, open: segment.NewDraft(segment.Segment{Stream: id, Column: column, After: base}, 0)}
}

// Add adds the next entry.
func (i *Import) Add(e *replication.Entry) {
	i.open.Add(e.Position(), &segment.Value{Hash: segment.HashOf(keyOf(e, i.open.Column)), HasHash: true})
	if i.open.Len() >= visitBatches*i.stream.index.cfg.Batch {
		i.Flush()
	}
}

// SkipLost passes the next entries, up to end, which are abandoned.
func (i *Import) SkipLost(end replication.Position) {
	i.Flush()
	if i.stream.failure.Load() == nil {
		i.stream.note(i.stream.writeBlind(i.open.First(), end))
	}
	i.open.After, i.open.Last = end, end
}

// Flush writes the entries so far. Call it before the stream gets its name, and not afterwards.
func (i *Import) Flush() {
	if i.open.Len() > 0 && i.stream.failure.Load() == nil {
		i.stream.note(i.stream.write(i.stream.index.closing, i.open, 0))
	}
	i.open.After = i.open.Last
	i.open = segment.NewDraft(i.open.Segment, 0)
}

// snapshotAfterImports returns the catalog, and makes the imports that it shows to be over ordinary streams. So keep
// removes the files of those that were abandoned.
func (x *Index) snapshotAfterImports() *state.Snapshot {
	x.mu.Lock()
	defer x.mu.Unlock()
	snapshot := x.catalog.Snapshot() // under the mutex, so that it knows the restore of each import
	maps.DeleteFunc(x.imports, func(id replication.StreamID, s *stream) bool {
		if _, named := snapshot.StreamByID(id); !named && snapshot.Has(id) {
			return false
		}
		x.keys.streams[id] = []*stream{s}
		x.keys.wakeLocked(id)
		return true
	})
	return snapshot
}
