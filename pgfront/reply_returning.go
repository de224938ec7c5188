package pgfront

import (
	"context"
	"maps"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/rowcodec"
)

// RETURNING that shows what the append assigns is evaluated at the end of the batch: after other statements, maybe after
// other runs of the same plan, and when the group has left the transaction. This file shows it what its INSERT saw.

// insertMoment is what RETURNING reads of its plan and its session.
type insertMoment struct {
	snapshot    relation.Snapshot
	hasCounters bool
	numbers     map[query.OID]int64 // counters.current
	latest      query.OID           // counters.latest
}

// momentOf is for an INSERT that has just run. Once a RETURNING of the batch is going to move a counter, the counters at
// the end of the batch are nearer to the truth.
func (all *results) momentOf(p *insertPlan) insertMoment {
	all.movesCounter = all.movesCounter || p.returningCalls.Moves
	m := insertMoment{snapshot: p.snapshot, hasCounters: p.returningCalls.Reads && !all.movesCounter}
	if c := &p.session.view.counters; m.hasCounters {
		m.numbers, m.latest = maps.Clone(c.current), c.latest
	}
	return m
}

// swap exchanges the moment with the present.
func (m *insertMoment) swap(p *insertPlan) {
	m.snapshot, p.snapshot = p.snapshot, m.snapshot
	if c := &p.session.view.counters; m.hasCounters {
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

// sentGroup is a group that has its ids, while its results are rewritten.
type sentGroup struct {
	payloads [][]byte
	first    entryRow
	versions []int64 // see sequencer.Result

	// Each row of RETURNING may scan the group, so it is decoded only once.
	schema *state.Schema
	rows   [][]query.Value // by payload; nil if that was skipped
}

// ownRows is reading.Buffer's Rows.
func (g *sentGroup) ownRows(own reading.OwnRows, spec relation.ScanSpec) (rows [][]query.Value, _ error) {
	if own.Count == 0 {
		return nil, nil
	}
	if err := g.decode(own.Stream); err != nil {
		return nil, err
	}
	from := max(spec.Entries.From, int64(own.Commit)+1) // a view beside a tail has found the group in the log
	hasKey := keyFilter(g.schema, spec.Keys)
	for i, row := range g.rows[:min(own.Count, len(g.rows))] {
		if row == nil {
			continue
		}
		if id := row[reading.EntryColumn].Int(); id >= from && id <= spec.Entries.To && hasKey(g.payloads[i]) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func (g *sentGroup) decode(r *reading.Stream) (err error) {
	schema := r.Planned().Schema
	if g.rows != nil && g.schema == schema {
		return nil
	}
	rows, entry, decoder := make([][]query.Value, len(g.payloads)), g.first, rowcodec.NewDecoder(schema, nil)
	for i, data := range g.payloads {
		if g.versions != nil && g.versions[i] == 0 {
			continue
		}
		if rows[i], err = entry.with(data, decoder, len(r.Desc().Columns)); err != nil {
			return err
		}
		if column, ok := schema.VersionIndex(); ok && g.versions != nil {
			rows[i][reading.DataColumn+column] = number(g.versions[i])
		}
		entry.id++
	}
	g.schema, g.rows = schema, rows
	return nil
}
