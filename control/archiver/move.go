package archiver

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
)

// move copies some objects to the cluster's current location, if the stream is elsewhere. Readers and uploads use the
// old location until all are there. Nothing is deleted from it: two addresses may mean the same place.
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
	m, err := v.cfg.Archive.ManifestStart(ctx, v.stream, rest, 2*objectsPerStep)
	if err != nil {
		return err
	}
	if err := v.stream.CheckHoles(m, rest); err != nil {
		return err
	}
	m = m.Within(rest)
	if most := 2 * objectsPerStep; len(m) > most { // more than an upload adds, so that the move catches up
		m, rest.Last = m[:most], m[most-1].Last
	}
	copying, live := errgroup.WithContext(ctx)
	for _, n := range m {
		copying.Go(func() error { return to.Unexpected(v.copy(live, n, to)) })
	}
	if err := copying.Wait(); err != nil {
		return err
	}
	needed := slices.DeleteFunc(slices.Clone(m), func(n object.Name) bool { return to.IsAbandoned(n.First, n.Last) })
	if err := v.awaitListed(ctx, to, needed); err != nil {
		return err
	}
	step := state.StreamArchived{Step: state.ArchiveCopied, Location: at.ID}
	step.First, step.Last.ID = rest.First, rest.Last
	v.verified = nil // at the old location
	return v.commit(ctx, step)
}

func (v *visit) copy(ctx context.Context, n object.Name, to *archive.Stream) error {
	if err := v.objects.Acquire(ctx, 1); err != nil {
		return err
	}
	defer v.objects.Release(1)
	data, err := v.stream.Folder.Get(ctx, n)
	if err != nil {
		return err
	}
	return v.store(ctx, to, n, data)
}
