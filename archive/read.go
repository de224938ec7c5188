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
)

// reader reads one stream through the cache, for one call of the engine.
type reader struct {
	*Service
	stream *Stream
	ahead  *lookahead // nil unless it reads ahead
	relist bool       // list the objects instead of trusting pages, because an object was not where its page said
}

type withoutStoreKey struct{}

// WithoutStore returns a context for a goroutine that must not wait for the store. A scan with this context fails
// at its first archived entry. The error has ErrNeedsStore as its cause, and names the entry in its Entry field.
func WithoutStore(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutStoreKey{}, true)
}

// ErrNeedsStore is explained at WithoutStore.
var ErrNeedsStore = errors.New("the entry is in the archive")

// scan implements engine.ArchiveScan.
type scan struct {
	service *Service
	stream  replication.StreamID
	window  window
	reads   int
}

// Scan implements engine.Archive.
func (s *Service) Scan(id replication.StreamID) engine.ArchiveScan {
	return &scan{service: s, stream: id, window: window{cache: s.cache}}
}

func (s *scan) Close() { s.window.close() }

// framesAhead returns how many frames to read ahead. The number doubles with each read, so that a short scan
// fetches nothing in vain.
func (s *scan) framesAhead(run engine.ArchiveRun) int {
	switch {
	case len(run.Only) > 1:
		return aheadMax
	case s.reads <= 2:
		return 0
	}
	return min(aheadMax, 1<<min(s.reads-1, 8))
}

func (s *scan) Read(ctx context.Context, run engine.ArchiveRun) ([]replication.Entry, error) {
	id := run.Start()
	if ctx.Value(withoutStoreKey{}) != nil {
		return nil, &engine.Error{Op: "read", Stream: s.stream, Kind: engine.KindIO, Entry: id, Err: ErrNeedsStore}
	}
	return reading(ctx, s.service, s.stream, id, func(r reader) ([]replication.Entry, error) { return s.read(ctx, r, run) })
}

func (s *scan) read(ctx context.Context, r reader, run engine.ArchiveRun) ([]replication.Entry, error) {
	id := run.Start()
	s.reads++
	run.From = max(run.From, r.stream.Extent().First)
	if frames := s.framesAhead(run); frames > 0 {
		s.window.move(object.Span{First: run.From, Last: run.To})
		r.ahead = &lookahead{window: &s.window, stream: r.stream, run: run, frames: frames}
	}
	entries, err := fromAny(ctx, r, id, func(in source) ([]replication.Entry, error) { return r.frame(ctx, in, in.index.Find(id)) })
	if err != nil {
		return nil, err
	}
	has := object.Span{First: entries[0].ID, Last: entries[len(entries)-1].ID}
	entries = entries[max(run.From, has.First)-has.First : min(run.To, has.Last)+1-has.First]
	taken := len(entries)
	if run.Only != nil {
		taken = sort.Search(len(run.Only), func(i int) bool { return run.Only[i] < has.First || run.Only[i] > has.Last })
	}
	r.Traffic.count(ctx, func(t *Traffic) { t.Entries.Add(int64(taken)) })
	return entries, nil
}

// frame returns the entries of a frame that lie within in.trusted. The frame must have at least one such entry.
func (r reader) frame(ctx context.Context, in source, frame int) ([]replication.Entry, error) {
	entries, err := fetch[[]replication.Entry](ctx, r, r.stream.framePart(in.name, in.index, frame))
	if err != nil {
		return nil, err
	}
	has := in.index.Span(frame)
	trusted := has.Within(in.trusted)
	return entries[trusted.First-has.First : trusted.Last+1-has.First], nil
}

// fetch returns a part, and reads ahead while it waits.
func fetch[T any](ctx context.Context, r reader, p part) (T, error) {
	it, _ := r.cache.start(ctx, p)
	for r.ahead != nil && ctx.Err() == nil {
		pending := r.ahead.advance(ctx)
		if pending == nil || it.isReady() {
			break
		}
		select {
		case <-pending.ready:
		case <-it.ready:
		case <-ctx.Done():
		}
	}
	return await[T](ctx, it)
}

// Before implements engine.Archive. If entry id is abandoned, only the ID of the result is set.
func (s *Service) Before(ctx context.Context, stream replication.StreamID, id replication.EntryID) (replication.Entry, error) {
	return reading(ctx, s, stream, id, func(r reader) (replication.Entry, error) {
		if r.stream.Lost().Has(id) {
			return replication.Entry{ID: id - 1}, nil
		}
		return fromAny(ctx, r, id, func(in source) (replication.Entry, error) { return r.markIn(ctx, in.name, in.index, id-1) })
	})
}

