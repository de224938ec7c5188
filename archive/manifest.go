package archive

import (
	"context"
	"math"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// SpanOf returns the entries of an extent.
func SpanOf(x state.Extent) object.Span { return object.Span{First: x.First, Last: x.Last.ID} }

// survives reports whether the entries of an object have survived all recoveries of the stream since it was
// written.
func survives(d state.Desc, n object.Name) bool {
	return d.Surviving(state.Position{Entry: n.Last, Recovered: n.Recovered}) == n.Last
}

// The outline of a stream is a manifest that has pages in place of the older objects:
//
//	| page | page | page | object | object |
//
// Loading an outline takes two listings: one of the pages, and one of the objects after the last page. Even with a
// million objects, each listing is a single request.

// outlineKey is the cache key of an outline, and outlineLoad is the cache key of the load that produces the
// outline.
type (
	outlineKey struct {
		location  state.LocationID
		stream    replication.StreamID
		recovered replication.ConfigNumber
		contested bool
		stored    bool // if false, the outline's pages may exist only in memory
	}
	outlineLoad outlineKey
)

func (st *Stream) outlineKey() outlineKey {
	return outlineKey{st.Location.ID, st.ID, st.Config.Recovered, st.Contested, st.writesPages}
}

// nameBytes is the size of an object.Name in memory.
const nameBytes = 88

// Manifest returns the outline of a stream, with the pages of the wanted entries expanded into their objects. It
// asks the store only if this node does not know those objects. Any object that is missing from the result is
// missing from the store.
func (s *Service) Manifest(ctx context.Context, st *Stream, want object.Span) (object.Manifest, error) {
	return s.ManifestStart(ctx, st, want, math.MaxInt)
}

// ManifestStart is like Manifest, but stops expanding pages once it has found as many wanted objects as the parameter
// few says.
func (s *Service) ManifestStart(ctx context.Context, st *Stream, want object.Span, few int) (object.Manifest, error) {
	outline, err := s.outline(ctx, st, want)
	if err != nil {
		return nil, err
	}
	return st.expand(outline, want, func(page object.Name) (object.Manifest, error) {
		if few <= 0 {
			return object.Manifest{page}, nil
		}
		objects, err := reader{Service: s, stream: st}.page(ctx, page, want)
		few -= len(objects.Within(want))
		return objects, err
	})
}

// Outline returns the outline of all archived entries. A first page that is partly trimmed is expanded, so that the
// sizes in the result count no trimmed objects.
func (s *Service) Outline(ctx context.Context, st *Stream) (object.Manifest, error) {
	outline, err := s.outline(ctx, st, SpanOf(st.Extent()))
	if err != nil || len(outline) == 0 || outline[0].First == st.Extent().First {
		return outline, err
	}
	return st.expand(outline, outline[0].Span(), func(partlyTrimmed object.Name) (object.Manifest, error) {
		return reader{Service: s, stream: st}.page(ctx, partlyTrimmed, object.Span{})
	})
}

// Relist is like Manifest, but lists the objects in the store afresh. It also returns the objects that those
// listings report as Suspect.
func (s *Service) Relist(ctx context.Context, st *Stream, want object.Span) (m object.Manifest, suspect []object.Name, err error) {
	outline, listing, err := s.listOutline(ctx, st)
	if err != nil {
		return nil, nil, err
	}
	s.remember(st, outline)
	m, err = st.expand(outline, want, func(page object.Name) (object.Manifest, error) {
		objects, more, err := s.relistPage(ctx, st, page)
		listing.Suspect = append(listing.Suspect, more.Suspect...)
		return objects, err
	})
	return m, listing.Suspect, err
}

// expand replaces the pages of the wanted entries by their objects.
func (st *Stream) expand(outline object.Manifest, want object.Span, open func(page object.Name) (object.Manifest, error)) (object.Manifest, error) {
	wanted := outline.Within(want)
	if len(wanted) == 0 || !wanted[0].IsPage() {
		return outline, nil
	}
	i, _ := outline.Find(want.First)
	m := outline[:i:i]
	for ; i < len(outline) && outline[i].IsPage() && outline[i].First <= want.Last; i++ {
		objects, err := open(outline[i])
		if err != nil {
			return nil, err
		}
		m = append(m, objects...)
	}
	return append(m, outline[i:]...).Within(SpanOf(st.Extent())), nil
}

// outline returns the outline of a stream, from the cache if the cached outline has the wanted entries. All
// callers share one load, which continues even if they give up, because a stream without pages may take minutes to
// list.
func (s *Service) outline(ctx context.Context, st *Stream, want object.Span) (m object.Manifest, err error) {
	m, _ = s.cache.peek(st.outlineKey()).(object.Manifest)
	for own := false; !own && err == nil && Holes(m, want, st.Lost()) != nil; { // another caller may have begun the shared load with an older catalog
		known := m.Within(SpanOf(st.Extent()))
		var it *item
		it, own = s.cache.start(ctx, part{key: outlineLoad(st.outlineKey()), load: func(ctx context.Context) (any, error) {
			loaded, err := s.loadOutline(ctx, st, known, want)
			if err == nil {
				s.remember(st, loaded)
			}
			return loaded, err
		}})
		m, err = await[object.Manifest](ctx, it)
	}
	return m.Within(SpanOf(st.Extent())), err
}

// loadOutline extends the known outline by listing only the later objects. It lists the whole outline if wanted
// entries are missing from the known part, or if the later objects do not link to that part.
func (s *Service) loadOutline(ctx context.Context, st *Stream, known object.Manifest, want object.Span) (object.Manifest, error) {
	if n := len(known); n > 0 && Holes(known, object.Span{First: want.First, Last: known[n-1].Last}, st.Lost()) == nil {
		if m, _, err := s.continued(ctx, st, known); m != nil || err != nil {
			return m, err
		}
	}
	m, _, err := s.listOutline(ctx, st)
	return m, err
}

// listOutline lists the outline in the store. It also returns the listing of the objects after the last page.
func (s *Service) listOutline(ctx context.Context, st *Stream) (object.Manifest, Listing, error) {
	if s.mayHavePages(st) {
		listed, err := st.Folder.listPages(ctx)
		if err != nil {
			return nil, Listing{}, err
		}
		tree := object.NewPageTree(listed, SpanOf(st.Extent()))
		for i := 0; i < len(tree.Pages); i = 2*i + 1 { // the last pages may belong to another history
			if m, listing, err := s.continued(ctx, st, tree.UpTo(tree.Pages[i])); m != nil || err != nil {
				return m, listing, err
			}
		}
	}
	if m, listing, err := s.continued(ctx, st, nil); m != nil || err != nil {
		return m, listing, err
	}
	// Objects of another history have misled the search by pages, so list all objects.
	listing, err := st.Folder.ListWithin(ctx, object.Span{Last: st.Extent().Last.ID})
	if err != nil {
		return nil, listing, err
	}
	m, err := st.link(ctx, listing.Names, st.endFrom(0))
	return m, listing, err
}

// continued completes an outline by adding the later objects. The parameter begun is the outline's beginning, and may
// be empty. It returns nil unless the links lead from the catalog's Head back to begun (A1).
//
// An archive that release 0.4 has written, or that has just moved, may have millions of objects and no pages. So each
// batch of the listing except the last is turned into pages immediately. That bounds the memory, and lets a node that
// restarts resume after those pages.
func (s *Service) continued(ctx context.Context, st *Stream, begun object.Manifest) (_ object.Manifest, rest Listing, _ error) {
	x := st.Extent()
	if n := len(begun); n > 0 && begun[n-1].Last == x.Last.ID && begun[n-1].Sum == x.Head {
		return begun, rest, nil
	}
	for batch, err := range st.Folder.Batches(ctx, object.Span{First: begun.Next(), Last: x.Last.ID}, batchPages*s.pageObjects()) {
		linked := true
		if err == nil && len(rest.Names) > 0 {
			begun, linked, err = s.pageAhead(ctx, st, begun, rest.Names)
		}
		if err != nil || !linked {
			return nil, rest, err
		}
		rest.add(batch)
		rest.Names = slices.DeleteFunc(rest.Names, func(n object.Name) bool { return n.First < begun.Next() || n.Last < x.First })
	}
	later, err := st.link(ctx, rest.Names, st.endFrom(begun.Next()))
	if err != nil || !begun.LeadsTo(later) {
		return nil, rest, err
	}
	return slices.Concat(begun, later), rest, nil
}

// endFrom describes the archived entries that begin with the entry first, as if they were one object.
func (st *Stream) endFrom(first replication.EntryID) object.Name {
	x := st.Extent()
	return object.Name{First: max(first, x.First), Last: x.Last.ID, Chain: x.Last.Chain, Sum: x.Head}
}

func (s *Service) remember(st *Stream, outline object.Manifest) {
	s.cache.put(st.outlineKey(), outline, int64(cap(outline))*nameBytes)
}
