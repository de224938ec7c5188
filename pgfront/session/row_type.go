package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
)

// A statement can use the columns of a stream without reading the stream, as in jsonb_populate_record(NULL::logs, $1).
// Such a statement asks no other node about the stream. So a node whose catalog lags would not learn of a new column,
// and would ignore that column's field in the JSON. The session therefore confirms the columns explicitly.

// ConfirmRowTypes confirms that the row types used by an INSERT into target are current. The INSERT stores its rows
// permanently, so it fails if there is no confirmation, whatever read_consistency says. Each type is confirmed once
// per transaction, because in PostgreSQL a later ALTER would wait for the transaction to end.
func (s *Session) ConfirmRowTypes(ctx context.Context, target *state.Desc, deps []Dependency) error {
	now := Resolver{session: s}
	unconfirmed := slices.DeleteFunc(slices.Clone(deps), func(d Dependency) bool { return slices.Contains(s.tx.rowTypes, d.ID) })
	if len(unconfirmed) > 0 && !s.node.cfg.Engine.Ends.ConfirmDefinitions(ctx, s.TargetsOf(unconfirmed)...) {
		err := s.pipeline.ConfirmFor(target, func() error {
			_, err := now.Confirm(s.settings.AppendTimeout(), unconfirmed)
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, d := range unconfirmed {
		s.tx.rowTypes = append(s.tx.rowTypes, d.ID)
	}
	switch {
	case !now.Outdates(deps):
		return nil
	case s.protocol.MayReplan():
		return ErrOutdated
	}
	return reading.ErrColumnsChanged(deps[0].Name)
}
