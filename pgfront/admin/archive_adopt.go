package admin

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
)

// AdoptArchiveStmt is ADOPT ARCHIVE.
type AdoptArchiveStmt struct{ sql.Source }

func (*AdoptArchiveStmt) Parse(*sql.Parser) {}
func (*AdoptArchiveStmt) Object() string    { return "" }

// AdoptArchive runs ADOPT ARCHIVE.
func AdoptArchive(ctx context.Context, s Session, _ *AdoptArchiveStmt) error {
	err := s.Cluster().Archive.Ownership.Adopt(ctx)
	failed, unusable := errors.AsType[*archive.SetupError](err)
	dispute, disputed := errors.AsType[*archive.DisputeError](err)
	switch {
	case errors.Is(err, archive.ErrNoArchive):
		return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "%v", err).
			WithHint("Set one with ALTER CLUSTER SET (archive = 's3://bucket/prefix').")
	case errors.Is(err, archive.ErrRecovering):
		return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "%v", err).
			WithHint("walle status shows what it waits for. Repeat the statement afterwards.")
	case disputed:
		return pgerror.Newf(pgerrcode.ObjectInUse, "another history of this cluster has used the archive").
			WithDetail("It has written %s.", dispute.Rival).
			WithHint("Move this cluster's archive with ALTER CLUSTER SET (archive = …). " +
				"If that file is a signature, and its cluster is gone for good, you can delete the file instead.")
	case unusable:
		return pgerror.Newf(pgerrcode.IOError, "node \"%s\" cannot adopt the archive", failed.Node).
			WithDetail("Cause: %s.", strings.TrimSuffix(failed.Err.Error(), ".")).
			WithHint("Repeat the statement once the node can read, write and delete there.")
	}
	return err
}
