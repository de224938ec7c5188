package pgfront

import (
	"context"
	"fmt"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// prepare runs PREPARE. It creates the same kind of named statement as a Parse message.
func prepare(ctx context.Context, s *conversation, stmt *sql.Prepare) error {
	turn.Step(ctx)
	if err := s.statements.checkNew(stmt.Name); err != nil {
		return err
	}
	p := &prepared{name: stmt.Name, stmt: stmt.Statement, made: s.Tx().StatementAt(), source: stmt}
	for _, t := range stmt.Types {
		oid, err := typeOf(t)
		if err != nil {
			return sql.Located(stmt, err)
		}
		p.types = append(p.types, oid)
	}
	if err := s.makePlan(p); err != nil {
		return err
	}
	if err := s.confirmResult(p); err != nil {
		return err
	}
	return s.keepStatement(p)
}

// typeOf resolves the name of a type, by way of a cast.
func typeOf(t *pg_query.TypeName) (query.OID, error) {
	cast := &pg_query.Node{Node: &pg_query.Node_TypeCast{TypeCast: &pg_query.TypeCast{Arg: statement.NullNode, TypeName: t, Location: t.GetLocation()}}}
	tree := &pg_query.SelectStmt{TargetList: []*pg_query.Node{pg_query.MakeResTargetNodeWithVal(cast, -1)},
		LimitOption: pg_query.LimitOption_LIMIT_OPTION_DEFAULT, Op: pg_query.SetOperation_SETOP_NONE}
	made, err := query.Plan(tree, query.Env{})
	if err != nil {
		return 0, err
	}
	return made.Columns()[0].Type, nil
}

// planExecute plans EXECUTE, whose arguments are expressions.
func planExecute(s *conversation, stmt *sql.Execute, _ []query.OID, _ *session.Resolver) (statement.Plan, error) {
	p, err := s.statements.find(stmt.Name)
	if err != nil {
		return nil, err
	}
	if p.plan == nil {
		return nil, pgerror.Unsupported("EXECUTE of an empty statement")
	}
	if err := s.refresh(p, !p.names.NeedsFreshColumns()); err != nil {
		return nil, err
	}
	if want := len(p.params()); want != len(stmt.Args) {
		return nil, &pgerror.Error{Code: pgerrcode.SyntaxError, Message: fmt.Sprintf("wrong number of parameters for prepared statement \"%s\"", stmt.Name),
			Detail: fmt.Sprintf("Expected %d parameters but got %d.", want, len(stmt.Args))}
	}
	if _, ok := p.plan.(*copying.Plan); ok {
		return nil, pgerror.Unsupported("EXECUTE of COPY")
	}
	args, err := planArgs(s, stmt, p)
	if err != nil {
		return nil, err
	}
	return &executePlan{conv: s, stmt: stmt, inner: *p, args: args}, nil
}

func planArgs(s *conversation, stmt *sql.Execute, p *prepared) (*query.Exprs, error) {
	var nodes []*pg_query.Node
	var targets []query.Target
	for i, a := range stmt.Args {
		nodes = append(nodes, a.Node)
		targets = append(targets, query.Target{Name: fmt.Sprintf("$%d", i+1), Type: p.params()[i], Typmod: -1})
	}
	env := s.Env(s.NewResolver(nil), nil)
	env.CheckBytea = statement.ByteaCheck(p.plan)
	planner := query.NewPlanner(env)
	args, err := planner.Exprs(nodes, targets)
	if err != nil {
		return nil, err
	}
	_, err = planner.Params()
	return args, err
}

// executePlan runs a prepared statement with arguments.
type executePlan struct {
	conv  *conversation
	stmt  *sql.Execute
	inner prepared // the prepared statement as it was when EXECUTE was planned
	args  *query.Exprs
}

func (p *executePlan) Params() []query.OID    { return nil }
func (p *executePlan) Columns() []query.Field { return p.inner.columns() }

func (p *executePlan) Run(ctx context.Context, _ []query.Value) (*session.Result, error) {
	if err := p.inner.kind.admit(ctx, p.conv.Driver, p.inner.stmt); err != nil {
		return nil, err
	}
	args, err := p.args.Eval(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	return p.inner.plan.Run(ctx, args)
}
