package session

import (
	"context"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/relation"
)

// Env returns the environment in which package query plans and runs a statement.
func (s *Session) Env(r *Resolver, types []query.OID) query.Env {
	return query.Env{Resolver: r, Session: s.view, ParamTypes: types,
		Memory: s.node.memory, Account: s.account, Temp: s.temp, MayRead: s.mayRead,
		Snapshot: s.PinStreams, Running: func() context.Context { return s.current },
		NoteTail: func() { r.follows = true }, NoteRowType: func() { r.hasRowType = true }}
}

// PinStreams implements query.Env.Snapshot.
func (s *Session) PinStreams(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error) {
	return s.protocol.Pin(ctx, tables, growing)
}
