package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sort"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// reader reads one stream through the cache, for one call of the engine.
type reader struct {
	*Service
	stream *Stream
}

// Read implements engine.Archive.
func (s *Service) Read(ctx context.Context, run node.ScanRequest, pages int) ([]replication.Entry, error) {
	id := run.From
	if run.Descending {
		id = run.To
	}
	return reading(ctx, s, run.Stream, id, func(r reader) ([]replication.Entry, error) {
		run.From = max(run.From, r.stream.Extent().First)
		m, n, x, err := r.find(ctx, id)
		if err != nil {
			return nil, err
		}
		frame := r.startFrame(ctx, n, x, x.Find(id))
		r.readAhead(ctx, m, run, pages)
		entries, err := await[[]replication.Entry](ctx, frame)
		if err != nil {
			return nil, err
		}
		has := x.Span(x.Find(id))
		entries = entries[max(run.From, has.First)-has.First : min(run.To, has.Last)+1-has.First]
		s.Traffic.count(ctx, nil, func(t *Traffic) { t.Entries.Add(int64(len(entries))) })
		return entries, nil
	})
}

// Before implements engine.Archive.
func (s *Service) Before(ctx context.Context, stream replication.StreamID, id replication.EntryID) (replication.Entry, error) {
	return reading(ctx, s, stream, id, func(r reader) (e replication.Entry, err error) {
		_, n, x, err := r.find(ctx, id)
		if err != nil {
			return e, err
		}
		if id == n.First {
			return replication.Entry{ID: x.Before.ID, Chain: x.Before.Chain, AppendedAt: x.Before.AppendedAt}, nil
		}
		entries, err := await[[]replication.Entry](ctx, r.startFrame(ctx, n, x, x.Find(id-1)))
		if err != nil {
			return e, err
		}
		e = entries[id-1-entries[0].ID]
		return replication.Entry{ID: e.ID, Chain: e.Chain, AppendedAt: e.AppendedAt}, nil
	})
}

// FirstSince implements engine.Archive. Missing objects are an error only if the result depends on them.
func (s *Service) FirstSince(ctx context.Context, stream replication.StreamID, from replication.EntryID, wall int64) (replication.EntryID, error) {
	return reading(ctx, s, stream, from, func(r reader) (replication.EntryID, error) {
		all := object.Span{First: from, Last: r.stream.Extent().Last.ID}
		m, err := s.Manifest(ctx, r.stream, all)
		if err != nil {
			return 0, err
		}
		m = m.Within(all)
		i := sort.Search(len(m), func(i int) bool { return m[i].Until >= wall })
		if i < len(m) && m[i].From < wall {
			first, err := r.firstSinceIn(ctx, m[i], wall)
			return max(first, from), err
		}
		if i > 0 {
			all.First = m[i-1].Last + 1
		}
		if _, ok := m.Find(all.First); !ok && all.First <= all.Last {
			return 0, r.stream.Folder.Missing(m.Holes(all)[0])
		}
		return all.First, nil
	})
}

func (r reader) firstSinceIn(ctx context.Context, n object.Name, wall int64) (replication.EntryID, error) {
	x, err := await[*object.Index](ctx, r.startIndex(ctx, n))
	if err != nil {
		return 0, err
	}
	frame := sort.Search(len(x.Frames), func(i int) bool { return x.Frames[i].Last.AppendedAt >= wall })
	entries, err := await[[]replication.Entry](ctx, r.startFrame(ctx, n, x, frame))
	if err != nil {
		return 0, err
	}
	return entries[sort.Search(len(entries), func(i int) bool { return entries[i].AppendedAt >= wall })].ID, nil
}

// find returns the stream's objects, and the one with an entry.
func (r reader) find(ctx context.Context, id replication.EntryID) (m object.Manifest, n object.Name, x *object.Index, err error) {
	if m, err = r.Manifest(ctx, r.stream, object.Span{First: id, Last: id}); err != nil {
		return nil, n, nil, err
	}
	i, ok := m.Find(id)
	if !ok {
		holes := m.Holes(SpanOf(r.stream.Extent()))
		return nil, n, nil, r.stream.Folder.Missing(holes[sort.Search(len(holes), func(i int) bool { return holes[i].Last >= id })])
	}
	x, err = await[*object.Index](ctx, r.startIndex(ctx, m[i]))
	return m, m[i], x, err
}