// markIn returns the id, the chain and the time of entry id. That entry must be in object n, or come just before the
// object's first entry.
func (r reader) markIn(ctx context.Context, n object.Name, x *object.Index, id replication.EntryID) (replication.Entry, error) {
	if id < n.First {
		return replication.Entry{ID: x.Before.ID, Chain: x.Before.Chain, AppendedAt: x.Before.AppendedAt}, nil
	}
	entries, err := fetch[[]replication.Entry](ctx, r, r.stream.framePart(n, x, x.Find(id)))
	if err != nil {
		return replication.Entry{}, err
	}
	e := &entries[id-entries[0].ID]
	return replication.Entry{ID: e.ID, Chain: e.Chain, AppendedAt: e.AppendedAt}, nil
}

// FirstSince implements engine.Archive. Missing objects are an error only if the result depends on them.
func (s *Service) FirstSince(ctx context.Context, stream replication.StreamID, from replication.EntryID, wall int64) (replication.EntryID, error) {
	return reading(ctx, s, stream, from, func(r reader) (replication.EntryID, error) {
		all := object.Span{First: from, Last: r.stream.Extent().Last.ID}
		for _, lost := range r.stream.Lost().From(from) {
			if lost.Until < wall {
				all.First = lost.Last + 1
			} else {
				all.Last = min(all.Last, lost.First-1)
			}
		}
		m, err := r.manifestAt(ctx, all, wall)
		if err != nil {
			return 0, err
		}
		i := sort.Search(len(m), func(i int) bool { return m[i].Until >= wall })
		if i < len(m) && m[i].From < wall {
			return r.firstSince(ctx, all.Within(m[i].Span()), wall)
		}
		if i > 0 {
			all.First = m[i-1].Last + 1
		}
		if _, ok := m.Find(all.First); !ok && all.First <= all.Last {
			if all.First, err = r.firstSince(ctx, m.Holes(all)[0], wall); err != nil { // see stand_in.go
				return 0, err
			}
		}
		return all.First, errAbandoned(r.stream.Desc, all.First)
	})
}

// manifestAt returns the outline of the entries in the span all. The first page that reaches the time wall is expanded
// into its objects.
func (r reader) manifestAt(ctx context.Context, all object.Span, wall int64) (object.Manifest, error) {
	m, err := r.outline(ctx, r.stream, all)
	m = m.Within(all)
	i := sort.Search(len(m), func(i int) bool { return m[i].Until >= wall })
	if err != nil || i == len(m) {
		return m, err
	}
	m, err = r.stream.expand(m, m[i].Span(), func(page object.Name) (object.Manifest, error) { return r.page(ctx, page, all) })
	return m.Within(all), err
}

// firstSince returns the first entry of the span rest that is not older than the time wall, or rest.Last+1 if there is
// none.
func (r reader) firstSince(ctx context.Context, rest object.Span, wall int64) (replication.EntryID, error) {
	for rest.First <= rest.Last {
		entries, err := fromAny(ctx, r, rest.First, func(in source) ([]replication.Entry, error) {
			x := in.index
			frame := sort.Search(x.Find(in.trusted.Last), func(i int) bool { return x.Frames[i].Last.AppendedAt >= wall })
			return r.frame(ctx, in, max(frame, x.Find(rest.First)))
		})
		if err != nil {
			return 0, err
		}
		if i := sort.Search(len(entries), func(i int) bool { return entries[i].AppendedAt >= wall }); i < len(entries) {
			return max(entries[i].ID, rest.First), nil
		}
		rest.First = entries[len(entries)-1].ID + 1
	}
	return rest.First, nil
}

