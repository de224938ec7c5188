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
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// objectsPerStep limits how many objects one upload adds to the catalog.
const objectsPerStep = 8

// attempt describes the entries that an upload writes. After a failure, the next upload writes the same objects again
// and leaves newer entries for later. Otherwise a store that accepts objects but does not return them would get a new
// object every few seconds.
type attempt struct {
	entries   object.Span
	due       replication.EntryID
	recovered replication.ConfigNumber
}

// upload archives the next entries, if they are due.
func (v *visit) upload(ctx context.Context) error {
	st := v.stream
	// Look for strays first, because an upload would move the end of the archive past them (strays.go).
	if err := v.findStrays(ctx); err != nil {
		return err
	}
	if !st.Archives() {
		return nil
	}
	if due, _, err := v.lastDue(ctx); err != nil || due == 0 {
		return err
	}
	if err := v.mayWrite(st); err != nil {
		return err
	}
	// This replica may have missed a trim from before the stream was archived. The catalog does not record such a
	// trim.
	if _, err := v.cfg.Engine.ReadPoint(ctx, st.ID, st.Config); err != nil {
		return err
	}
	v.local, _ = v.cfg.Engine.Tiers.Local(st.ID)
	due, small, err := v.lastDue(ctx)
	if err != nil || due == 0 {
		return err
	}
	x, try := st.Extent(), &v.plan.attempt
	if rest := v.unarchived(); try.entries.First != rest.First || try.entries.Last > rest.Last || try.recovered != st.Config.Recovered {
		*try = attempt{rest, due, st.Config.Recovered}
	}
	names, last, err := v.write(ctx, try.entries, try.due, x.Head, bySizeAndTime)
	if err != nil || len(names) == 0 {
		return v.explainDamage(ctx, err)
	}
	if small {
		v.pace.charge(v.payer())
	}
	v.full = len(names) == objectsPerStep
	return v.commit(ctx, state.StreamArchived{
		Step: state.ArchiveExtended, Location: st.Location.ID, Prev: x.Head,
		Extent: state.Extent{First: names[0].First, Last: last, Head: names[len(names)-1].Sum},
	})
}

// unarchived returns the next run of committed entries that only the members have.
func (v *visit) unarchived() object.Span {
	x := v.stream.Extent()
	return v.firstRun(max(x.Last.ID+1, x.First, v.local.First), v.local.Commit)
}

// lastDue returns the last entry that is due for upload, or 0 if none is. No object should begin after that entry. The
// result small reports that the object will not be full.
func (v *visit) lastDue(ctx context.Context) (due replication.EntryID, small bool, err error) {
	rest, limit := v.unarchived(), v.stream.Local
	if rest.First > rest.Last {
		return 0, false, nil
	}
	if v.holdsUpLoss(rest) {
		return rest.Last, false, nil
	}
	if due, err = v.lastBeyond(rest, int64(v.cfg.ObjectBytes)); err != nil || due > 0 {
		return due, false, err
	}
	if limit.Bytes > 0 {
		due, err = v.lastBeyond(rest, limit.Bytes)
	}
	if err == nil && due == 0 && limit.Age > 0 {
		due, err = v.allIfOlder(ctx, rest, limit.Age)
	}
	if err == nil && due > 0 && !v.pace.allows(v.payer()) {
		due, err = v.allIfOlder(ctx, rest, overdueTicks*v.cfg.Tick)
	}
	return due, true, err
}

// lastBeyond returns the entry before the longest suffix of entries that fits in bytes; 0 if all entries fit.
func (v *visit) lastBeyond(entries object.Span, bytes int64) (replication.EntryID, error) {
	within, err := v.cfg.Engine.Limits.FirstWithinHere(v.id, entries.Last, uint64(bytes))
	if err != nil || within <= entries.First {
		return 0, err
	}
	return within - 1, nil
}

// allIfOlder returns entries.Last if the first of the entries is older than age. Otherwise it returns 0.
func (v *visit) allIfOlder(ctx context.Context, entries object.Span, age time.Duration) (replication.EntryID, error) {
	oldest := engine.ReadRequest{Stream: v.id, Config: v.stream.Config, From: entries.First, To: entries.First}
	young, err := v.cfg.Engine.FirstSince(ctx, oldest, v.cfg.Engine.TimeOfDay(time.Now()).Add(-age).UnixMicro())
	if err != nil || young == entries.First {
		return 0, err
	}
	return entries.Last, nil
}

// division says where objects end.
type division int

const (
	bySizeAndTime division = iota // see object.MaxPeriod
	bySize                        // for a repair, which has to reproduce the longer objects of release 0.7 too
)

