package archiver

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// sweeper ends moves and deletes objects, on the first connected member of the catalog.
type sweeper struct {
	*Archiver
	pause     time.Time                               // nothing is tried before, after a failure
	marked    map[replication.StreamID]bool           // the dropped streams that the archive shows as such
	nodes     map[state.Location][]replication.NodeID // those of the cluster, when all others were last unregistered
	confirmed state.Location                          // where confirm is done
}

// removalsAtOnce is how many objects are deleted at the same time.
const removalsAtOnce = 8

func (w *sweeper) turn(ctx context.Context) {
	s := w.cfg.Catalog.Snapshot()
	at, ok := s.Archive().Location(s.Archive().Current)
	var err error
	if ok && w.isFirst(s.System().Members, 0) && w.cfg.Archive.Ownership.CheckWrite(s.Archive(), at) == nil {
		if time.Now().Before(w.pause) {
			return
		}
		if err = w.sweep(ctx, s, at); err != nil {
			w.pause = time.Now().Add(idleTicks * w.cfg.Tick)
		}
	}
	if ctx.Err() == nil {
		w.cfg.Archive.Findings.Set(0, archive.Unswept, err)
	}
}

func (w *sweeper) sweep(ctx context.Context, s *state.Snapshot, at state.Location) error {
	settings := s.Archive()
	if settings.Locations[0].ID < at.ID && s.Unmoved() == 0 && len(s.Recovering()) == 0 && !isRecovering(s, 0) {
		if err := w.endMove(ctx, settings.Locations[0], at); err != nil {
			return err
		}
	}
	root, err := w.cfg.Archive.Root(ctx, at)
	if err != nil {
		return err
	}
	err = w.unregisterDropped(ctx, s, at)
	if !w.cfg.Archive.Ownership.MayDelete(settings, at) {
		return err
	}
	for _, g := range s.Garbage() {
		err = cmp.Or(err, w.collect(ctx, at, root.Folder(g.Stream), g, settings.Grace()))
	}
	return cmp.Or(err, w.confirm(ctx, s, at))
}

// confirm removes the marks from the records that the cluster has written before it owned a location (A8), and the notes of
// moves that FORCE has ended.
func (w *sweeper) confirm(ctx context.Context, s *state.Snapshot, at state.Location) error {
	if w.confirmed == at || isRecovering(s, 0) {
		return nil
	}
	root, err := w.checkedRoot(ctx, at)
	if err != nil {
		return err
	}
	all, err := root.AllRecords(ctx)
	if err != nil {
		return err
	}
	for d := range s.Archived() {
		if err := all[d.ID].Confirm(ctx, d.Archived.Recorded); err != nil {
			return err
		}
	}
	if len(w.cfg.Catalog.Snapshot().Archive().Locations) == 1 {
		if err := root.EndMove(ctx); err != nil {
			return err
		}
	}
	w.confirmed = at
	return nil
}

// unregisterDropped keeps a cluster that is recovered from a dropped node's disk from owning the archive (A8).
func (w *sweeper) unregisterDropped(ctx context.Context, s *state.Snapshot, at state.Location) error {
	nodes := s.Remaining()
	if slices.Equal(nodes, w.nodes[at]) {
		return nil
	}
	root, err := w.checkedRoot(ctx, at)
	if err != nil {
		return err
	}
	if err := root.UnregisterExcept(ctx, nodes...); err != nil {
		return err
	}
	w.nodes = map[state.Location][]replication.NodeID{at: nodes}
	return nil
}

func (w *sweeper) endMove(ctx context.Context, from, to state.Location) error {
	root, err := w.checkedRoot(ctx, to)
	if err != nil {
		return err
	}
	if err := root.EndMove(ctx); err != nil {
		return err
	}
	if err := w.change(ctx, state.ArchiveChanged{Action: state.RetireLocations}); err != nil {
		return err
	}
	w.cfg.Logger.Info("the archive has moved", "from", from.URL, "to", to.URL)
	return nil
}

// collect marks a stream as dropped, and deletes its objects once they are due.
func (w *sweeper) collect(ctx context.Context, at state.Location, f archive.Folder, g state.Garbage, grace time.Duration) error {
	if g.Latest.IsDrop() && !w.marked[g.Stream] {
		if err := f.MarkDropped(ctx); err != nil {
			return err
		}
		w.marked[g.Stream] = true
	}
	if !isOver(g.Next, grace) {
		return nil
	}
	return w.delete(ctx, at, f, g.Next)
}

// isOver reports whether the objects of a trim or a drop have stayed long enough.
func isOver(cut state.Cut, grace time.Duration) bool {
	return time.Since(time.UnixMicro(cut.At)) >= grace
}

// delete is the only place that deletes archived entries (A3). It reads the catalog after the listing: a recovery may
// have undone the trim, and issued its ids again.
func (w *sweeper) delete(ctx context.Context, at state.Location, f archive.Folder, cut state.Cut) error {
	if err := f.Check(ctx); err != nil {
		return err
	}
	listed, err := f.ListWithin(ctx, object.Span{Last: cut.Below})
	if err != nil {
		return err
	}
	s, err := w.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	d, _ := s.StreamByID(f.Stream)
	g, _ := s.GarbageOf(f.Stream)
	if g.Next != cut || !isOver(cut, s.Archive().Grace()) || d.IsRecovering() || !w.cfg.Archive.Ownership.MayDelete(s.Archive(), at) {
		return nil
	}
	removing, live := errgroup.WithContext(ctx)
	removing.SetLimit(removalsAtOnce)
	for _, n := range listed.Names {
		if n.Last < cut.Below {
			removing.Go(func() error { return f.Remove(live, n) })
		}
	}
	if err := removing.Wait(); err != nil {
		return err
	}
	if err := f.RemovePages(ctx, cut.Below); err != nil {
		return err
	}
	if cut.IsDrop() {
		if err := w.deleteRecords(ctx, f); err != nil {
			return err
		}
	}
	if err := f.Check(ctx); err != nil { // it may have been unmounted meanwhile
		return err
	}
	_, err = w.cfg.Catalog.Propose(ctx, "archive", &state.GarbageDeleted{Stream: f.Stream, Cut: cut})
	return err
}

func (w *sweeper) deleteRecords(ctx context.Context, f archive.Folder) error {
	records, err := f.Records(ctx)
	if err != nil {
		return err
	}
	delete(w.marked, f.Stream)
	return records.RemoveAll(ctx)
}
