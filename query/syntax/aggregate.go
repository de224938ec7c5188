package syntax

import (
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgdata"
)

// IsAggregate says whether a call is syntactically an aggregate, so that its arguments
// are analyzed as such.
func IsAggregate(c *pg_query.FuncCall) bool {
	if c.Over != nil {
		return false
	}
	name, ok := overload.FunctionName(Names(c.Funcname))
	return ok && slices.ContainsFunc(pgdata.Load().ProcsByName(name), func(p *pgdata.Proc) bool { return p.Kind == 'a' })
}
