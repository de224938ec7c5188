package pgfront

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/sql"
)

// planLock plans the statement with which pg_dump announces its reads. It gives what a SELECT gives here: it checks that
// the streams can be read, and makes nobody wait.
func planLock(s *session, stmt *sql.Lock, _ []query.OID, r *resolver) (statementPlan, error) {
	return newFuncPlan(nil, func(context.Context) (*result, error) {
		for _, name := range stmt.Streams {
			d, err := r.streamFor(stmt, name)
			if r.doubt != nil {
				return nil, r.doubt
			}
			if err != nil {
				return nil, err
			}
			if err := s.access.mayUse(&d, rights.Select); err != nil {
				return nil, err
			}
		}
		s.warnOutsideBlock(stmt.Tag())
		return &result{tag: stmt.Tag()}, nil
	}), nil
}
