package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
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

func planSettle(s *session, stmt *SettleStreamStmt, types []query.OID, r *resolver) (statementPlan, error) {
	if stmt.Writer == nil {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "SETTLE STREAM needs WRITER").
			WithDetail("Only a name can keep out the rows that a proxy or a pool still has to deliver.").
			WithHint("SET shared_writer = 'name' before you append, and use SETTLE STREAM %s WRITER 'name'.", quote.Name(stmt.Stream.Name))
	}
	planner := query.NewPlanner(s.env(r, types))
	name, err := planner.Exprs([]*pg_query.Node{stmt.Writer}, []query.Target{{Name: "writer", Type: datum.TextOID, Typmod: -1}})
	if err != nil {
		return nil, err
	}
	plan := &funcPlan{do: func(ctx context.Context, args []query.Value) (*result, error) {
		v, err := name.Eval(ctx, args, nil)
		if err != nil {
			return nil, err
		}
		return &result{tag: stmt.Tag()}, settleWriter(ctx, s, stmt, v[0].Str())
	}}
	plan.types, err = planner.Params()
	return plan, err
}

// settleWriter fences the sessions that append under a name. If this session has that name itself, it may go on
// appending under it.
func settleWriter(ctx context.Context, s *session, stmt *SettleStreamStmt, name string) error {
	if name == "" {
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "the name of a writer cannot be null or empty").
			WithHint("Give the value that shared_writer had in the old session.")
	}
	desc, err := stmt.find(ctx, s)
	if err != nil {
		return err
	}
	if s.settings.ReadOnly() {
		return pgerror.Newf(pgerrcode.ReadOnlySQLTransaction, "cannot settle a writer in a read-only transaction")
	}
	writer := s.shared.writer
	if name != s.shared.writerName {
		writer = s.server.cfg.Sequencer.NewWriter(name)
	}
	err = writer.Settle(ctx, sequencer.Request{Stream: desc.ID, Name: desc.Name, Timeout: s.settings.Timeouts.Append})
	return s.server.explainShared(&desc, nil, err)
}

func (stmt *SettleStreamStmt) find(ctx context.Context, s *session) (state.Desc, error) {
	desc, err := adminSession{s}.FindStream(ctx, stmt, stmt.Stream, rights.Insert)
	if err == nil && !desc.Shared {
		err = pgerror.Newf(pgerrcode.WrongObjectType, "stream \"%s\" is not shared", desc.Name).
			WithHint("CLAIM STREAM %s decides the outcome of all earlier appends.", quote.Name(desc.Name))
	}
	return desc, err
}

// setWriter follows the setting shared_writer.
func (all *sharedStreams) setWriter(name string) {
	if name == all.writerName {
		return
	}
	all.writerName, all.writer = name, nil
	if name != "" {
		all.writer = all.session.server.cfg.Sequencer.NewWriter(name)
	}
}

func errWriterFenced(stream string) error {
	return pgerror.Newf(conditions[engine.KindFenced].code, "this writer of stream \"%s\" was fenced by SETTLE STREAM", stream).
		WithDetail("Once a name is settled, only the session that has settled it last can append under that name.").
		WithHint(nothingAppended+"To take the name over, run SETTLE STREAM %s WRITER current_setting('shared_writer').",
			quote.Name(stream))
}
