package pgfront

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// explainPlan is EXPLAIN of a query or an INSERT.
type explainPlan struct {
	conv    *conversation
	stmt    *sql.Explain
	options explainOptions
	inner   statement.Plan // *statement.Select or *insert.Plan
	execute *executePlan   // for the arguments of EXECUTE, else nil
	spent   bool           // ANALYZE has instrumented inner, so it cannot run again
}

// isSpent reports whether a plan has to be replaced before its statement runs again.
func isSpent(p statement.Plan) bool {
	e, ok := p.(*explainPlan)
	return ok && e.spent
}

// explainOptions are the options of EXPLAIN (…) that change its answer.
type explainOptions struct {
	analyze, costs, timing, summary, json bool
}

func planExplain(s *conversation, stmt *sql.Explain, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	options, err := readExplainOptions(stmt)
	if err != nil {
		return nil, err
	}
	e := &explainPlan{conv: s, stmt: stmt, options: options}
	switch inner := stmt.Statement.(type) {
	case *sql.Insert:
		e.inner, err = insert.NewPlan(s.Session(), inner, types, r)
	case *sql.Select:
		e.inner, err = statement.PlanSelect(s.Session(), inner, types, r)
	case *sql.TailStream:
		e.inner, err = statement.PlanTail(s.Session(), inner, types, r)
	case *sql.DeclareCursor:
		return planExplain(s, &sql.Explain{Source: stmt.Source, Options: stmt.Options, Analyze: stmt.Analyze, Format: stmt.Format, Statement: inner.Query}, types, r)
	case *sql.Execute:
		err = explainExecute(s, e, inner)
	default:
		return planExplainCommand(s, stmt, options)
	}
	if err != nil {
		return nil, err
	}
	if tail, ok := stmt.Statement.(*sql.TailStream); ok && options.analyze {
		return nil, pgerror.Unsupported("EXPLAIN ANALYZE of %s, which has no end,", tail.Tag())
	}
	return e, nil
}

// planExplainCommand plans EXPLAIN of a statement that has an explainer in the table of statements. The statement
// itself is never executed.
func planExplainCommand(s *conversation, stmt *sql.Explain, options explainOptions) (statement.Plan, error) {
	inner := stmt.Statement
	k := s.kinds.kindOf(inner)
	switch {
	case k.explainer == nil:
		return nil, pgerror.Unsupported("EXPLAIN of %s", inner.Tag())
	case options.analyze:
		return nil, pgerror.Unsupported("EXPLAIN ANALYZE of %s", inner.Tag())
	}
	options.costs = false
	return statement.NewFunc((&explainPlan{options: options}).Columns(), func(ctx context.Context) (*session.Result, error) {
		if k.needs == superuser {
			if err := s.Access().MustBeSuper(inner); err != nil {
				return nil, err
			}
		}
		tree, err := k.explainer(ctx, s.Admin(), inner)
		if err != nil {
			return nil, err
		}
		return (&explanation{options: options, tree: tree}).result(stmt), nil
	}), nil
}

// explainExecute explains the statement that EXECUTE names. That statement is planned separately, because a plan that
// ANALYZE has measured cannot run again.
func explainExecute(s *conversation, e *explainPlan, stmt *sql.Execute) error {
	made, err := planExecute(s, stmt, nil, nil)
	if err != nil {
		return err
	}
	named, err := s.statements.find(stmt.Name)
	if err != nil {
		return err
	}
	fresh := &prepared{stmt: named.stmt, types: named.types}
	if err := s.makePlan(fresh); err != nil {
		return err
	}
	switch fresh.plan.(type) {
	case *statement.Select, *insert.Plan:
		e.inner, e.execute = fresh.plan, made.(*executePlan)
		return nil
	}
	return pgerror.Unsupported("EXPLAIN of %s", named.stmt.Tag())
}

func readExplainOptions(stmt *sql.Explain) (explainOptions, error) {
	o := explainOptions{analyze: stmt.Analyze, costs: true, timing: true, summary: stmt.Analyze, json: stmt.Format == sql.ExplainJSON}
	for _, opt := range stmt.Options {
		on, ok := settings.ParseBool(opt.Value)
		switch {
		case !ok:
		case opt.Name == "timing" && on && !stmt.Analyze:
			return o, &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "EXPLAIN option TIMING requires ANALYZE"}
		case opt.Name == "wal" && on && !stmt.Analyze:
			return o, &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "EXPLAIN option WAL requires ANALYZE"}
		case opt.Name == "timing":
			o.timing = on
		case opt.Name == "costs":
			o.costs = on
		case opt.Name == "summary":
			o.summary = on
		}
	}
	return o, nil
}