// find returns the object of the manifest that holds entry id. If that object is missing, find returns an error
// together with a name that describes the hole: its range of entries and, if known, its last chain.
func (r reader) find(ctx context.Context, id replication.EntryID) (n object.Name, err error) {
	if err := errAbandoned(r.stream.Desc, id); err != nil {
		return n, err
	}
	want, whole := object.Span{First: id, Last: id}, r.stream.endFrom(0)
	m, err := r.outline(ctx, r.stream, want)
	if err != nil {
		return n, err
	}
	if r.ahead != nil {
		r.ahead.outline = m
	}
	i, ok := m.Find(id)
	if ok && m[i].IsPage() {
		whole = m[i]
		if m, err = r.page(ctx, m[i], want); err != nil {
			return n, err
		}
		i, ok = m.Find(id)
	}
	if ok {
		return m[i], nil
	}
	holes := Holes(m, whole.Span().Within(SpanOf(r.stream.Extent())), r.stream.Lost())
	hole := holes[sort.Search(len(holes), func(i int) bool { return holes[i].Last >= id })]
	n = object.Name{First: hole.First, Last: hole.Last}
	if hole.Last == whole.Last {
		n.Chain = whole.Chain
	} else if i < len(m) && m[i].First == hole.Last+1 {
		n.Chain = m[i].Base
	}
	return n, r.stream.Folder.Missing(hole)
}

// page returns the objects of a page. If the page lacks wanted entries, it lists the objects in the store, because
// an operator may have put the missing object back.
func (r reader) page(ctx context.Context, page object.Name, want object.Span) (object.Manifest, error) {
	m, err := fetch[object.Manifest](ctx, r, r.stream.pagePart(page))
	if err == nil && (r.relist || Holes(m, want.Within(page.Span()), r.stream.Lost()) != nil) {
		m, _, err = r.relistPage(ctx, r.stream, page)
	}
	return m, err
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

func (st *Stream) indexPart(n object.Name) part {
	return part{partKey{st.ID, n.First, n.Sum, theIndex}, n.Span(), n.Frames * frameBytes, func(ctx context.Context) (any, error) {
		return st.Folder.Index(ctx, n)
	}}
}

func (st *Stream) framePart(n object.Name, x *object.Index, frame int) part {
	has := x.Span(frame)
	bytes := x.Frames[frame].Raw + int64(has.Last+1-has.First)*entryBytes
	return part{partKey{st.ID, n.First, n.Sum, frame}, has, bytes, func(ctx context.Context) (any, error) {
		return st.Folder.frame(ctx, n, x, frame)
	}}
}

// reading calls read for the stream that has the archived entry id, and converts failures to engine errors. An
// object may seem to be missing only because this node's catalog or a page is out of date. So after damage, read
// is called once more, with a fresh catalog and fresh listings.
func reading[T any](ctx context.Context, s *Service, stream replication.StreamID, id replication.EntryID, read func(reader) (T, error)) (T, error) {
	result, err := readingIn(ctx, s, s.cfg.Catalog.Snapshot(), stream, id, read)
	if isDamage(err) {
		var fresh *state.Snapshot
		if fresh, err = s.cfg.Catalog.Refresh(ctx); err == nil {
			result, err = readingIn(ctx, s, fresh, stream, id, func(r reader) (T, error) {
				r.relist = true
				return read(r)
			})
		}
	}
	if err == nil || errors.As(err, new(*engine.Error)) {
		return result, err
	}
	failed := &engine.Error{Op: "read", Stream: stream, Entry: id, Err: storeError{err}, Kind: engine.KindIO,
		Detail: detail("The entry is in the archive, which cannot be read.", err),
		Hint:   "Try again, or on another node. walle.health shows the state of the archive."}
	if damage, ok := errors.AsType[*DamageError](err); ok {
		s.NoteDamage(stream, damage)
		failed.Kind, failed.Detail = engine.KindCorrupt, detail("The entry is in the archive, and "+damage.public()+".", damage.Address)
		failed.Hint = fmt.Sprintf("Put the object back, or read from entry_id %d on.", damage.Last+1)
	} else if ctx.Err() != nil {
		failed = &engine.Error{Op: "read", Stream: stream, Kind: engine.KindCancelled, Err: ctx.Err()}
	} else {
		s.NoteUnreadable(stream, id, err)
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
	st, err := s.Stream(ctx, snapshot, d)
	if err != nil {
		return result, err
	}
	if id > x.Last.ID {
		local, _ := s.cfg.Engine.Tiers.Local(stream)
		return result, st.Folder.Missing(object.Span{First: x.Last.ID + 1, Last: max(id+1, local.First) - 1})
	}
	result, err = read(reader{Service: s, stream: st})
	if isDamage(err) {
		s.remember(st, nil)
		err = cmp.Or(st.Folder.Check(ctx), err) // a directory that is not mounted lacks all objects
	}
	return result, err
}
