package pgfront

import (
	"context"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
)

// planLock plans the statement with which pg_dump announces its reads. LOCK TABLE blocks no other session. Like a
// SELECT, it checks that the streams can be read. If the transaction keeps its snapshot, LOCK TABLE also pins the
// streams, which fixes the last entry that the transaction sees of each.
//
// Pinning at the first COPY would be too late. pg_dump reads the counters (sequences) of all tables before any rows, so
// the dump could have rows that are newer than its counters. After a restore, the counters would hand out the numbers
// of those rows again.
func planLock(s *session.Session, stmt *sql.Lock, _ []query.OID, r *session.Resolver) (statement.Plan, error) {
	return statement.NewFunc(nil, func(ctx context.Context) (*session.Result, error) {
		var streams []relation.Relation
		for _, name := range stmt.Streams {
			if err := r.CheckDumpLock(name.Name); err != nil {
				return nil, err
			}
			d, err := r.StreamFor(stmt, name)
			if doubt := r.Doubt(); doubt != nil {
				return nil, doubt
			}
			if err != nil {
				return nil, err
			}
			if err := s.Access().MayUse(&d, rights.Select); err != nil {
				return nil, err
			}
			streams = append(streams, session.NewStreamRelation(s, d))
		}
		s.WarnOutsideBlock(stmt.Tag())
		_, err := s.Env(r, nil).Snapshot(ctx, streams, false)
		return &session.Result{Tag: stmt.Tag()}, err
	}), nil
}
