package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// This file has the refusals for a stream that belongs to a service: see catalog/state/service.go. FORCE overrides none of
// them. The hint for a held stream recommends FORCE, so people would depose the leader and then corrupt its log.

// hintFreeSpace says how a service gives back space.
const hintFreeSpace = "To free space, let the service trim: Replicate does so after each snapshot, and walle postgres by --keep."

func serviceOption(stmt sql.Statement, opt sql.Option) (string, error) {
	if state.CheckServiceName(opt.Value) != nil {
		return "", sql.InvalidValue(stmt, opt, "Give a name of at most 128 bytes, such as 'seats'. RESET (service) removes it.")
	}
	return opt.Value, nil
}

// CheckClaimant returns an error if a stream belongs to another service than the session does. Some programs stop for
// good at that error, so it never rests on an old catalog if a fresh one can be had.
func CheckClaimant(ctx context.Context, s Session, d state.Desc) error {
	if d.Admits(s.Service()) {
		return nil
	}
	now, exists, err := s.Cluster().Catalog.FindFresh(ctx, d.Ref())
	if err == nil && exists && now.ID == d.ID && now.Admits(s.Service()) {
		return nil
	}
	user, _ := s.Snapshot().Rights().ByOID(s.SessionUser())
	return errOtherService(s, d, "claim", "One entry from another program could stop the service.").
		WithHint("To add an entry, send a request to the service. If this program is part of it, run SET %[1]s = %[2]s first, "+
			"or ALTER ROLE %[3]s SET %[1]s = %[2]s for new sessions.", settings.Service, quote.Literal(d.Service), quote.Name(user.Name))
}

// checkTrimmer returns an error if a stream belongs to another service than the session does.
func checkTrimmer(s Session, d state.Desc) error {
	if d.Admits(s.Service()) {
		return nil
	}
	return errOtherService(s, d, "trim", "A trim could delete the only snapshot or base backup.").
		WithHint(hintFreeSpace+" If this program is part of the service, run SET %s = %s first.", settings.Service, quote.Literal(d.Service))
}

func errOtherService(s Session, d state.Desc, verb, danger string) *pgerror.Error {
	setting := "is not set"
	if s.Service() != "" {
		setting = "is " + quote.Literal(s.Service())
	}
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "only service \"%s\" may %s stream \"%s\"", d.Service, verb, d.Name).
		WithDetail("%s In this session, %s %s.", danger, settings.Service, setting)
}

// checkServiceRetention returns an error if a change of options would leave a service's stream with a retention.
func checkServiceRetention(d state.Desc, change state.Options) error {
	if !d.ExpiresService(change) {
		return nil
	}
	refusal := pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "stream \"%s\" cannot have both a service and a retention", d.Name).
		WithDetail("A retention could delete the service's only snapshot or base backup.")
	if hasLimit(change.Retention) {
		return refusal.WithHint(hintFreeSpace + " With an archive, local_retention and local_bytes move old entries off the nodes.")
	}
	return refusal.WithHint("Run ALTER STREAM %s RESET (retention, retention_bytes) first.", quote.Name(d.Name))
}
