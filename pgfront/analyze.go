package pgfront

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/sql"
)

// analyze runs ANALYZE, which only checks its names: the planner takes its estimates from the log and its indexes.
func analyze(ctx context.Context, s *session, stmt *sql.Analyze) error {
	for _, target := range stmt.Targets {
		d, err := adminSession{s}.FindStream(ctx, stmt, target.Stream, 0)
		if err != nil {
			return err
		}
		columns := streamDesc(d).Columns
		for _, name := range target.Columns {
			if !slices.ContainsFunc(columns, func(c relation.Column) bool { return c.Name == name }) {
				return pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, d.Name)
			}
		}
	}
	return nil
}
