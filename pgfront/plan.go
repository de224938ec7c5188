package pgfront

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// statementPlan is a statement that has been looked up in the catalog and given types.
// It belongs to one session, and may be run many times.
type statementPlan interface {
	// params are the types of $1, $2 …
	params() []query.OID
	// columns describe the rows; nil says that there are none.
	columns() []query.Field
	run(ctx context.Context, args []query.Value) (*result, error)
}

// funcPlan is the plan of a statement that needs no more than to be done.
type funcPlan struct {
	types  []query.OID
	fields []query.Field
	do     func(ctx context.Context, args []query.Value) (*result, error)
}

func (c *funcPlan) params() []query.OID    { return c.types }
func (c *funcPlan) columns() []query.Field { return c.fields }
func (c *funcPlan) run(ctx context.Context, args []query.Value) (*result, error) {
	return c.do(ctx, args)
}

// makePlan plans p.stmt for the catalog as it is now.
func (s *session) makePlan(p *prepared) error {
	if s.current == nil {
		defer s.beginPlanning(p.stmt)()
	}
	ctx := s.current
	r := &resolver{session: s, snapshot: s.knownCatalog()}
	p.kind = s.server.kinds.kindOf(p.stmt)
	s.view.readClock = false
	made, err := p.kind.plan(s, p.stmt, p.types, r)
	if fresh, doubt := r.newerCatalog(err); doubt != nil {
		err = doubt
	} else if fresh != nil {
		r = &resolver{session: s, snapshot: fresh}
		made, err = p.kind.plan(s, p.stmt, p.types, r)
	}
	if cause, ok := context.Cause(ctx).(*pgerror.Error); ok && (err != nil || cause != errStatementTimeout) {
		return cause // the statement's own context would know nothing of this cancel request
	}
	if r.lacking != "" && (r.doubt != nil || pgerror.HasCode(err, pgerrcode.UndefinedColumn)) {
		err = reading.ErrNoPages(r.lacking)
	}
	if told, ok := err.(*pgerror.Error); ok && told.Code == pgerrcode.UndefinedTable && r.doubt != nil {
		return r.doubt
	}
	if err != nil {
		s.audit.statement(p, err)
		return sql.Located(p.stmt, err)
	}
	r.running, p.readClock = true, s.view.readClock
	p.plan, p.names, p.deps, p.from, p.path = made, r, r.used, r.snapshot.Edition(), s.view.path
	return nil
}

// beginPlanning is like begin for a statement that is planned before it runs, and starts no transaction.
func (s *session) beginPlanning(stmt sql.Statement) (end func()) {
	text := stmt.Text()
	if _, ok := stmt.(*sql.Execute); ok { // see activityText
		text = stmt.Tag()
	}
	return s.beginStep(s.life.begin(text, stmt.Fingerprint(), time.Now()))
}

// beginStep makes ctx, which the lifecycle has just returned, the current context of work that precedes a statement.
func (s *session) beginStep(ctx context.Context) (end func()) {
	cancel := s.bound(ctx)
	return func() {
		cancel()
		s.current = nil
		s.life.turns.Pause()
		s.life.endStep(s.tx.state())
	}
}

// refresh makes p ready to run once more. It plans p again if its streams or search_path have changed. With
// checkAtStart, the caller finds out whether the streams have changed on another node.
func (s *session) refresh(p *prepared, checkAtStart bool) error {
	if p.names.needsFreshColumns() && !checkAtStart {
		if err := s.confirmColumns(p, p.deps); err != nil {
			return err
		}
	} else if p.names.wantsFreshNames() {
		_, _ = p.names.confirm(listTimeout, p.deps) // a tail goes on with the names that this node knows
	} else if !checkAtStart {
		if err := s.catchUp(p); err != nil {
			return err
		}
	}
	snapshot := s.knownCatalog()
	p.names.reset(snapshot)
	if p.path != s.view.path || snapshot.Edition() != p.from && p.names.outdates(p.deps) {
		return s.replan(p, p.params(), hashFields(p.columns()))
	}
	p.from = snapshot.Edition()
	return nil
}

// replan replaces the plan of p. The client has been told the types of its parameters and its result, so they stay.
func (s *session) replan(p *prepared, params []query.OID, result uint64) error {
	next := &prepared{stmt: p.stmt, types: params}
	if err := s.makePlan(next); err != nil {
		return err
	}
	if hashFields(next.columns()) != result {
		return errResultChanged
	}
	p.kind, p.plan, p.names, p.deps, p.from, p.path = next.kind, next.plan, next.names, next.deps, next.from, next.path
	return nil
}

// errResultChanged makes drivers prepare the statement again. They know it by its code and routine.
var errResultChanged = &pgerror.Error{Code: pgerrcode.FeatureNotSupported,
	Message: "cached plan must not change result type", Routine: "RevalidateCachedQuery"}

// newFuncPlan makes a plan without parameters.
func newFuncPlan(fields []query.Field, do func(context.Context) (*result, error)) statementPlan {
	return &funcPlan{fields: fields, do: func(ctx context.Context, _ []query.Value) (*result, error) { return do(ctx) }}
}

// planEmpty makes no plan: the client is told that its query is empty.
func planEmpty(*session, *sql.Empty, []query.OID, *resolver) (statementPlan, error) { return nil, nil }

func planUnsupported(_ *session, stmt *sql.Unsupported, _ []query.OID, _ *resolver) (statementPlan, error) {
	return nil, stmt.Err()
}

// env is what query plans and runs in.
func (s *session) env(r *resolver, types []query.OID) query.Env {
	return query.Env{Resolver: r, Session: s.view, ParamTypes: types,
		Memory: s.server.memory, Account: s.account, Temp: s.temp, MayRead: s.mayRead,
		Snapshot: s.snapshot, Running: func() context.Context { return s.current },
		NoteTail: func() { r.follows = true }, NoteRowType: func() { r.hasRowType = true }}
}