// partKey identifies a frame of an object, or its index.
type partKey struct {
	stream replication.StreamID
	first  replication.EntryID
	sum    uint64
	frame  int
}

const (
	theIndex = -1
	// entryBytes and frameBytes are the sizes of a replication.Entry and an object.Frame in memory.
	entryBytes, frameBytes = 72, 56
)

func (r reader) key(n object.Name, frame int) partKey {
	return partKey{r.stream.ID, n.First, n.Sum, frame}
}

func (r reader) startIndex(ctx context.Context, n object.Name) *item {
	return r.cache.start(ctx, r.key(n, theIndex), func(ctx context.Context) (any, int64, error) {
		x, err := r.stream.Folder.Index(ctx, n)
		return x, n.Frames * frameBytes, err
	})
}

func (r reader) startFrame(ctx context.Context, n object.Name, x *object.Index, frame int) *item {
	return r.cache.start(ctx, r.key(n, frame), func(ctx context.Context) (any, int64, error) {
		entries, err := r.stream.Folder.frame(ctx, n, x, frame)
		return entries, x.Frames[frame].Raw + int64(len(entries))*entryBytes, err
	})
}

// reading calls read for a stream that has an archived entry, and turns its errors into those of the engine. An object
// may seem to be missing because this node's catalog is old, so read gets a second try with a fresh one.
func reading[T any](ctx context.Context, s *Service, stream replication.StreamID, id replication.EntryID, read func(reader) (T, error)) (T, error) {
	result, err := readingIn(ctx, s, s.cfg.Catalog.Snapshot(), stream, id, read)
	if errors.As(err, new(*DamageError)) {
		var fresh *state.Snapshot
		if fresh, err = s.cfg.Catalog.Refresh(ctx); err == nil {
			result, err = readingIn(ctx, s, fresh, stream, id, read)
		}
	}
	if err == nil || errors.As(err, new(*engine.Error)) {
		return result, err
	}
	failed := &engine.Error{Op: "read", Stream: stream, Entry: id, Err: storeError{err}, Kind: engine.KindIO,
		Detail: fmt.Sprintf("The entry is in the archive, which cannot be read: %v.", err),
		Hint:   "Try again, or on another node. walle.health shows the state of the archive."}
	if damage, ok := errors.AsType[*DamageError](err); ok {
		s.Findings.Set(stream, Damaged, damage)
		failed.Kind, failed.Detail = engine.KindCorrupt, fmt.Sprintf("The entry is in the archive, and %v.", err)
		failed.Hint = fmt.Sprintf("Put the object back, or read from entry_id %d on.", damage.Last+1)
	} else if ctx.Err() != nil {
		failed = &engine.Error{Op: "read", Stream: stream, Kind: engine.KindCancelled, Err: ctx.Err()}
	} else if failsFast(ctx) {
		s.Findings.Set(0, Unreachable, err)
	}
	return result, failed
}

func readingIn[T any](
	ctx context.Context, s *Service, snapshot *state.Snapshot, stream replication.StreamID, id replication.EntryID, read func(reader) (T, error),
) (result T, err error) {
	d, ok := snapshot.StreamByID(stream)
	x := d.Extent()
	switch {
	case !ok:
		return result, &engine.Error{Op: "read", Stream: stream, Kind: engine.KindNoStream}
	case id < x.First:
		return result, &engine.Error{Op: "read", Stream: stream, Kind: engine.KindTrimmed, First: x.First}
	case d.Recovering.Stale():
		return result, &engine.Error{Op: "read", Stream: stream, Kind: engine.KindNoQuorum, Detail: "The stream is being recovered."}
	}
	if err := s.knownOutage(ctx); err != nil {
		return result, err
	}
	st, err := s.Stream(ctx, snapshot, d)
	if err != nil {
		return result, err
	}
	if id > x.Last.ID {
		local, _ := s.cfg.Engine.Tiers.Local(stream)
		return result, st.Folder.Missing(object.Span{First: x.Last.ID + 1, Last: max(id+1, local.First) - 1})
	}
	result, err = read(reader{s, st})
	if errors.As(err, new(*DamageError)) {
		s.forget(st)
		err = cmp.Or(st.Folder.Check(ctx), err) // a directory that is not mounted lacks all objects
	}
	return result, err
}
