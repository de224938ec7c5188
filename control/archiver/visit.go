package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// visit is some seconds of one member's work on a stream.
type visit struct {
	*Archiver
	id   replication.StreamID
	plan *schedule // nil if it only looks

	// These are set by look.
	snapshot *state.Snapshot
	stream   *archive.Stream // nil if nothing can be done for it
	local    engine.Bounds

	verified []object.Name // the objects that were read back during this run
	worked   bool          // this run has changed something
	full     bool          // it has uploaded as much as a run may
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

// look takes the stream's present state.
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

func (v *visit) noteDamage(err error) {
	if damage, ok := errors.AsType[*archive.DamageError](err); ok {
		v.cfg.Archive.Findings.Set(v.id, archive.Damaged, damage)
	}
}

// commit enters a step into the catalog.
func (v *visit) commit(ctx context.Context, step state.StreamArchived) error {
	step.ID, step.Recovered = v.id, v.stream.Config.Recovered
	_, err := v.cfg.Catalog.Propose(ctx, "archive", &step)
	v.worked = v.worked || err == nil
	return err
}

// isRecorded reports whether the archive has the stream's present record.
func (v *visit) isRecorded() bool {
	a := v.stream.Archived
	return a.Recorded == a.Revision && a.RecordedAt == v.stream.Location.ID
}

// record writes the stream's record if that has changed.
func (v *visit) record(ctx context.Context) error {
	st := v.stream
	if st.Archived.Last.ID == 0 || v.isRecorded() {
		return nil
	}
	if err := v.mayWrite(st); err != nil { // a recovery of another cluster would take this record for its own
		return err
	}
	if err := st.Folder.Check(ctx); err != nil {
		return err
	}
	var records archive.Records
	err := v.untilListed(ctx, st, func() (err error) {
		records, err = st.Folder.PutRecord(ctx, archive.RecordOf(v.snapshot, st.Desc), v.standing())
		return err
	})
	if err != nil {
		return err
	}
	if err := v.checkNewest(ctx, records); err != nil {
		return err
	}
	if records.Dropped {
		if err := v.unmarkDropped(ctx); err != nil {
			return err
		}
	}
	m, err := v.cfg.Archive.Outline(ctx, st)
	if err != nil {
		return err
	}
	if holes := m.Holes(archive.SpanOf(st.Extent())); holes != nil {
		v.noteDamage(st.Folder.Missing(holes[0]))
	}
	revision := st.Archived.Revision
	err = v.commit(ctx, state.StreamArchived{Step: state.ArchiveRecorded, Revision: revision, Location: st.Location.ID, Bytes: m.Bytes()})
	if err != nil {
		return err
	}
	if v.standing() == archive.Owned {
		return records.Remove(ctx, 0, revision)
	}
	v.plan.firstRecord = cmp.Or(v.plan.firstRecord, revision)
	return records.Remove(ctx, v.plan.firstRecord+1, revision) // the others may be the original's too
}

// checkNewest returns an error if a record that this catalog has not made outranks its own. A recovery or a restore would
// follow that one, so no entry may be evicted.
func (v *visit) checkNewest(ctx context.Context, records archive.Records) error {
	if records.After(v.stream.Archived.Revision) == "" {
		return nil
	}
	s, err := v.cfg.Catalog.Refresh(ctx)
	if err != nil {
		return err
	}
	if d, _ := s.StreamByID(v.id); d.Archived != nil && records.After(d.Archived.Revision) != "" {
		return fmt.Errorf("%s is from a copy of this cluster, or from before a rollback: move the archive to a new location",
			records.After(d.Archived.Revision))
	}
	return nil
}

// unmarkDropped removes the mark of a DROP that a recovery of the catalog has undone. A restore would skip the stream.
func (v *visit) unmarkDropped(ctx context.Context) error {
	s, err := v.cfg.Catalog.Refresh(ctx)
	if err != nil || !s.Has(v.id) {
		return err
	}
	return v.stream.Folder.UnmarkDropped(ctx)
}

// untilListed repeats try for a while, as long as the store lists a new object late. Then it checks the archive
// again: a directory that was unmounted meanwhile takes files too, and lists them.
func (v *visit) untilListed(ctx context.Context, st *archive.Stream, try func() error) error {
	delay := backoff.Delay{Min: v.cfg.Tick / 8, Max: idleTicks * v.cfg.Tick}
	for end := time.Now().Add(standbyTicks * v.cfg.Tick); ; {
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

func (v *visit) standing() archive.Standing {
	return v.cfg.Archive.Ownership.Standing(v.stream.Location)
}
