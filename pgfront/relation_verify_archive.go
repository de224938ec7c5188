package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/scrub"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// verifyArchiveRelation is what this node finds out about the archived entries of a stream, object by object:
// walle.verify_archive('stream').
type verifyArchiveRelation struct{ stream *streamRelation }

var verifyArchiveDesc = &relation.Desc{
	Schema: schemaWalle, Name: "verify_archive", Kind: relation.KindView, Columns: verifyDesc.Columns,
	EntryID: -1, AppendedAt: -1,
}

// VerifiedArchive implements relation.Verifier.
func (r *streamRelation) VerifiedArchive() relation.Relation { return &verifyArchiveRelation{r} }

func (r *verifyArchiveRelation) Desc() *relation.Desc { return verifyArchiveDesc }

func (r *verifyArchiveRelation) Scan(ctx context.Context, _ relation.ScanSpec) (relation.Rows, error) {
	if err := r.stream.MayStill(); err != nil {
		return nil, err
	}
	failed := func(ctx context.Context, err error) error {
		return ended(ctx, wholeStreamError(err, r.stream.Planned().Name))
	}
	audit, err := r.stream.session.server.cfg.Archive.Audit(ctx, r.stream.Planned().ID)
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
			if !r.stream.session.out.seesStore() {
				run.Err = archive.PublicDamage(found.Damage)
			}
		}
		return run, ok, nil
	}}, nil
}

// wholeStreamError is engine.Named for work in which a failure of the archive concerns no entry in particular.
func wholeStreamError(err error, stream string) error {
	if failed := archive.Failure(err); failed != nil {
		return pgerror.Newf(pgerrcode.IOError, "could not %s stream \"%s\"", failed.Op, stream).
			WithDetail("%s", failed.Detail).WithHint("%s", failed.Hint)
	}
	return engine.Named(err, stream)
}
