package pgfront

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// makePlan plans p.stmt for the catalog as it is now.
func (s *conversation) makePlan(p *prepared) error {
	if s.Current() == nil {
		defer s.beginPlanning(p.stmt)()
	}
	ctx := s.Current()
	r := s.NewResolver(s.Catalog())
	p.kind = s.kinds.kindOf(p.stmt)
	s.View().ResetClockUse()
	made, err := p.kind.plan(s, p.stmt, p.types, r)
	if fresh, doubt := r.NewerCatalog(err); doubt != nil {
		err = doubt
	} else if fresh != nil {
		r = s.NewResolver(fresh)
		made, err = p.kind.plan(s, p.stmt, p.types, r)
	}
	if cause, ok := context.Cause(ctx).(*pgerror.Error); ok && (err != nil || cause != failure.ErrStatementTimeout) {
		return cause // report the cancel request now, because the statement's own context would not know of it
	}
	err = r.ExplainLacking(err)
	if told, ok := err.(*pgerror.Error); ok && told.Code == pgerrcode.UndefinedTable && r.Doubt() != nil {
		return r.Doubt()
	}
	if err != nil {
		p.audit(s, err)
		return sql.Located(p.stmt, err)
	}
	p.readClock = s.View().HasReadClock()
	p.plan, p.names, p.deps, p.from, p.path = made, r, r.Used(), r.EndPlanning(), s.View().Path()
	return nil
}

// beginPlanning is like Begin, for planning a statement ahead of its execution. It starts no transaction.
func (s *conversation) beginPlanning(stmt sql.Statement) (end func()) {
	text := stmt.Text()
	if _, ok := stmt.(*sql.Execute); ok { // see activityText
		text = stmt.Tag()
	}
	return s.BeginStep(s.Life().Begin(text, stmt.Fingerprint(), time.Now()))
}

// refresh prepares p to run again. It replans p if its streams or search_path have changed. checkAtStart means that
// the caller checks for changes on other nodes later, when the statement starts.
func (s *conversation) refresh(p *prepared, checkAtStart bool) error {
	if p.names.NeedsFreshColumns() && !checkAtStart {
		if err := s.confirmColumns(p, p.deps); err != nil {
			return err
		}
	} else if p.names.WantsFreshNames() {
		_, _ = p.names.Confirm(session.ListTimeout, p.deps) // a tail goes on with the names that this node knows
	} else if !checkAtStart {
		if err := s.catchUp(p); err != nil {
			return err
		}
	}
	snapshot := s.Catalog()
	p.names.Reset(snapshot)
	if p.path != s.View().Path() || isSpent(p.plan) || snapshot.Edition() != p.from && p.names.Outdates(p.deps) {
		return s.replan(p, p.params(), hashFields(p.columns()))
	}
	p.from = snapshot.Edition()
	return nil
}

// replan replaces the plan of p. The client has already been told the types of the parameters and of the result, so
// these types must not change.
func (s *conversation) replan(p *prepared, params []query.OID, result uint64) error {
	next := &prepared{stmt: p.stmt, types: params}
	if err := s.makePlan(next); err != nil {
		return err
	}
	if hashFields(next.columns()) != result {
		return session.ErrResultChanged
	}
	p.kind, p.plan, p.names, p.deps, p.from, p.path = next.kind, next.plan, next.names, next.deps, next.from, next.path
	return nil
}

// planEmpty makes no plan: the client is told that its query is empty.
func planEmpty(*session.Session, *sql.Empty, []query.OID, *session.Resolver) (statement.Plan, error) {
	return nil, nil
}

func planUnsupported(_ *session.Session, stmt *sql.Unsupported, _ []query.OID, _ *session.Resolver) (statement.Plan, error) {
	return nil, stmt.Err()
}