func (e *explainPlan) Params() []query.OID {
	if e.execute != nil {
		return nil
	}
	return e.inner.Params()
}

func (e *explainPlan) Columns() []query.Field {
	if e.options.json {
		return []query.Field{statement.Field("QUERY PLAN", datum.JSONOID)}
	}
	return []query.Field{statement.Field("QUERY PLAN", datum.TextOID)}
}

func (e *explainPlan) Run(ctx context.Context, args []query.Value) (*session.Result, error) {
	if e.execute != nil {
		var err error
		if args, err = e.execute.args.Eval(ctx, nil, nil); err != nil {
			return nil, err
		}
	}
	began, traffic := time.Now(), new(archive.Traffic)
	ctx = archive.WithTraffic(ctx, traffic)
	out := explanation{options: e.options}
	var err error
	switch inner := e.inner.(type) {
	case *statement.Select:
		out.tree, err = e.query(ctx, inner.Prepared, args)
	case *insert.Plan:
		out.tree, out.append, err = e.insert(ctx, inner, args)
	}
	if err != nil {
		return nil, err
	}
	out.took = time.Since(began)
	traffic.Await(ctx)
	out.archive = archiveUse(traffic.Use())
	if out.append != nil {
		out.took -= out.append.waited
	}
	return out.result(e.stmt), nil
}

func (e *explainPlan) query(ctx context.Context, p *query.Prepared, args []query.Value) (*query.ExplainNode, error) {
	if e.options.analyze {
		e.spent = true
		return p.Analyze(ctx, args)
	}
	return p.Explain(ctx, args)
}

// insert explains an INSERT. With ANALYZE it also runs it.
func (e *explainPlan) insert(ctx context.Context, p *insert.Plan, args []query.Value) (*query.ExplainNode, *appendTimes, error) {
	if err := p.MayRun(); err != nil {
		return nil, nil, err
	}
	top := &query.ExplainNode{Type: "Insert", Relation: p.Target().Name}
	source := &query.ExplainNode{Type: "Values Scan", Estimate: query.EstimateValues(len(p.Stmt().Rows))}
	if p.Query() != nil {
		var err error
		if source, err = p.Query().Explain(ctx, args); err != nil {
			return nil, nil, err
		}
	}
	top.Children = []*query.ExplainNode{source}
	top.Estimate = query.Estimate{Startup: source.Estimate.Startup, Total: source.Estimate.Total}
	if !e.options.analyze {
		return top, nil, nil
	}
	times, err := e.analyzeInsert(ctx, p, args, top)
	return top, times, err
}

// analyzeInsert runs an INSERT, and adds the measurements to its plan node. If the transaction will append nothing
// else, analyzeInsert appends the rows at once to time the append. Otherwise the rows wait for the commit, and times
// is nil.
func (e *explainPlan) analyzeInsert(
	ctx context.Context, p *insert.Plan, args []query.Value, top *query.ExplainNode,
) (times *appendTimes, err error) {
	s, g := e.conv, e.conv.Tx().GroupOf(p.Target().ID)
	if err := s.kinds.kindOf(p.Stmt()).admit(ctx, s.Driver, p.Stmt()); err != nil {
		return nil, err
	}
	s.Batch().NoteExplained()
	began, before := time.Now(), 0
	if g.HasRowsOf(p.Target().Name) {
		before = g.Len()
	}
	r, err := p.Run(ctx, args)
	if err != nil {
		return nil, err
	}
	r.Withdraw()
	var rows int64
	switch {
	case s.Tx().Block() || s.Tx().HasDraft() || before > 0 || s.batchContinues():
		text := "at COMMIT, " + plural.Count(g.Len(), "row is", "rows are") + " buffered"
		top.Details = append(top.Details, query.ExplainDetail{Name: "Append", Text: text})
		if rows, err = s.BufferedRows(ctx, g, before); err != nil {
			return nil, err
		}
	case !g.Empty():
		times, err = appendTimed(ctx, s.Session())
		if err != nil {
			return nil, err
		}
		began = began.Add(times.waited)
		if times.result.First != 0 { // a sequencer may skip rows
			rows = int64(times.result.Last-times.result.First) + 1
		}
	}
	took := time.Since(began)
	top.Actual = &query.ExplainActual{Startup: took, Total: took, Rows: rows, Loops: 1}
	return times, nil
}
