package archive

import (
	"context"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// SpanOf returns the entries of an extent.
func SpanOf(x state.Extent) object.Span { return object.Span{First: x.First, Last: x.Last.ID} }

// survives reports whether the entries of an object are still those of the stream, after all its recoveries.
func survives(d state.Desc, n object.Name) bool {
	return d.Surviving(state.Position{Entry: n.Last, Recovered: n.Recovered}) == n.Last
}

// Link picks the stream's objects from a listing. At a contested location it takes none below a hole: they
// may be of the other history, and no chain could tell.
func (st *Stream) Link(listed []object.Name) object.Manifest {
	x := st.Extent()
	return object.Link(listed, SpanOf(x), x.Head, x.Last.Chain, func(n object.Name) bool { return !st.Contested && survives(st.Desc, n) })
}

type manifestKey struct {
	location  state.LocationID
	stream    replication.StreamID
	recovered replication.ConfigNumber
	contested bool
}

func (st *Stream) manifestKey() manifestKey {
	return manifestKey{st.Location.ID, st.ID, st.Config.Recovered, st.Contested}
}

// nameBytes is the size of an object.Name in memory.
const nameBytes = 88

// Manifest returns the objects of a stream. It asks the store only if this node does not know those of the wanted
// entries. If some are still missing from the result, the store does not have them.
func (s *Service) Manifest(ctx context.Context, st *Stream, want object.Span) (object.Manifest, error) {
	known, _ := s.cache.peek(st.manifestKey()).(object.Manifest)
	known = known.Within(SpanOf(st.Extent()))
	holes := known.Holes(want)
	if holes == nil {
		return known, nil
	}
	if len(known) > 0 && holes[0].First > known[len(known)-1].Last {
		newer, err := st.Folder.List(ctx, known[len(known)-1].Last+1)
		if err != nil {
			return nil, err
		}
		if m := s.remember(st, slices.Concat(known, newer.Names)); m.Holes(want) == nil {
			return m, nil
		}
	}
	m, _, err := s.Relist(ctx, st)
	return m, err
}

// Relist returns the objects of a stream as the store lists them now.
func (s *Service) Relist(ctx context.Context, st *Stream) (object.Manifest, Listing, error) {
	all, err := st.Folder.List(ctx, 0)
	if err != nil {
		return nil, all, err
	}
	return s.remember(st, all.Names), all, nil
}

func (s *Service) remember(st *Stream, listed []object.Name) object.Manifest {
	m := st.Link(listed)
	s.cache.put(st.manifestKey(), m, int64(cap(m))*nameBytes)
	return m
}

// forget makes the next reader list the stream's objects again.
func (s *Service) forget(st *Stream) { s.cache.put(st.manifestKey(), nil, 0) }
