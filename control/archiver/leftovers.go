package archiver

import (
	"context"
	"slices"

	"github.com/walle-log/walle/archive/object"
)

// A leftover is an object that an upload wrote before it failed. If the same node retries, it writes the same entries
// under the same names, and nothing is left over. After a restart, or on another member, the retry may split the
// entries differently, and the objects of the failed upload would stay until a trim. So a visit notes every object that
// its uploads write or see, and deletes those that other objects have replaced (A3).

// leftoversMax limits the objects that a node remembers for one stream. Further leftovers are deleted only when their
// entries are trimmed.
const leftoversMax = 1000

// noteLeftovers remembers objects that may never be recorded in the catalog.
func (v *visit) noteLeftovers(names ...object.Name) {
	for _, n := range names {
		isNew := n.First > v.stream.Extent().Last.ID
		if isNew && len(v.plan.leftovers) < leftoversMax && !slices.Contains(v.plan.leftovers, n) {
			v.plan.leftovers = append(v.plan.leftovers, n)
		}
	}
}

// removeLeftovers deletes each noted object whose entries are all in other objects, once the stream's record includes
// the other objects.
func (v *visit) removeLeftovers(ctx context.Context) error {
	st := v.stream
	for i, n := range slices.Backward(v.plan.leftovers) {
		if n.Last > st.Extent().Last.ID || !v.isRecorded() {
			continue
		}
		replaced, err := v.isReplaced(ctx, n)
		if replaced && v.cfg.Archive.Ownership.MayDelete(v.snapshot.Archive(), st.Location) {
			err = v.removeUnlessForked(ctx, n)
		}
		if err != nil {
			return err
		}
		v.plan.leftovers = slices.Delete(v.plan.leftovers, i, i+1)
	}
	return nil
}

// removeUnlessForked deletes an object, unless another cluster has forked the history and may need the object (T2).
func (v *visit) removeUnlessForked(ctx context.Context, n object.Name) error {
	at, ownership := v.stream.Location, v.cfg.Archive.Ownership
	if err := ownership.Look(ctx, at); err != nil {
		return err
	}
	if a := v.cfg.Catalog.Snapshot().Archive(); at.ID <= a.Contested || !ownership.MayDelete(a, at) {
		return nil
	}
	return v.stream.Folder.Remove(ctx, n)
}

// isReplaced reports whether an object belongs to this history, but is not used by the stream. An object that ends
// with the same entry as one of the stream's objects does not count as replaced, because it can stand in for that
// object.
func (v *visit) isReplaced(ctx context.Context, n object.Name) (bool, error) {
	st := v.stream
	if st.Contested || n.Recovered != st.Config.Recovered || n.First < st.Extent().First {
		return false, nil
	}
	m, err := v.cfg.Archive.Manifest(ctx, st, n.Span())
	if err != nil || m.Holes(n.Span()) != nil {
		return false, err
	}
	i, _ := m.Find(n.Last)
	return m[i].Last != n.Last, nil
}
