package statement

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// Clause is an expression in one of WALLE's own statements.
type Clause struct {
	name  string
	typ   query.OID
	value *sql.Value // nil if the clause was omitted, which means the same as NULL
}

// NewClause returns a Clause. The value is nil if the clause was omitted.
func NewClause(name string, typ query.OID, value *sql.Value) Clause { return Clause{name, typ, value} }

// PlanClauses plans a statement that consists of clauses. The plan evaluates the clauses, and passes their values to run.
// The parameter fields describes the rows that run returns.
func PlanClauses(
	env query.Env, clauses []Clause, fields []query.Field, run func(context.Context, []query.Value) (*session.Result, error),
) (Plan, error) {
	nodes, targets := make([]*pg_query.Node, len(clauses)), make([]query.Target, len(clauses))
	for i, c := range clauses {
		nodes[i] = &pg_query.Node{Node: &pg_query.Node_AConst{AConst: &pg_query.A_Const{Isnull: true}}}
		if c.value != nil {
			nodes[i] = c.value.Node
		}
		if nodes[i] == nil {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "DEFAULT is not allowed in this context")
		}
		targets[i] = query.Target{Name: c.name, Type: c.typ, Typmod: -1}
	}
	planner := query.NewPlanner(env)
	exprs, err := planner.Exprs(nodes, targets)
	if err != nil {
		return nil, err
	}
	plan := &Func{Fields: fields, Do: func(ctx context.Context, args []query.Value) (*session.Result, error) {
		values, err := exprs.Eval(ctx, args, nil)
		if err != nil {
			return nil, err
		}
		return run(ctx, values)
	}}
	plan.Types, err = planner.Params()
	return plan, err
}

// DurationOf converts the interval v of the named clause to a duration. If v is NULL, it returns the parameter otherwise.
func DurationOf(name string, v query.Value, otherwise time.Duration) (time.Duration, error) {
	if v.IsNull() {
		return otherwise, nil
	}
	d, ok := admin.Duration(v.Interval())
	if !ok || d < 0 || d > admin.WaitMax {
		return 0, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s must be from 0 to 30 days", name)
	}
	return d, nil
}
