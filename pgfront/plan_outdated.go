package pgfront

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// A plan is made with this node's catalog, which may lack an ALTER that another node has acknowledged. Before a
// statement reads a stream, it pins the stream: it fixes the range of entries that it is going to read. To do so, it
// asks the stream's members where the stream ends, and their answers also report any such change. So most statements
// need no extra round trip to check their columns:
//
//  1. The statement is planned. The description of its result waits in the output buffer.
//  2. The statement pins its streams, which brings the catalog up to date. Nothing has been read or written yet.
//  3. If the plan has become outdated, the statement is planned, described and started again.
//
// A client that prepares a statement, or binds a portal for later, relies on the columns before step 2. For such a
// client, the members are asked at once.

// pinningPlan returns the part of a plan that pins streams (step 2 above), or nil.
func pinningPlan(plan statement.Plan) statement.Plan {
	switch p := plan.(type) {
	case *statement.Select:
		return p
	case *insert.Plan:
		if p.PinsStreams() {
			return p
		}
	case *declarePlan:
		return pinningPlan(p.query.plan)
	case *executePlan:
		return pinningPlan(p.inner.plan)
	case *copying.Plan:
		if p.Source() != nil {
			return p.Source()
		}
	}
	return nil
}

// learnsColumns reports whether a statement that is being bound may postpone the check of its columns until step 2
// above, where it asks the members for its streams' ends. A linearizable statement may postpone the check only if that
// question is certain to be asked. Above READ COMMITTED it is not: a transaction keeps the range of entries (the pin)
// that an earlier statement has fixed, and does not ask again.
func (s *conversation) learnsColumns(p *prepared) bool {
	if pinningPlan(p.plan) == nil || !s.Reader().ExecuteFollows() {
		return false
	}
	if !p.names.NeedsFreshColumns() {
		return true
	}
	q, isQuery := p.plan.(*statement.Select)
	if !isQuery || p.names.Follows() || s.Settings().Isolation() != "read committed" {
		return false
	}
	return !slices.ContainsFunc(p.deps, func(d session.Dependency) bool { return !q.Prepared.HasTable(session.StreamOID(d.ID)) })
}

// askMembers asks the members of a statement's streams for changes of their definitions, if the session's read
// consistency requires that. It returns nil if the members confirm the definitions. Otherwise it returns the
// unconfirmed streams.
func (s *conversation) askMembers(p *prepared) (unconfirmed []session.Dependency) {
	if pinningPlan(p.plan) == nil || p.names.Follows() || s.Reads().Consistency() != engine.Fresh {
		return nil
	}
	deps := p.audited().deps
	if s.Cluster().Engine.Ends.ConfirmDefinitions(s.Life().Running(), s.TargetsOf(deps)...) {
		return nil
	}
	return deps
}

// catchUp is like askMembers, but returns an error if the definitions cannot be confirmed. It is for a statement that
// must not run with outdated columns. It ignores streams that a query only mentions, as in 't'::regclass, because
// queries of pg_catalog must work without a majority.
func (s *conversation) catchUp(p *prepared) error {
	unconfirmed := s.askMembers(p)
	if q, isQuery := pinningPlan(p.plan).(*statement.Select); isQuery && !p.audited().names.HasRowType() {
		isMention := func(d session.Dependency) bool { return !q.Prepared.NamesTable(session.StreamOID(d.ID)) }
		unconfirmed = slices.DeleteFunc(slices.Clone(unconfirmed), isMention)
	}
	if len(unconfirmed) == 0 {
		return nil
	}
	return s.confirmColumns(p, unconfirmed)
}

// confirmColumns returns an error unless this node knows all changes of the streams in deps, which the statement uses.
func (s *conversation) confirmColumns(p *prepared, deps []session.Dependency) error {
	confirm := func() error {
		_, err := p.names.Confirm(session.LookupTimeout, deps)
		return err
	}
	if plan, ok := p.audited().plan.(*insert.Plan); ok {
		return s.Pipeline().ConfirmFor(plan.Target(), confirm)
	}
	return confirm()
}

