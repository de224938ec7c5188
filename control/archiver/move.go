package archiver

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// move copies the next few objects to the cluster's current archive location, if the stream is archived elsewhere.
// Readers and uploads use the old location until all objects are copied. Nothing is deleted from the old location,
// because its address and the new one may refer to the same place.
func (v *visit) move(ctx context.Context) error {
	settings := v.snapshot.Archive()
	at, ok := settings.Location(settings.Current)
	if !ok || at == v.stream.Location {
		return nil
	}
	root, err := v.checkedRoot(ctx, at)
	if err != nil {
		return err
	}
	to := &archive.Stream{Desc: v.stream.Desc, Folder: root.Folder(v.id), Location: at}
	if err := v.mayWrite(to); err != nil {
		return err
	}
	rest := object.Span{First: to.Archived.NextToCopy(at.ID), Last: to.Archived.Last.ID}
	step := state.StreamArchived{Step: state.ArchiveCopied, Location: at.ID, Extent: state.Extent{First: rest.First}}
	step.Last.ID, err = v.transfer(ctx, rest, to)
	v.verified = nil // these objects were verified at only one of the two locations
	if err != nil {
		return err
	}
	return v.commit(ctx, step)
}

// transfer copies a prefix of the given span to the new location, and returns the last entry that it copied. If an
// object is missing or damaged, transfer reads its entries from the members instead, since the cluster may be unable
// to repair the old location.
func (v *visit) transfer(ctx context.Context, rest object.Span, to *archive.Stream) (replication.EntryID, error) {
	last, err := v.copyObjects(ctx, rest, to)
	damage, ok := errors.AsType[*archive.DamageError](err)
	switch {
	case !ok || max(damage.First, rest.First) < v.local.First:
		return last, err
	case damage.First > rest.First:
		return v.transfer(ctx, object.Span{First: rest.First, Last: damage.First - 1}, to)
	}
	there := *v
	there.stream = to
	// No previous checksum is passed: the entries' chains link the objects (object.Link).
	_, end, err := there.write(ctx, damage.Within(rest), damage.Last, 0, bySize)
	return end.ID, err
}

// copyObjects copies the first few objects that hold the entries of the given span, and returns the last entry copied.
func (v *visit) copyObjects(ctx context.Context, rest object.Span, to *archive.Stream) (replication.EntryID, error) {
	m, err := v.cfg.Archive.ManifestStart(ctx, v.stream, rest, 2*objectsPerStep)
	if err != nil {
		return 0, err
	}
	if err := v.stream.CheckHoles(m, rest); err != nil {
		return 0, err
	}
	m = slices.Clone(m.Within(rest))
	if most := 2 * objectsPerStep; len(m) > most { // more than an upload adds, so that the move catches up
		m, rest.Last = m[:most], m[most-1].Last
	}
	copying, live := errgroup.WithContext(ctx)
	for i, n := range m {
		copying.Go(func() error {
			return to.Unexpected(v.stream.Folder.OrRemainder(live, n, rest.First, func(n object.Name) error {
				m[i] = n
				return v.copy(live, n, to)
			}))
		})
	}
	if err := copying.Wait(); err != nil {
		return 0, err
	}
	needed := slices.DeleteFunc(m, func(n object.Name) bool { return to.IsAbandoned(n.First, n.Last) })
	return rest.Last, v.awaitListed(ctx, to, needed)
}

func (v *visit) copy(ctx context.Context, n object.Name, to *archive.Stream) error {
	ctx, release, err := v.objects.hold(ctx)
	if err != nil {
		return err
	}
	defer release()
	data, err := v.stream.Folder.Get(ctx, n)
	if err != nil {
		return err
	}
	return v.store(ctx, to, n, data)
}
