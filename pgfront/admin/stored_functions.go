package admin

import (
	"context"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
)

// checkStoredFunctions refuses the expressions of a default, a check or an index if they call a function that some node
// may not know yet. Every node has to evaluate such an expression. An expression may be nil.
func checkStoredFunctions(ctx context.Context, s Session, exprs ...*pg_query.Node) error {
	for _, e := range exprs {
		for _, name := range sql.CalledFunctions(e) {
			if name == "walle.command" || name == "walle.command_name" {
				return s.Cluster().Catalog.Versions.Requires(ctx, state.Version14, "Calling "+name+" in a default, a check or an index")
			}
		}
	}
	return nil
}
