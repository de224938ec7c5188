package archiver

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// visit is one member's work on one stream's archive, which takes a few seconds.
type visit struct {
	*Archiver
	id   replication.StreamID
	plan *schedule // nil for a visit that only checks the archive

	// The method look sets the following fields.
	snapshot *state.Snapshot
	stream   *archive.Stream // nil if no work can be done on the stream now
	local    engine.Bounds

	verified []object.Name // the objects that were read back during this run
	worked   bool          // this run has changed something
	full     bool          // this run has uploaded as many objects as a run may
}

// run takes each step once. A step that fails does not keep the others from making progress.
func (v *visit) run(ctx context.Context) (failed error) {
	v.verified, v.worked, v.full = nil, false, false
	for _, step := range []func(context.Context) error{v.upload, v.move, v.pacedRecord, v.evict, v.writePages, v.removeLeftovers} {
		if err := v.look(ctx); v.stream == nil {
			return cmp.Or(failed, err)
		}
		err := step(ctx)
		v.noteDamage(err)
		failed = cmp.Or(failed, err)
	}
	return failed
}

// look reloads the stream's current state from the catalog and the local replica.
func (v *visit) look(ctx context.Context) (err error) {
	v.snapshot, v.stream = v.cfg.Catalog.Snapshot(), nil
	v.local, _ = v.cfg.Engine.Tiers.Local(v.id)
	d, _ := v.snapshot.StreamByID(v.id)
	if d.Archived == nil || d.IsRecovering() {
		return nil
	}
	if d.Config.Has(v.cfg.Self) && v.local.First < d.Archived.First { // a trim has not reached the members
		if err := v.cfg.Engine.Tiers.Evict(ctx, engine.TrimRequest{Stream: d.ID, Config: d.Config, First: d.Archived.First}); err != nil {
			return err
		}
	}
	if _, ok := v.snapshot.LocationOf(d); ok {
		v.stream, err = v.cfg.Archive.Stream(ctx, v.snapshot, d)
	}
	return err
}

func (v *visit) noteDamage(err error) { v.cfg.Archive.NoteDamage(v.id, err) }

// commit records a completed step in the catalog.
func (v *visit) commit(ctx context.Context, step state.StreamArchived) error {
	step.ID, step.Recovered = v.id, v.stream.Config.Recovered
	_, err := v.cfg.Catalog.Propose(ctx, "archive", &step)
	v.worked = v.worked || err == nil
	return err
}

// isRecorded reports whether the archive has the stream's present record.
func (v *visit) isRecorded() bool { return hasPresentRecord(v.stream) }

func hasPresentRecord(st *archive.Stream) bool {
	a := st.Archived
	return a.Recorded == a.Revision && a.RecordedAt == st.Location.ID
}

// record writes the stream's record to the archive, unless the archived record is up to date.
func (v *visit) record(ctx context.Context) error {
	st := v.stream
	if st.Archived.Last.ID == 0 || v.isRecorded() {
		return nil
	}
	records, m, err := v.putRecord(ctx)
	if err != nil {
		return err
	}
	v.noteDamage(st.CheckHoles(m, archive.SpanOf(st.Extent())))
	revision := st.Archived.Revision
	err = v.commit(ctx, state.StreamArchived{Step: state.ArchiveRecorded, Revision: revision, Location: st.Location.ID, Bytes: m.Bytes()})
	if err != nil {
		return err
	}
	return records.RemoveBefore(ctx, revision, v.cfg.Archive.Ownership.MayDelete(v.snapshot.Archive(), st.Location))
}

// putRecord writes the stream's record. It returns the stream's records on the cluster's line of timelines, and the
// stream's outline.
func (v *visit) putRecord(ctx context.Context) (_ archive.History, outline object.Manifest, err error) {
	st, record := v.stream, archive.RecordOf(v.snapshot, v.stream.Desc)
	line := v.cfg.Archive.Ownership.Access(st.Location).Line
	if err := v.mayWrite(st); err != nil || line.Last() != record.Timeline {
		return archive.History{}, nil, cmp.Or[error](err, state.ErrMovedOn)
	}
	if err := cmp.Or(v.advance(ctx, v.snapshot, record.Revision), st.Folder.Check(ctx)); err != nil {
		return archive.History{}, nil, err
	}
	if outline, err = v.cfg.Archive.Outline(ctx, st); err != nil {
		return archive.History{}, nil, err
	}
	record.SetChains(outline)
	var records archive.Records
	err = v.untilListed(ctx, st, func() (err error) {
		records, err = st.Folder.PutRecord(ctx, record)
		return err
	})
	return records.On(line), outline, err
}

// untilListed calls the given function repeatedly, for a limited time, as long as the function reports that the store
// does not list a new object yet. After a success it checks the archive again, because an unmounted directory also
// accepts files and lists them.
func (a *Archiver) untilListed(ctx context.Context, st *archive.Stream, try func() error) error {
	delay := backoff.Delay{Min: a.cfg.Tick / 8, Max: idleTicks * a.cfg.Tick}
	for end := time.Now().Add(standbyTicks * a.cfg.Tick); ; {
		err := try()
		if err == nil {
			return st.Folder.Check(ctx)
		}
		if !errors.Is(err, archive.ErrNotListed) || time.Now().After(end) || !backoff.Sleep(ctx, delay.Next()) {
			return err
		}
	}
}

// mayWrite returns an error unless the cluster may write at the location of st (A7, A8).
func (v *visit) mayWrite(st *archive.Stream) error {
	return v.cfg.Archive.Ownership.CheckWrite(v.snapshot.Archive(), st.Location)
}
