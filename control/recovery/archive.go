package recovery

import (
	"cmp"
	"context"
	"fmt"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/catalog/state"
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
}

func needsSurvey(d state.Desc) bool { return d.Recovering.Stale() && d.Consumer == nil }

// withArchive returns d with all its archived entries; ok is false if the recovery has to wait for the store.
func (r *Recoverer) withArchive(ctx context.Context, d state.Desc, surveyed func() (survey, error)) (_ state.Desc, ok bool) {
	if !needsSurvey(d) {
		return d, true
	}
	found, err := surveyed()
	if err == nil {
		d, err = found.complete(ctx, d)
	}
	if err != nil && ctx.Err() == nil {
		r.cfg.Archive.Findings.Set(0, archive.Unreachable, fmt.Errorf("the recovery waits for the archive: %w", err))
	}
	return d, err == nil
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
		if err := root.Check(ctx); err != nil { // it may have been unmounted meanwhile, and then lists nothing
			return nil, err
		}
		found = append(found, surveyed{at.ID, root, records})
		for id, listed := range records {
			if s.MayHaveLost(id) && !listed.Dropped {
				r.cfg.Logger.Warn("the archive has a stream that the recovered catalog lacks: use walle restore", "stream", id, "archive", at.URL)
			}
		}
	}
	return found, nil
}

// complete returns d with what its newest record adds to the catalog.
func (found survey) complete(ctx context.Context, d state.Desc) (state.Desc, error) {
	a := *cmp.Or(d.Archived, &state.Archived{Extent: d.Extent()})
	var newest archive.Record
	for _, location := range found {
		record, ok, err := location.records[d.ID].Newest(ctx)
		if err != nil {
			return d, err
		}
		if ok && record.Revision >= newest.Revision {
			newest, a.Location = record, location.at
		}
	}
	if newest.Revision == 0 && a.Recorded > 0 {
		return d, found.checkNothingFollows(ctx, d)
	}
	// A record from before a recovery that the catalog knows may have ids that were issued again.
	if newest.Revision == 0 || newest.Recovered < d.Config.Recovered || newest.Recovered == d.Config.Recovered && newest.Last.ID < a.Last.ID {
		return d, nil
	}
	if newest.Recovered == d.Config.Recovered {
		newest.First = max(newest.First, a.First)
	}
	a.Extent, a.CopiedTo, d.Archived = newest.Extent, 0, &a
	return d, nil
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
				return fmt.Errorf("the record of stream %q is missing from %s, which has entries after %d: put the record back, "+
					"or remove those objects to give them up", d.Name, location.root.Store, d.Archived.Last.ID)
			}
		}
	}
	return nil
}
