package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// Several objects may have an entry, and the manifest picks one of them by its name alone:
//
//  1. An upload writes the entries 1..11, and fails. The next one writes 1..16.
//  2. The object 1..16 disappears. A repair writes 12..16, which the store truncates. Pages now list 1..11 and 12..16.
//  3. An operator puts 1..16 back.
//
// So before a reader reports damage, it tries the other objects with its entry: the stand-ins. Their chains must prove
// that they are from the stream's history (A5).

// source is an object to read from. Only the entries in the field trusted are known to be the stream's.
type source struct {
	name    object.Name
	index   *object.Index
	trusted object.Span
}

// fromAny calls read for each object that holds entry id, until it finds one that is not damaged.
func fromAny[T any](ctx context.Context, r reader, id replication.EntryID, read func(source) (T, error)) (result T, failed error) {
	linked, failed := r.find(ctx, id)
	try := func(n object.Name) error {
		x, err := fetch[*object.Index](ctx, r, r.stream.indexPart(n))
		if err == nil {
			result, err = read(source{n, x, n.Span().Within(linked.Span())})
		}
		return err
	}
	if failed == nil {
		failed = try(linked)
	}
	if !isDamage(failed) || linked.Last < id {
		return result, failed
	}
	others, err := r.standIns(ctx, linked)
	for _, n := range others {
		if id < n.First || n.Last < id {
			continue
		}
		if err := try(n); !isDamage(err) {
			r.NoteDamage(r.stream.ID, failed) // a move or a restore still needs the linked object
			return result, err
		}
	}
	return result, cmp.Or(err, failed)
}

func isDamage(err error) bool { return errors.As(err, new(*DamageError)) }

// standInKey identifies the stand-ins of an object in the cache.
type standInKey struct {
	outlineKey
	linked object.Name
}

// standIns returns the other objects that hold entries of linked, the object that the manifest has picked. It searches
// the store only on the second try of a read (see reading). The first try uses the cached result, if any.
func (r reader) standIns(ctx context.Context, linked object.Name) ([]object.Name, error) {
	key := standInKey{r.stream.outlineKey(), linked}
	if !r.relist {
		known, _ := r.cache.peek(key).([]object.Name)
		return known, nil
	}
	listed, err := r.overlapping(ctx, linked)
	if err != nil {
		return nil, err
	}
	var found []object.Name
	proven := map[replication.Position]bool{{ID: linked.Last, Chain: linked.Chain}: true}
	for _, n := range listed {
		end, err := r.positionIn(ctx, n, min(n.Last, linked.Last))
		if err != nil && !isDamage(err) {
			return nil, err
		}
		if err == nil && proven[end] {
			found = append(found, n)
			proven[replication.Position{ID: n.First - 1, Chain: n.Base}] = true
		}
	}
	r.cache.put(key, found, int64(cap(found))*nameBytes)
	return found, nil
}

// overlapping lists the other objects that have ids in common with linked, in descending order of their last entries.
// Listing a long stream takes minutes, so it looks back only batchPages pages, which is far more than one object spans.
func (r reader) overlapping(ctx context.Context, linked object.Name) ([]object.Name, error) {
	outline, err := r.outline(ctx, r.stream, object.Span{First: linked.Last, Last: linked.Last})
	if err != nil {
		return nil, err
	}
	begins := object.Span{Last: linked.Last}
	earlierPages := sort.Search(len(outline), func(i int) bool { return !outline[i].IsPage() || outline[i].Last >= linked.First })
	if earlierPages > batchPages {
		begins.First = outline[earlierPages-batchPages].First
	}
	listing, err := r.stream.Folder.ListWithin(ctx, begins)
	names := slices.DeleteFunc(listing.Names, func(n object.Name) bool { return n == linked || n.Last < linked.First })
	slices.SortStableFunc(names, func(a, b object.Name) int { return cmp.Compare(b.Last, a.Last) })
	return names, err
}

// positionIn returns the id and the chain of an entry of an object.
func (r reader) positionIn(ctx context.Context, n object.Name, id replication.EntryID) (replication.Position, error) {
	if id == n.Last {
		return replication.Position{ID: id, Chain: n.Chain}, nil
	}
	x, err := fetch[*object.Index](ctx, r, r.stream.indexPart(n))
	if err != nil {
		return replication.Position{}, err
	}
	e, err := r.markIn(ctx, n, x, id)
	return replication.Position{ID: id, Chain: e.Chain}, err
}
