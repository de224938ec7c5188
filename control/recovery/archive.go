package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A recovered catalog may have missed that entries were archived and evicted, even that a stream was archived at all. It
// would take them for trimmed. So no stream resumes before the archive's records have been read (archive's rule A6).

// survey has the lists of records at all locations of the archive.
type survey []surveyed

type surveyed struct {
	at      state.LocationID
	root    archive.Root
	records map[replication.StreamID]archive.Records
	dispute string // see Root.Dispute
	own     state.Branches
}

// newest reads the last record of a stream. It is zero if there is none, or if it is from before the catalog's branch or
// from another branch (A9).
func (l surveyed) newest(ctx context.Context, id replication.StreamID) (_ archive.Record, exists bool, err error) {
	record, exists, err := l.records[id].Newest(ctx)
	if !l.own.MayLeadTo(record.Branches) {
		record = archive.Record{}
	}
	return record, exists, err
}

func needsSurvey(d state.Desc) bool { return d.Recovering.Stale() && d.Consumer == nil }

// recorded returns what the archive adds to d, or nil; ok is false if the recovery has to wait for the store.
func (r *Recoverer) recorded(
	ctx context.Context, d state.Desc, copies state.Remains, surveyed func() (survey, error),
) (missed *state.Recorded, ok bool) {
	if !needsSurvey(d) {
		return nil, true
	}
	found, err := surveyed()
	if err != nil {
		r.noteWait(ctx, 0, err)
		return nil, false
	}
	missed, err = found.missedBy(ctx, d)
	r.noteWait(ctx, d.ID, err)
	if missed == nil {
		return nil, err == nil
	}
	chain, compared := r.ownChain(ctx, d, copies, missed)
	if compared && chain != missed.Last.Chain {
		r.cfg.Logger.Warn("a recovery ignores a record that another copy of the cluster has written", "stream", d.Name, "entry", missed.Last.ID)
		return nil, r.contest(ctx, missed.Location) == nil
	}
	if at, _ := r.cfg.Catalog.Snapshot().Archive().Location(missed.Location); r.cfg.Archive.Ownership.Establish(ctx, at) < archive.Owned {
		r.cfg.Logger.Warn("a recovery takes a record from an archive that this cluster does not own",
			"stream", d.Name, "first_entry", missed.First, "last_archived_entry", missed.Last.ID)
		missed.Unproven = max(missed.First, 1) - 1 // a chain does not tell whose trim it is
		if !compared {
			missed.Unproven = max(missed.Unproven, missed.Last.ID)
		}
	}
	return missed, true
}

// ownChain returns the chain that the catalog or a survivor has for the last entry of a record, if any can tell.
func (r *Recoverer) ownChain(ctx context.Context, d state.Desc, copies state.Remains, record *state.Recorded) (_ replication.Chain, known bool) {
	last := record.Last.ID
	if own := d.Extent().Last; own.ID == last && d.Config.Recovered == record.Recovered {
		return own.Chain, true
	}
	for _, n := range slices.Sorted(maps.Keys(copies)) {
		has := func(c engine.Copy) bool { // with another recovery behind it, a copy may rightly have another entry
			return c.Usable() && c.Config.Recovered == record.Recovered && c.First <= last && last <= c.Commit
		}
		if slices.ContainsFunc(copies[n], has) {
			if chain, err := r.cfg.Engine.Tiers.ChainOn(ctx, n, d.ID, last); err == nil {
				return chain, true
			}
		}
	}
	return 0, false
}

// doubt is a question about the records that only an operator can answer.
type doubt struct {
	error
	contested state.LocationID // where objects may be those of another history; 0 if nowhere
}

// askOperator reports a doubt. The other history's objects will outlast its records, so the catalog learns of them first.
func (r *Recoverer) askOperator(ctx context.Context, id replication.StreamID, open *doubt) {
	if r.contest(ctx, open.contested) == nil { // otherwise the next turn tries again
		r.cfg.Archive.Findings.Set(id, archive.Undecided, open)
	}
}

// contest records that a location may have objects of another history.
func (r *Recoverer) contest(ctx context.Context, at state.LocationID) (err error) {
	if at > r.cfg.Catalog.Snapshot().Archive().Contested {
		_, err = r.cfg.Catalog.Propose(ctx, "archive", &state.ArchiveChanged{Action: state.Contest, Location: state.Location{ID: at}})
	}
	return err
}

// noteWait reports why the recovery of a stream has to wait, or that of all streams if id is 0.
func (r *Recoverer) noteWait(ctx context.Context, id replication.StreamID, err error) {
	if open, ok := errors.AsType[*doubt](err); ok {
		r.askOperator(ctx, id, open)
	} else if err != nil && ctx.Err() == nil {
		r.cfg.Archive.Findings.Set(0, archive.Unreachable, fmt.Errorf("the recovery waits for the archive: %w", err))
	}
}

