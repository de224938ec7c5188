package pgfront

import (
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/reading"
)

// A statement can use the columns of a stream without reading it, as in jsonb_populate_record(NULL::logs, $1). It pins
// nothing that would tell a lagging node of a new column, and the field for that column would be ignored. So it asks.

// checkRowTypes is step 2 of plan_outdated.go for a query that names a row type.
func checkRowTypes(s *session) error {
	p := s.unchecked.audited()
	if _, inserts := p.plan.(*insertPlan); inserts || !p.names.hasRowType {
		return nil
	}
	return s.checkUnpinned()
}

// confirmRowTypes is the same for an INSERT. What that stores lasts, so it does not go on without an answer,
// whatever read_consistency says. A transaction asks once: in PostgreSQL, a later ALTER would wait for its end.
func confirmRowTypes(ctx context.Context, p *insertPlan) error {
	s, deps := p.session, p.rowTypes
	now := resolver{session: s}
	unconfirmed := slices.DeleteFunc(slices.Clone(deps), func(d dependency) bool { return slices.Contains(s.tx.rowTypes, d.id) })
	if len(unconfirmed) > 0 && !s.server.cfg.Engine.Ends.ConfirmDefinitions(ctx, s.targetsOf(unconfirmed)...) {
		err := s.pipeline.confirmFor(p, func() error {
			_, err := now.confirm(s.settings.AppendTimeout(), unconfirmed)
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, d := range unconfirmed {
		s.tx.rowTypes = append(s.tx.rowTypes, d.id)
	}
	switch {
	case !now.outdates(deps):
		return nil
	case s.unchecked != nil:
		return errOutdated
	}
	return reading.ErrColumnsChanged(deps[0].name)
}
