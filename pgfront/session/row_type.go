package session

import (
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/reading"
)

// A statement can use the columns of a stream without reading it, as in jsonb_populate_record(NULL::logs, $1). It pins
// nothing that would tell a lagging node of a new column, and the field for that column would be ignored. So it asks.

// ConfirmRowTypes checks the row types of an INSERT into target. What that stores lasts, so it does not go on without an answer,
// whatever read_consistency says. A transaction asks once: in PostgreSQL, a later ALTER would wait for its end.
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
