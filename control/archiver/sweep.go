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

// sweeper finishes moves of the archive, and deletes the objects of trims and drops. It works only on the first
// connected member of the catalog.
type sweeper struct {
	*Archiver
	pause time.Time // after a failure, no sweep runs before this time
	// The dropped streams that are already marked as dropped in the archive.
	marked  map[replication.StreamID]state.Cut
	nodes   map[state.Location][]replication.NodeID // the cluster's nodes when unregisterDropped last ran
	settled state.Location                          // the location from which the notes of moves were removed
}

// removalsAtOnce is how many objects are deleted concurrently. removalsPerRound is how many are deleted after each
// check for a rival cluster.
const removalsAtOnce, removalsPerRound = 8, 256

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
	root, err := w.cfg.Archive.Root(ctx, at)
	if err != nil {
		return err
	}
	err = cmp.Or(w.endMove(ctx, s, at), w.unregisterDropped(ctx, s, at))
	for _, g := range s.Garbage() {
		err = cmp.Or(err, w.collect(ctx, s, at, root.Folder(g.Stream), g))
	}
	return err
}

// unregisterDropped removes the registrations of dropped nodes from the archive. Otherwise a cluster that is recovered
// from a dropped node's disk could own the archive (A8).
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

// endMove finishes a move of the archive once the new location has all streams. It removes the notes about the move,
// and then retires the former locations.
func (w *sweeper) endMove(ctx context.Context, s *state.Snapshot, to state.Location) error {
	a, ownership := s.Archive(), w.cfg.Archive.Ownership
	from, line := a.Locations[0], ownership.Access(to).Line
	if from == to && (w.settled == to || a.Newest != to.ID || !ownership.MayDelete(a, to)) {
		return nil
	}
	if s.Unmoved() > 0 || len(s.Recovering()) > 0 || isRecovering(s, 0) || line.Last() != a.Timelines.Current() {
		return nil
	}
	root, err := w.checkedRoot(ctx, to)
	if err != nil {
		return err
	}
	if err := root.EndMove(ctx, line); err != nil {
		return err
	}
	w.settled = to
	if from == to {
		return nil
	}
	if err := w.change(ctx, state.ArchiveChanged{Action: state.RetireLocations}); err != nil {
		return err
	}
	w.cfg.Logger.Info("the archive has moved", "from", from.URL, "to", to.URL)
	return nil
}

// collect deletes the objects of a trim or a drop (a state.Cut) once they are due. After a drop, it first marks the
// stream as dropped in the archive.
func (w *sweeper) collect(ctx context.Context, s *state.Snapshot, at state.Location, f archive.Folder, g state.Garbage) error {
	if g.Latest.IsDrop() && w.marked[g.Stream] != g.Latest {
		if err := w.markDropped(ctx, s, at, f); err != nil {
			return err
		}
		w.marked[g.Stream] = g.Latest
	}
	if !w.isOver(ctx, g.Next, s.Archive().Grace()) || !w.cfg.Archive.Ownership.MayDelete(s.Archive(), at) {
		return nil
	}
	return w.delete(ctx, at, f, g)
}

func (w *sweeper) markDropped(ctx context.Context, s *state.Snapshot, at state.Location, f archive.Folder) error {
	if err := f.Check(ctx); err != nil {
		return err
	}
	records, err := f.Records(ctx)
	if err != nil || records.On(w.cfg.Archive.Ownership.Access(at).Line).Dropped() {
		return err
	}
	own := &s.Archive().Timelines
	if err := w.advance(ctx, s, own.Reach+1); err != nil {
		return err
	}
	if err := f.MarkDropped(ctx, own.Current(), own.Reach+1); err != nil {
		return err
	}
	return f.Check(ctx) // check again, because writing the mark also succeeds in an unmounted directory
}

// isOver reports whether the grace period of a trim or a drop has passed, so that its objects may be deleted.
func (w *sweeper) isOver(ctx context.Context, cut state.Cut, grace time.Duration) bool {
	return cut.At <= w.cfg.Engine.Limits.OldBefore(ctx, grace).UnixMicro()
}

// delete is the only place that deletes archived entries (A3).
func (w *sweeper) delete(ctx context.Context, at state.Location, f archive.Folder, g state.Garbage) error {
	if err := f.Check(ctx); err != nil {
		return err
	}
	cut := g.Next
	var around []object.Name
	for listed, err := range f.Batches(ctx, object.Span{Last: cut.Below}, archive.BatchObjects) {
		if err != nil {
			return err
		}
		for some := range slices.Chunk(removalsOf(f, listed.Names, cut), removalsPerRound) {
			if done, err := w.round(ctx, at, f.Stream, cut, some...); !done {
				return err
			}
		}
		around = append(around, slices.DeleteFunc(listed.Names, func(n object.Name) bool { return cut.Below > n.Last })...)
	}
	// shorten has to write an object, so it fails if the store is full. If a later trim or drop of the stream is
	// waiting, go on despite a failure. The sweep for that later cut frees space, and covers these entries too.
	done, failed := w.shorten(ctx, at, f.Stream, cut, around)
	if leftToLater := failed != nil && g.Latest != cut; !done && !leftToLater {
		return failed
	}
	if cut.IsDrop() {
		records, err := f.Records(ctx)
		if err != nil {
			return err
		}
		if done, err := w.round(ctx, at, f.Stream, cut, records.RemoveAll); !done {
			return err
		}
		delete(w.marked, f.Stream)
	}
	if err := f.Check(ctx); err != nil { // the archive may have been unmounted meanwhile
		return err
	}
	_, err := w.cfg.Catalog.Propose(ctx, "archive", &state.GarbageDeleted{Stream: f.Stream, Cut: cut})
	return cmp.Or(err, failed)
}

// removalsOf returns the calls that delete the listed objects below a cut, and then the pages.
func removalsOf(f archive.Folder, listed []object.Name, cut state.Cut) (removals []func(context.Context) error) {
	for _, n := range listed {
		if n.Last < cut.Below {
			removals = append(removals, func(ctx context.Context) error { return f.Remove(ctx, n) })
		}
	}
	return append(removals, func(ctx context.Context) error { return f.RemovePages(ctx, cut.Below) })
}

// round runs one batch of removals, after it has checked again that the cut still allows them.
//
// Two things may have happened since the caller listed the files. A recovery may have undone the trim and issued the
// same ids again. Or a rival cluster may have written some of the files, in which case it has announced its timeline
// first (T1). Ownership.Look rereads both the timelines and the catalog, so it notices either case.
func (w *sweeper) round(
	ctx context.Context, at state.Location, id replication.StreamID, cut state.Cut, removals ...func(context.Context) error,
) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTicks*w.cfg.Tick)
	defer cancel()
	if err := w.cfg.Archive.Ownership.Look(ctx, at); err != nil {
		return false, err
	}
	s := w.cfg.Catalog.Snapshot()
	d, _ := s.StreamByID(id)
	g, _ := s.GarbageOf(id)
	if g.Next != cut || !w.isOver(ctx, cut, s.Archive().Grace()) || d.IsRecovering() || !w.cfg.Archive.Ownership.MayDelete(s.Archive(), at) {
		return false, nil
	}
	removing, live := errgroup.WithContext(ctx)
	removing.SetLimit(removalsAtOnce)
	for _, remove := range removals {
		removing.Go(func() error { return remove(live) })
	}
	err = removing.Wait()
	return err == nil, err
}