// confirmResult makes sure that a new plan has the present columns, before its client comes to rely on them.
func (s *conversation) confirmResult(p *prepared) error {
	if p.columns() == nil {
		return nil
	}
	s.askMembers(p) // if the members do not answer, each execution checks the columns or fails
	if s.isOutdated(p) {
		return s.makePlan(p)
	}
	return nil
}

func (s *conversation) isOutdated(p *prepared) bool {
	now, p := s.NewResolver(nil), p.audited()
	return now.Now().Edition() != p.from && now.Outdates(p.deps)
}

// Pin pins the running statement's streams (step 2 above). It returns session.ErrOutdated if the plan turns out to be
// outdated.
func (s *conversation) Pin(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error) {
	p := s.unchecked
	s.unchecked = nil
	sn, err := s.Reads().Snapshot(ctx, tables, growing)
	if p == nil || (err != nil && !pgerror.HasCode(err, pgerrcode.SerializationFailure)) {
		return sn, err
	}
	if q, isQuery := pinningPlan(p.plan).(*statement.Select); isQuery && q.Prepared.ReadsNothing() && len(tables) == 0 {
		if err := s.catchUp(p); err != nil {
			return nil, err
		}
	}
	if s.isOutdated(p) {
		return nil, session.ErrOutdated
	}
	return sn, err
}

// CheckUnpinned checks for an outdated plan, as Pin does. It is for a statement that shows a stream's columns without
// reading the stream.
func (s *conversation) CheckUnpinned() error {
	if s.unchecked == nil {
		return nil
	}
	if err := s.catchUp(s.unchecked); err != nil {
		return err
	}
	if s.isOutdated(s.unchecked) {
		return session.ErrOutdated
	}
	return nil
}

func (s *conversation) MayReplan() bool { return s.unchecked != nil }

// start runs a portal's plan, and replans once if the plan is outdated. The second plan needs no check, because it
// reflects all changes made before the statement began.
func (s *conversation) start(ctx context.Context, p *portal) (*session.Result, error) {
	if !p.checkAtStart || pinningPlan(p.prepared.plan) == nil {
		return s.runPlan(ctx, p)
	}
	s.unchecked = p.prepared
	var r *session.Result
	err := checkRowTypes(s)
	if err == nil {
		r, err = s.runPlan(ctx, p)
	}
	s.unchecked = nil
	if !errors.Is(err, session.ErrOutdated) {
		return r, err
	}
	if err := s.replanPortal(p); err != nil {
		return nil, err
	}
	return s.runPlan(ctx, p)
}

// runPlan returns no result for COPY, whose messages have all been sent by then.
func (s *conversation) runPlan(ctx context.Context, p *portal) (*session.Result, error) {
	if plan, ok := p.prepared.plan.(*copying.Plan); ok {
		return nil, s.transfer(ctx, plan)
	}
	return p.prepared.plan.Run(ctx, p.args)
}

// replanPortal plans an outdated statement again (step 3 above). The result's columns may change only if the client
// has neither seen their description nor chosen formats for them.
func (s *conversation) replanPortal(portal *portal) error {
	p := portal.prepared
	if p.name != "" || len(portal.formats) > 1 || !s.Out().RetractColumns(p.columns(), portal.formats) {
		return s.replan(p, p.params(), hashFields(p.columns()))
	}
	portal.prepared = &prepared{stmt: p.stmt, types: p.params()} // other portals may share p
	if err := s.makePlan(portal.prepared); err != nil {
		portal.prepared = p
		return err
	}
	return s.Out().SendColumns(portal.prepared.columns(), portal.formats)
}

// checkRowTypes checks for an outdated plan in a query that names a row type, as in NULL::logs. Such a query uses the
// columns of the stream logs without reading the stream, so step 2 would not check them.
func checkRowTypes(s *conversation) error {
	p := s.unchecked.audited()
	if _, inserts := p.plan.(*insert.Plan); inserts || !p.names.HasRowType() {
		return nil
	}
	return s.CheckUnpinned()
}
