package verify

import (
	"context"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/relation"
)

// verifyArchiveRelation implements walle.verify_archive('stream'). It checks a stream's archived entries, one object
// at a time.
type verifyArchiveRelation struct {
	stream    *reading.Stream
	archive   *archive.Service
	seesStore func() bool
}

var verifyArchiveDesc = &relation.Desc{
	Schema: "walle", Name: "verify_archive", Kind: relation.KindView, Columns: verifyDesc.Columns,
	EntryID: -1, AppendedAt: -1,
}

// Archive returns walle.verify_archive() of a stream. seesStore reports whether the role may see the archive's address.
func Archive(stream *reading.Stream, a *archive.Service, seesStore func() bool) relation.Relation {
	return &verifyArchiveRelation{stream, a, seesStore}
}

func (r *verifyArchiveRelation) Desc() *relation.Desc { return verifyArchiveDesc }

func (r *verifyArchiveRelation) Scan(ctx context.Context, _ relation.ScanSpec) (relation.Rows, error) {
	if err := r.stream.MayStill(); err != nil {
		return nil, err
	}
	failed := func(ctx context.Context, err error) error {
		return failure.Ended(ctx, failure.WholeStreamError(err, r.stream.Planned().Name))
	}
	audit, err := r.archive.Audit(ctx, r.stream.Planned().ID)
	if err != nil {
		return nil, failed(ctx, err)
	}
	return &verifyRows{next: func(ctx context.Context) (scrub.Run, bool, error) {
		found, ok, err := audit.Next(ctx)
		if err != nil {
			return scrub.Run{}, false, failed(ctx, err)
		}
		run := scrub.Run{First: found.First, Last: found.Last, State: scrub.RunWhole, Chain: found.Chain}
		if found.Damage != nil {
			run.State, run.Err = scrub.RunDamaged, found.Damage
			if !r.seesStore() {
				run.Err = archive.PublicDamage(found.Damage)
			}
		}
		return run, ok, nil
	}}, nil
}
