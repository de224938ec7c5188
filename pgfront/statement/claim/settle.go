package claim

import (
	"context"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/sequencer"
)

// SettleStreamStmt is SETTLE STREAM s WRITER name. It decides the outcome of earlier appends to a shared stream, as
// a new CLAIM does for a stream with one writer.
type SettleStreamStmt struct {
	sql.Source
	Stream sql.Name
	Writer *pg_query.Node // nil without WRITER, which is refused with a hint
}

func (stmt *SettleStreamStmt) Parse(p *sql.Parser) {
	stmt.Stream = p.Name()
	if p.Maybe("writer") {
		stmt.Writer = p.Expression()
	}
}

func PlanSettle(s *session.Session, stmt *SettleStreamStmt, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	if stmt.Writer == nil {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "SETTLE STREAM needs WRITER").
			WithDetail("Only a name can keep out the rows that a proxy or a pool still has to deliver.").
			WithHint("SET shared_writer = 'name' before you append, and use SETTLE STREAM %s WRITER 'name'.", quote.Name(stmt.Stream.Name))
	}
	planner := query.NewPlanner(s.Env(r, types))
	name, err := planner.Exprs([]*pg_query.Node{stmt.Writer}, []query.Target{{Name: "writer", Type: datum.TextOID, Typmod: -1}})
	if err != nil {
		return nil, err
	}
	plan := &statement.Func{Do: func(ctx context.Context, args []query.Value) (*session.Result, error) {
		v, err := name.Eval(ctx, args, nil)
		if err != nil {
			return nil, err
		}
		return &session.Result{Tag: stmt.Tag()}, settleWriter(ctx, s, stmt, v[0].Str())
	}}
	plan.Types, err = planner.Params()
	return plan, err
}

// settleWriter fences the sessions that append under the given writer name. The calling session is exempt: it may go on
// appending under that name.
func settleWriter(ctx context.Context, s *session.Session, stmt *SettleStreamStmt, name string) error {
	if name == "" {
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "the name of a writer cannot be null or empty").
			WithHint("Give the value that shared_writer had in the old session.")
	}
	desc, err := stmt.find(ctx, s)
	if err != nil {
		return err
	}
	if s.Settings().ReadOnly() {
		return pgerror.Newf(pgerrcode.ReadOnlySQLTransaction, "cannot settle a writer in a read-only transaction")
	}
	writer := s.Shared().WriterNamed(name)
	err = writer.Settle(ctx, sequencer.Request{Stream: desc.ID, Name: desc.Name, Timeout: s.Settings().Timeouts.Append})
	return s.Node().ExplainSequencer(&desc, err)
}

func (stmt *SettleStreamStmt) find(ctx context.Context, s *session.Session) (state.Desc, error) {
	desc, err := s.Admin().FindStream(ctx, stmt, stmt.Stream, rights.Insert)
	if err == nil && !desc.Shared {
		err = pgerror.Newf(pgerrcode.WrongObjectType, "stream \"%s\" is not shared", desc.Name).
			WithHint("CLAIM STREAM %s decides the outcome of all earlier appends.", quote.Name(desc.Name))
	}
	return desc, err
}
