package pgfront

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// PostgreSQL's COPY is atomic, so programs repeat one that has failed. Here it may append group after group, and the
// repetition would double the first rows. Nobody knows beforehand whether a COPY will fail. So in a strict session it is
// one group, and is refused if it does not fit. Other sessions are warned when it has failed.

const hintPartialCopy = "Use walle load or several smaller COPY statements, or give each row an entry_id, a version or a unique key."

// identifiesRows reports whether the stream would refuse the same input a second time.
func (p *copyPlan) identifiesRows() bool {
	return p.id >= 0 || (!p.given.generatesKey(nil) && p.mayConflict())
}

// explainFull returns the error for a row that the group has not taken.
func (in *copyIn) explainFull(err error) error {
	if !in.buffer.strict || in.own.empty() || in.session.server.explain(err).Code != pgerrcode.ProgramLimitExceeded {
		return err
	}
	return in.session.hazards.Refuse(hazard.PartialCopy, pgerror.Newf(pgerrcode.Warning, "this COPY is too large to be atomic").
		WithDetail("After a failure, another attempt would append its first rows again.").WithHint(hintPartialCopy))
}

// warnPartial is called when a COPY has failed, and none of its groups is in flight.
func (in *copyIn) warnPartial() {
	if in.durable > 0 && !in.plan.identifiesRows() {
		in.session.hazards.Warn(hazard.PartialCopy, pgerror.Newf(pgerrcode.Warning, "the failed COPY has appended its first rows").
			WithDetail("Another attempt must leave them out.").WithHint(hintPartialCopy))
	}
}
