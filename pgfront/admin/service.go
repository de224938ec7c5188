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

// This file has the checks that protect a stream which belongs to a service: see catalog/state/service.go. FORCE
// overrides none of them. The error for a claimed stream recommends FORCE, so if FORCE worked here, people would
// depose the service's leader and then corrupt its log.

// hintFreeSpace says how a service gives back space.
const hintFreeSpace = "To free space, let the service trim: Replicate does so after each snapshot, and walle postgres by --keep."

func serviceOption(stmt sql.Statement, opt sql.Option) (string, error) {
	if state.CheckServiceName(opt.Value) != nil {
		return "", sql.InvalidValue(stmt, opt, "Give a name of at most 128 bytes, such as 'seats'. RESET (service) removes it.")
	}
	return opt.Value, nil
}

// CheckClaimant returns an error if the stream belongs to a service that the session is not part of. Some programs stop
// permanently on that error, so the error is first confirmed with a fresh catalog, if one is available.
func CheckClaimant(ctx context.Context, s Session, d state.Desc) error {
	if d.Admits(s.Service()) {
		return nil
	}
	now, exists, err := s.Cluster().Catalog.FindFresh(ctx, d.Ref())
	if err == nil && exists && now.ID == d.ID && now.Admits(s.Service()) {
		return nil
	}
	return errOtherService(s, d, "claim", "One entry from another program could stop the service.").
		WithHint("To add an entry, send a request to the service. If this program is part of it, run SET %s = %s first. "+
			"Its connection string or its role can have that setting too.", settings.Service, quote.Literal(d.Service))
}

// checkTrimmer returns an error if the stream belongs to a service that the session is not part of.
func checkTrimmer(s Session, d state.Desc) error {
	if d.Admits(s.Service()) {
		return nil
	}
	return errOtherService(s, d, "trim", "A trim could delete the only snapshot or base backup.").
		WithHint(hintFreeSpace+" If this program is part of the service, run SET %s = %s first.", settings.Service, quote.Literal(d.Service))
}

func errOtherService(s Session, d state.Desc, verb, danger string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "only service \"%s\" may %s stream \"%s\"", d.Service, verb, d.Name).
		WithDetail("%s In this session, %s is %s.", danger, settings.Service, describeService(s.Service()))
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

// checkDeclaration refuses to assign a stream to a service if the stream's program does not seem to declare that
// service. The program's next claim would be refused, which stops some programs permanently. The check can see only
// the last claim, not the standbys.
func checkDeclaration(ctx context.Context, s Session, name, service string) error {
	if service == "" || service == state.NoService || s.Snapshot().ClusterVersion() < state.Version14 {
		return nil
	}
	d, exists, err := s.Cluster().Catalog.Stream(ctx, name)
	// The ALTER itself reports any error.
	if err != nil || !exists || s.MustOwn(d) != nil || d.Shared || d.Service == service {
		return nil
	}
	inspector := s.Cluster().Engine.Status
	reigns, err := inspector.Reigns(ctx, d.ID, d.Config)
	if err != nil {
		return d.Ref().Named(err)
	}
	refusal := pgerror.Newf(pgerrcode.ObjectInUse, "the last claim of stream \"%s\" was not made as service \"%s\"", name, service).
		WithHint("Give every instance the setting %s = %s, restart it, and repeat the statement. "+
			"If all have the setting already, run ALTER STREAM %[3]s SET (service = %[2]s) FORCE.",
			settings.Service, quote.Literal(service), quote.Name(name))
	if len(reigns) > 0 {
		if last := reigns[0]; !(state.Options{Service: service}).Admits(last.Service) {
			return refusal.WithDetail("For writer \"%s\" of role \"%s\", %s was %s. Its next claim would be refused.",
				last.Writer, last.Role, settings.Service, describeService(last.Service))
		}
		return nil
	}
	if writer, led := inspector.CurrentWriter(ctx, d.ID, d.Config); led {
		return refusal.WithDetail("Writer \"%s\" has claimed it before the upgrade, so its setting is not known.", writer.Name)
	}
	return nil
}

func describeService(setting string) string {
	if setting == "" {
		return "not set"
	}
	return quote.Literal(setting)
}