func (r *Recoverer) surveyArchive(ctx context.Context, s *state.Snapshot) (found survey, err error) {
	for _, at := range s.Archive().Locations {
		root, err := r.cfg.Archive.Root(ctx, at)
		if err != nil {
			return nil, err
		}
		if err := root.Check(ctx); err != nil {
			return nil, err
		}
		records, err := root.AllRecords(ctx)
		if err != nil {
			return nil, err
		}
		dispute, err := root.Dispute(ctx)
		if err != nil {
			return nil, err
		}
		if err := checkNoLaterLocation(ctx, root, s.Archive()); err != nil {
			return nil, err
		}
		if err := root.Check(ctx); err != nil { // it may have been unmounted meanwhile, and then lists nothing
			return nil, err
		}
		found = append(found, surveyed{at.ID, root, records, dispute, s.Archive().Branches})
	}
	return found, nil
}

// checkNoLaterLocation returns a doubt if the cluster may have moved on to a location that its catalog lacks.
func checkNoLaterLocation(ctx context.Context, root archive.Root, a *state.Archive) error {
	if blank, err := root.IsBlank(ctx); err != nil {
		return err
	} else if blank {
		return &doubt{error: fmt.Errorf("%s has nothing of this cluster: set the location to which the archive has moved, "+
			"or an empty one to give its entries up, with ALTER CLUSTER and FORCE", root.Store)}
	}
	note, err := root.MovedTo(ctx)
	if err != nil || note.Address == "" || slices.ContainsFunc(a.Locations, note.Names) || !a.Branches.MayLeadTo(note.Branches) {
		return err
	}
	return &doubt{error: fmt.Errorf("%s says that the archive has moved to %v, which may have later entries: "+
		"set that location with ALTER CLUSTER, or remove the file to give them up", note.Address, note)}
}

// lostBy lists the streams with a record that a recovered catalog lacks, unless they were dropped.
func (found survey) lostBy(ctx context.Context, s *state.Snapshot) (ids []replication.StreamID) {
	for _, location := range found {
		for id := range location.records {
			_, dropped := s.GarbageOf(id)
			if !s.MayHaveLost(id) || dropped || slices.ContainsFunc(found, func(l surveyed) bool { return l.records[id].Dropped }) {
				continue
			}
			// If the record cannot be read, the stream waits for it like any other.
			if record, exists, _ := location.newest(ctx, id); !exists || record.Revision > 0 {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// missedBy returns what the newest record of d adds to the catalog, or nil.
func (found survey) missedBy(ctx context.Context, d state.Desc) (*state.Recorded, error) {
	a := cmp.Or(d.Archived, &state.Archived{Extent: d.Extent()})
	var newest archive.Record
	var from surveyed
	missing := a.Recorded > 0
	for _, location := range found {
		record, exists, err := location.newest(ctx, d.ID)
		if err != nil {
			return nil, err
		}
		missing = missing && !exists
		if exists && record.Revision >= newest.Revision {
			newest, from = record, location
		}
	}
	switch {
	case missing:
		return nil, found.checkNothingFollows(ctx, d)
	case newest.Revision == 0 || newest.Recovered < d.Config.Recovered: // the ids of such a record may have been issued again
		return nil, nil
	case newest.Recovered == d.Config.Recovered && (newest.Last.ID < a.Last.ID || newest.Last == a.Last && newest.Revision <= a.Revision):
		return nil, nil
	case from.dispute != "":
		return nil, &doubt{contested: from.at, error: fmt.Errorf("two histories of this cluster have used the archive, "+
			"and %s may be of the other one: remove the records and signatures of that history, until %s is gone",
			from.records[d.ID].After(0), from.dispute)}
	case from.records[d.ID].Unconfirmed() != "":
		return nil, &doubt{contested: from.at, error: fmt.Errorf("a clone may have written the record of the entries %d to %d, "+
			"at the time given in %s. If this cluster was running then, remove that file. If a clone was, remove the record, "+
			"which has the same name without \".unconfirmed\"", newest.First, newest.Last.ID, from.records[d.ID].Unconfirmed())}
	}
	if newest.Recovered == d.Config.Recovered {
		newest.First = max(newest.First, a.First)
	}
	return newest.Recorded(from.at), nil
}

// checkNothingFollows returns an error if a stream whose record is gone has objects that the catalog does not know.
func (found survey) checkNothingFollows(ctx context.Context, d state.Desc) error {
	for _, location := range found {
		later, err := location.root.Folder(d.ID).List(ctx, d.Archived.Last.ID+1)
		if err != nil {
			return err
		}
		for _, n := range later.Names {
			if n.Recovered >= d.Config.Recovered {
				return &doubt{error: fmt.Errorf("the record of stream %q is missing from %s, which has entries after %d: put the record back, "+
					"or remove those objects to give them up", d.Name, location.root.Store, d.Archived.Last.ID)}
			}
		}
	}
	return nil
}
