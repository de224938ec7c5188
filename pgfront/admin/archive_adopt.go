package admin

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// AdoptArchiveStmt is ADOPT ARCHIVE [FORCE].
type AdoptArchiveStmt struct {
	sql.Source
	Force bool
}

func (stmt *AdoptArchiveStmt) Parse(p *sql.Parser) { stmt.Force = p.Maybe("force") }
func (*AdoptArchiveStmt) Object() string           { return "" }

// AdoptArchive runs ADOPT ARCHIVE.
func AdoptArchive(ctx context.Context, s Session, stmt *AdoptArchiveStmt) error {
	abandoned, err := s.Cluster().Archive.Ownership.Adopt(ctx, stmt.Force)
	for _, id := range abandoned {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "what the other history has archived on timeline %v is given up", id).
			WithHint("walle restore --timeline %v reads it, until this cluster's trims and drops delete its objects.", id))
	}
	failed, unusable := errors.AsType[*archive.SetupError](err)
	dispute, disputed := errors.AsType[*archive.RivalError](err)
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
			WithHint("If that history is not needed any more, use ADOPT ARCHIVE FORCE. " +
				"To keep both, move this cluster's archive with ALTER CLUSTER SET (archive = …).")
	case unusable:
		return pgerror.Newf(pgerrcode.IOError, "node \"%s\" cannot adopt the archive", failed.Node).
			WithDetail("Cause: %s.", strings.TrimSuffix(failed.Err.Error(), ".")).
			WithHint("Repeat the statement once the node can read, write and delete there.")
	}
	return err
}

func isTimeline(opt sql.Option) bool { return opt.Name == "archive_timeline" }

// chooseTimeline runs ALTER CLUSTER SET (archive_timeline = …) [FORCE].
func chooseTimeline(ctx context.Context, s Session, stmt *AlterClusterStmt) error {
	options, sets := stmt.options()
	if !sets || len(options) > 1 {
		return sql.OptionError(stmt, options[0], "option \"archive_timeline\" can only be set, and without other options")
	}
	id, ok := timeline.ParseID(options[0].Value)
	if !ok {
		return sql.InvalidValue(stmt, options[0], "Give a timeline that walle status lists.")
	}
	if err := checkThisCluster(s, stmt, "its archive"); err != nil {
		return err
	}
	err := s.Cluster().Archive.Choose(ctx, id, stmt.Force)
	if errors.Is(err, archive.ErrNotRecovering) || errors.As(err, new(archive.Doubt)) {
		return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "cannot go on with timeline %v", id).
			WithDetail("Cause: %v.", err).WithHint("walle status says when a recovery needs this option.")
	}
	settings := s.Cluster().Catalog.Snapshot().Archive()
	at, _ := settings.Location(settings.Current)
	return explainSetup(at, err)
}
