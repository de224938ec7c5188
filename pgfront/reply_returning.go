package pgfront

import (
	"context"
	"maps"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// insertMoment is what RETURNING reads besides its row, as it was when the INSERT ran. RETURNING may be evaluated at the
// end of the batch, after other statements, and after other runs of the same plan.
type insertMoment struct {
	snapshot relation.Snapshot
	numbers  map[query.OID]int64 // counters.current
	latest   query.OID           // counters.latest
}

func momentOf(p *insertPlan) insertMoment {
	m := insertMoment{snapshot: p.snapshot}
	if c := &p.session.view.counters; p.returningCalls.Reads {
		m.numbers, m.latest = maps.Clone(c.current), c.latest
	}
	return m
}

// swap exchanges the moment with the present. Counters stay in the present if RETURNING moves one.
func (m *insertMoment) swap(p *insertPlan) {
	m.snapshot, p.snapshot = p.snapshot, m.snapshot
	if c := &p.session.view.counters; p.returningCalls.Reads && !p.returningCalls.Moves {
		m.numbers, c.current = c.current, m.numbers
		m.latest, c.latest = c.latest, m.latest
	}
}

// returningOf evaluates RETURNING for one row, at the moment of its INSERT.
func (r *insertResult) returningOf(ctx context.Context, e entryRow, version int64, data []byte) ([]query.Value, error) {
	r.moment.swap(r.plan)
	defer r.moment.swap(r.plan)
	return r.plan.returningOf(ctx, r.args, e, version, data)
}
