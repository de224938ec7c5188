package statement

import (
	"context"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
)

// Select is SELECT, VALUES, TABLE, and TAIL STREAM.
type Select struct {
	Prepared *query.Prepared
	tag      string
}

func (p *Select) Params() []query.OID    { return p.Prepared.ParamTypes() }
func (p *Select) Columns() []query.Field { return p.Prepared.Columns() }

func (p *Select) Run(ctx context.Context, args []query.Value) (*session.Result, error) {
	rows, err := p.Prepared.Execute(ctx, args)
	if err != nil {
		return nil, err
	}
	return &session.Result{Rows: rows, Tag: p.tag, Counted: true}, nil
}

func PlanSelect(s *session.Session, stmt *sql.Select, types []query.OID, r *session.Resolver) (Plan, error) {
	if err := r.CheckDumpPattern(stmt.Text()); err != nil {
		return nil, err
	}
	return PlanQuery(s, stmt, stmt.Stmt, types, r)
}

// PlanQuery plans the tree that a statement stands for.
func PlanQuery(s *session.Session, stmt sql.Statement, tree *pg_query.SelectStmt, types []query.OID, r *session.Resolver) (Plan, error) {
	prepared, err := query.Plan(tree, s.Env(r, types))
	if err != nil {
		return nil, err
	}
	return &Select{Prepared: prepared, tag: stmt.Tag()}, nil
}

// PlanTail plans TAIL STREAM s FROM n WHERE c as what it means: SELECT * FROM
// tail('s', n) AS s WHERE c.
func PlanTail(s *session.Session, stmt *sql.TailStream, types []query.OID, r *session.Resolver) (Plan, error) {
	desc, err := r.StreamFor(stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	return PlanQuery(s, stmt, tailTree(stmt, desc.Name), types, r)
}

func tailTree(stmt *sql.TailStream, name string) *pg_query.SelectStmt {
	args := []*pg_query.Node{stringNode(`"` + strings.ReplaceAll(name, `"`, `""`) + `"`)} // tail() parses the name
	if stmt.From != nil {
		args = append(args, stmt.From.Node)
	}
	call := &pg_query.Node{Node: &pg_query.Node_FuncCall{FuncCall: &pg_query.FuncCall{
		Funcname: []*pg_query.Node{pg_query.MakeStrNode("tail")}, Args: args,
	}}}
	item := &pg_query.Node{Node: &pg_query.Node_List{List: &pg_query.List{Items: []*pg_query.Node{call, {}}}}}
	return &pg_query.SelectStmt{
		TargetList: []*pg_query.Node{pg_query.MakeResTargetNodeWithVal(
			pg_query.MakeColumnRefNode([]*pg_query.Node{pg_query.MakeAStarNode()}, -1), -1)},
		FromClause: []*pg_query.Node{{Node: &pg_query.Node_RangeFunction{RangeFunction: &pg_query.RangeFunction{
			Functions: []*pg_query.Node{item}, Alias: &pg_query.Alias{Aliasname: name},
		}}}},
		WhereClause: stmt.Where,
		LimitOption: pg_query.LimitOption_LIMIT_OPTION_DEFAULT,
		Op:          pg_query.SetOperation_SETOP_NONE,
	}
}

func stringNode(text string) *pg_query.Node { return pg_query.MakeAConstStrNode(text, -1) }