// write uploads a prefix of entries as objects, and verifies them. prev is the checksum of the preceding object. No
// object begins after the entry whose id is the parameter due. write returns the objects' names and their last entry.
func (v *visit) write(
	ctx context.Context, entries object.Span, due replication.EntryID, prev uint64, divide division,
) (names []object.Name, last engine.Mark, err error) {
	st := v.stream
	if err := st.Folder.Check(ctx); err != nil {
		return nil, last, err
	}
	if last, err = v.before(ctx, entries.First); err != nil {
		return nil, last, err
	}
	scan, err := v.cfg.Engine.Read(ctx, engine.ReadRequest{Stream: st.ID, Config: st.Config, From: entries.First, To: entries.Last, Once: true})
	if err != nil {
		return nil, last, err
	}
	defer scan.Close()
	source := &lookahead{Scanner: scan}
	storing, live := errgroup.WithContext(ctx)
	for last.ID < due && len(names) < objectsPerStep {
		held, release, err := v.objects.hold(live)
		if err != nil {
			return nil, last, cmp.Or(storing.Wait(), err)
		}
		w := object.NewWriter(object.Header{
			Stream: st.ID, Recovered: uint64(st.Config.Recovered), Prev: prev,
			Before: object.Mark{Position: last.Position, AppendedAt: last.AppendedAt},
		}, v.cfg.FrameBytes)
		if last, err = v.fill(held, w, source, divide); err != nil {
			release()
			return nil, last, cmp.Or(storing.Wait(), err)
		}
		name, data := w.Finish()
		names, prev = append(names, name), name.Sum
		v.noteLeftovers(name)
		storing.Go(func() error {
			defer release()
			return v.store(held, st, name, data)
		})
	}
	if err := storing.Wait(); err != nil {
		return nil, last, err
	}
	v.verified = append(v.verified, names...)
	return names, last, v.awaitListed(ctx, st, names)
}

// before returns the Mark of entry id-1, which describes that entry without its data. The members must have entry id.
func (v *visit) before(ctx context.Context, id replication.EntryID) (engine.Mark, error) {
	st := v.stream
	if last := st.Extent().Last; last.ID+1 == id {
		return last, nil
	}
	if lost, ok := st.Lost().At(id - 1); ok {
		return lost.End(), nil
	}
	if id > max(v.local.First, st.Extent().First) {
		one := engine.ReadRequest{Stream: st.ID, Config: st.Config, From: id - 1, To: id - 1}
		scan := v.cfg.Engine.ReadWithin(one, v.local)
		defer scan.Close()
		if !scan.Next(ctx) {
			return engine.Mark{}, cmp.Or[error](scan.Err(), state.ErrMovedOn)
		}
		return markOf(scan.Entry()), nil
	}
	e, err := v.cfg.Engine.Tiers.Before(ctx, st.ID, st.Config, id)
	return markOf(&e), err
}

func markOf(e *replication.Entry) engine.Mark {
	return engine.Mark{Position: e.Position(), Term: e.Term, AppendedAt: e.AppendedAt}
}

// lookahead is a scan that can return its current entry once more.
type lookahead struct {
	engine.Scanner
	again bool
}

func (l *lookahead) Next(ctx context.Context) bool {
	if l.again {
		l.again = false
		return true
	}
	return l.Scanner.Next(ctx)
}

// fill adds whole groups of entries to an object until it is full or the scan ends, and returns the last entry.
func (v *visit) fill(ctx context.Context, w *object.Writer, scan *lookahead, divide division) (last engine.Mark, err error) {
	whole := false
	for (!whole || w.Size() < v.cfg.ObjectBytes) && scan.Next(ctx) {
		if divide == bySizeAndTime && w.Period.EndsBefore(scan.Entry()) {
			scan.again = true
			break
		}
		if err := w.Add(scan.Entry()); err != nil {
			return last, err
		}
		last, whole = markOf(scan.Entry()), scan.Entry().GroupEnd
		whole = whole || v.stream.Lost().Has(last.ID+1) // the rest of the group is lost
	}
	if scan.Err() == nil && !whole { // the commit always ends a group, so a recovery must have intervened
		return last, state.ErrMovedOn
	}
	return last, scan.Err()
}

// store writes an object, and has another node read it back (A2).
func (a *Archiver) store(ctx context.Context, st *archive.Stream, name object.Name, data []byte) error {
	if err := st.Folder.Put(ctx, name, data); err != nil {
		return err
	}
	return a.cfg.Archive.Verify(ctx, st, name)
}

// awaitListed waits until the store lists the named objects, so that readers can find them.
func (v *visit) awaitListed(ctx context.Context, st *archive.Stream, names []object.Name) error {
	if len(names) == 0 {
		return nil
	}
	return v.untilListed(ctx, st, func() error {
		listed, err := st.Folder.ListWithin(ctx, object.Span{First: names[0].First, Last: names[len(names)-1].Last})
		v.noteLeftovers(listed.Names...)
		if err == nil && slices.ContainsFunc(names, func(n object.Name) bool { return !slices.Contains(listed.Names, n) }) {
			return archive.ErrNotListed
		}
		return cmp.Or(err, v.contestStrays(ctx, listed.Names))
	})
}

// writePages adds pages to the stream's manifest, once there are enough new objects.
func (v *visit) writePages(ctx context.Context) error {
	revision := v.stream.Archived.Revision
	if v.plan.paged == revision || !v.isRecorded() {
		return nil
	}
	done, err := v.cfg.Archive.WritePages(ctx, v.stream)
	if done {
		v.plan.paged = revision
	}
	return err
}
