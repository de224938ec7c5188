package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/walle-log/walle/catalog/state"
)

// DisputeError names a file of another history of the cluster.
type DisputeError struct{ Rival string }

func (e *DisputeError) Error() string {
	return "a copy or an abandoned history of this cluster has written " + e.Rival
}

// FindRival returns the address of a file that another history of the cluster has written at a location; "" if there is
// none (A7). It also returns the signatures that the cluster should remove. It only reads.
func (o *Ownership) FindRival(ctx context.Context, a *state.Archive, at state.Location) (rival string, obsolete []Signature, err error) {
	root, err := o.service.Root(ctx, at)
	if err != nil {
		return "", nil, err
	}
	err = root.whileMounted(ctx, func() (err error) { // a directory that is not mounted lists nothing
		rival, obsolete, err = o.foreignSignature(ctx, root, at.ID > a.Signed)
		if err != nil || o.CheckWrite(a, at) == nil {
			return err
		}
		record, err := o.foreignRecord(ctx, root, o.Standing(at))
		rival = cmp.Or(record, rival) // deleting a signature must not seem to settle it
		return err
	})
	return rival, obsolete, err
}

// foreignSignature returns the address of a signature that the catalog does not have, and its own earlier ones.
//
// A location that is new to the catalog may have own signatures that it has forgotten, or lost in a recovery. So all
// that are there count as obsolete: a rival that is running answers all the same.
func (o *Ownership) foreignSignature(ctx context.Context, root Root, isNew bool) (address string, obsolete []Signature, err error) {
	listed, err := root.Signatures(ctx)
	if err != nil {
		return "", nil, err
	}
	s, err := o.service.cfg.Catalog.Refresh(ctx) // after the listing, so it has every own number in that
	if err != nil {
		return "", nil, err
	}
	own := s.Archive().Signatures
	for _, signature := range listed {
		switch i := slices.Index(own, signature.Number); {
		case i > 0 || i < 0 && isNew && !signature.Disputed:
			obsolete = append(obsolete, signature)
		case i < 0:
			address = root.SignatureAddress(signature)
		}
	}
	return address, obsolete, nil
}

// foreignRecord returns the address of a record that another history of the cluster has written; "" if there is none.
func (o *Ownership) foreignRecord(ctx context.Context, root Root, standing Standing) (address string, err error) {
	all, err := root.AllRecords(ctx)
	if err != nil {
		return "", err
	}
	s, err := o.service.cfg.Catalog.Refresh(ctx) // after the listing, so it has all that its own records in that have
	if err != nil {
		return "", err
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		foreign, err := isForeign(ctx, s, all[id], standing)
		if foreign || err != nil {
			return all[id].After(0), err
		}
	}
	return "", nil
}

// isForeign reports whether the newest record of a stream says what the catalog has never said. Revisions alone cannot
// tell: each change of the stream raises its own.
func isForeign(ctx context.Context, s *state.Snapshot, records Records, standing Standing) (bool, error) {
	id := records.Folder.Stream
	d, exists := s.StreamByID(id)
	_, dropped := s.GarbageOf(id)
	switch newest := records.After(ImportRevision); {
	case newest == "" || !exists && dropped:
		return false, nil
	case newest == s.Archive().Rival:
		return true, nil
	case d.Archived != nil && records.After(d.Archived.Recorded) == "":
		return false, nil
	}
	r, _, err := records.Newest(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist): // a later one has replaced it
		return false, nil
	case errors.Is(err, errRecordDamaged) && !exists: // nothing would ever replace it
		return records.After(s.Revision()) != "", nil
	case err != nil:
		return false, err
	}
	switch own := d.Archived; {
	case mayBeMissed(s, d, records.Folder.Root) && s.Archive().Branches.MayLeadTo(r.Branches):
		return false, nil
	case !exists:
		// A recovered copy has searched the archive for streams, and recorded them again. Its original may add more.
		afterSearch := standing < Owned && s.Skipped(id) && r.Revision <= uint64(s.SkippedIDs()) && !records.Dropped
		return afterSearch || r.Revision > s.Revision() || !s.Archive().Branches.Before(r.Revision).MayLeadTo(r.Branches), nil
	case own == nil:
		return true, nil
	default:
		first := r.First
		if r.Recovered != d.Config.Recovered { // a recovery undoes the trim of lost entries, but no archived one is lost
			first = min(first, r.Last.ID+1)
		}
		return r.Revision > own.Revision || r.Last.ID > own.Last.ID || first > own.First, nil
	}
}

// mayBeMissed reports whether a recovery has yet to read the records of d, which is zero if the catalog lacks it. But a
// catalog that knew of foreign records has written none since, and must not let the recovery take those.
func mayBeMissed(s *state.Snapshot, d state.Desc, root Root) bool {
	_, searching := s.Searching()
	return (searching || d.Recovering.Stale()) && !root.IsRecord(s.Archive().Rival)
}
