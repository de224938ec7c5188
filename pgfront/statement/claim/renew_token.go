package claim

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// PlanRenew plans RENEW, whose options may be parameters.
func PlanRenew(s *session.Session, stmt *sql.RenewStream, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	if stmt.Options == nil {
		run := func(ctx context.Context) (*session.Result, error) { return renewStream(ctx, s, stmt) }
		return statement.NewFunc(fieldsOfClaim(stmt), run), nil
	}
	for _, opt := range stmt.Options {
		if opt.Name != "token" && opt.Name != "attempt" {
			return nil, sql.OptionError(stmt, opt, fmt.Sprintf("unrecognized option \"%s\" of %s", opt.Name, stmt.Tag()))
		}
	}
	asClaim := &sql.ClaimStream{Source: stmt.Source, Stream: stmt.Stream, Options: stmt.Options}
	renew := func(ctx context.Context, s *session.Session, bound *sql.ClaimStream) (*session.Result, error) {
		if len(bound.Options) == 0 { // all options had null values
			return renewStream(ctx, s, stmt)
		}
		return renewByToken(ctx, s, bound)
	}
	return planClaimOptions(s, asClaim, types, r, renew)
}

// renewByToken renews a claim that another session on this node has made with the same token and attempt. Clients use
// it on slow links, where a RENEW in the claiming session could be stuck behind a large append or result for longer
// than the lease.
func renewByToken(ctx context.Context, s *session.Session, stmt *sql.ClaimStream) (*session.Result, error) {
	desc, err := Find(ctx, s, stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	o, err := readClaimOptions(stmt, desc, s.Access().Role())
	if err != nil {
		return nil, err
	}
	c := s.Node().FindClaim(desc.ID, o.Attempt)
	if c == nil {
		return nil, errNoAttempt(desc, s.Cluster().Node)
	}
	if err := c.Capped(); err != nil {
		return nil, err
	}
	ctx, cancel := s.Node().Bounded(ctx, s.Settings().Timeouts.Append, "renew", desc)
	defer cancel()
	if err := c.Renew(ctx, nil); err != nil { // only a claim's own session can check its permit
		return nil, failure.Ended(ctx, desc.Ref().Named(err))
	}
	return claimResult(ctx, s, stmt, c, desc), nil
}

func errNoAttempt(desc state.Desc, node string) error {
	return pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "stream \"%s\" is not claimed with this token and attempt", desc.Name).
		WithDetail("No session of this role on node \"%s\" has such a claim with a valid lease.", node).
		WithHint("Use the node and role of the claim, or claim again with a greater attempt.")
}
