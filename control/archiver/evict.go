package archiver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// evict deletes archived entries from the members, whole objects at a time (A2). It checks the local limits without
// asking a majority or waiting for an agreed clock. An early eviction does no harm, because the entries stay readable
// in the archive.
func (v *visit) evict(ctx context.Context) error {
	st := v.stream
	both := v.alsoLocal()
	if both.First > both.Last || !v.isRecorded() || !st.Archives() && both.First > st.Archived.Floor.ID {
		return nil
	}
	if _, pending := v.cfg.Catalog.Snapshot().PendingChange(st.ID); pending {
		return nil // members that do not know that the stream is archived would mistake an eviction for a trim
	}
	m, err := v.cfg.Archive.ManifestStart(ctx, st, both, 2*objectsPerStep)
	if err != nil {
		return err
	}
	due, err := v.dueObjects(ctx, m.Within(both), v.holdsUpLoss(both))
	switch holes := m.Holes(both); {
	case holes != nil:
		return v.repair(ctx, m, st.Folder.Missing(holes[0]))
	case err != nil || len(due) == 0:
		return err
	}
	if err := v.mayWrite(st); err != nil || v.rivalMayBeDeleting() {
		return err
	}
	if err := v.compareChain(ctx, due[len(due)-1]); err != nil {
		return err
	}
	first, err := v.readBack(ctx, due)
	if first > 0 {
		if err := v.repairRecord(ctx); err != nil { // without the record, no restore would find the entries
			return err
		}
		err = cmp.Or(v.cfg.Engine.Tiers.Evict(ctx, engine.TrimRequest{Stream: st.ID, Config: st.Config, First: first}), err)
		v.worked = true
	} else if damage, ok := errors.AsType[*archive.DamageError](err); ok {
		return v.repair(ctx, m, damage)
	}
	return err
}

// rivalMayBeDeleting reports whether a rival cluster may still be in a round of deletions that began before this
// cluster announced its timeline. Such a round could delete an object just after this node has read it back.
func (v *visit) rivalMayBeDeleting() bool {
	return v.stream.Contested && time.Since(v.cfg.Archive.Ownership.Access(v.stream.Location).Since) < roundTicks*v.cfg.Tick
}

// alsoLocal returns the first run of archived entries that are not evicted.
func (v *visit) alsoLocal() object.Span {
	x := v.stream.Extent()
	return v.firstRun(max(x.First, v.local.First), x.Last.ID)
}

// dueObjects returns the leading objects of m whose entries should be evicted. If all is true, the local limits do not
// matter. Objects from before a recovery are always due, because the survivors may have gaps there that no replica can
// fill.
func (v *visit) dueObjects(ctx context.Context, m object.Manifest, all bool) (due object.Manifest, err error) {
	limit, now := v.stream.Local, v.cfg.Engine.Limits.ExpiryTime(ctx)
	var within replication.EntryID
	if limit.Bytes > 0 {
		within, err = v.cfg.Engine.Limits.FirstWithinHere(v.id, v.local.Commit, uint64(limit.Bytes))
	}
	for _, n := range m[:min(len(m), 2*objectsPerStep)] {
		old := limit.Age > 0 && now.Sub(time.UnixMicro(n.Until)) > limit.Age
		if !all && !old && n.First >= within && n.Last > v.stream.Archived.Floor.ID {
			break
		}
		due = append(due, n)
	}
	return due, err
}

// compareChain returns an error unless the last entry of an object has the same chain checksum as that entry on the
// members. The chain covers all earlier entries too.
//
// An upload makes the same check. But after a recovery, the catalog may have learned of the object from the stream's
// record, and not from an upload of this cluster.
func (v *visit) compareChain(ctx context.Context, n object.Name) error {
	st := v.stream
	scan, err := v.cfg.Engine.Read(ctx, engine.ReadRequest{Stream: st.ID, Config: st.Config, From: n.Last, To: n.Last, NoData: true})
	if err != nil {
		return err
	}
	defer scan.Close()
	if !scan.Next(ctx) {
		return cmp.Or[error](scan.Err(), state.ErrMovedOn)
	}
	if scan.Entry().Chain != n.Chain {
		return st.Folder.Foreign(n)
	}
	return nil
}

// readBack verifies objects in order, and returns the id of the entry after the last intact one. It returns 0 if the
// first object is not intact. The objects may have been written long ago, and removed or altered since.
func (v *visit) readBack(ctx context.Context, objects object.Manifest) (next replication.EntryID, err error) {
	for _, n := range objects {
		if !slices.Contains(v.verified, n) {
			if err := v.check(ctx, n); err != nil {
				return next, err
			}
		}
		next = n.Last + 1
	}
	return next, nil
}

// check reads a whole object.
func (v *visit) check(ctx context.Context, n object.Name) error {
	ctx, release, err := v.objects.hold(ctx)
	if err != nil {
		return err
	}
	defer release()
	f := v.stream.Folder
	return f.OrRemainder(ctx, n, v.stream.Extent().First, func(n object.Name) error { return f.ReadBack(ctx, n) })
}
