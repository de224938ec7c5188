package pgfront

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// planAnalyze plans ANALYZE, which only checks its names: the planner takes its estimates from the log and its indexes.
func planAnalyze(s *session.Session, stmt *sql.Analyze, _ []query.OID, r *session.Resolver) (statement.Plan, error) {
	for _, target := range stmt.Targets {
		rel := pgcatalog.Catalog{Resolver: r, Session: s.Env(r, nil).Session}.Relation(target.Stream.Schema, target.Stream.Name)
		if rel == nil {
			return nil, pgerror.Newf(pgerrcode.UndefinedTable, "relation \"%s\" does not exist", target.Stream.Name)
		}
		for _, name := range target.Columns {
			if !slices.ContainsFunc(rel.Desc().Columns, func(c relation.Column) bool { return c.Name == name }) {
				return nil, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, rel.Desc().Name)
			}
		}
	}
	return statement.NewFunc(nil, func(context.Context) (*session.Result, error) { return &session.Result{Tag: stmt.Tag()}, nil }), nil
}
