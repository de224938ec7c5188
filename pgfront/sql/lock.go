package sql

import (
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// Lock is LOCK … IN ACCESS SHARE MODE. The other modes are not supported.
type Lock struct {
	Source
	Streams []Name
}

func (*Lock) Tag() string { return "LOCK TABLE" }

func (p piece) lock(src Source, n *pg_query.LockStmt) (Statement, *pgerror.Error) {
	const accessShare = 1
	if n.GetMode() != accessShare {
		return p.unsupported(src), nil
	}
	s := &Lock{Source: src}
	for _, relation := range n.GetRelations() {
		name, err := p.relation(relation.GetRangeVar())
		if err != nil {
			return nil, err
		}
		s.Streams = append(s.Streams, name)
	}
	return s, nil
}
