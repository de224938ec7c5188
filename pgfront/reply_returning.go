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
	schema  *state.Schema
	decoder *rowcodec.Decoder
	rows    [][]query.Value // of the first payloads; nil for one that was skipped
	next    entryRow        // the entry after these
}

// ownRows is reading.Buffer's Rows.
func (g *sentGroup) ownRows(own reading.OwnRows, spec relation.ScanSpec) (rows [][]query.Value, _ error) {
	n := min(own.Count, len(g.payloads))
	if err := g.decode(own.Stream, n); err != nil {
		return nil, err
	}
	from := max(spec.Entries.From, int64(own.Commit)+1) // a view beside a tail has found the group in the log
	hasKey := keyFilter(g.schema, spec.Keys)
	for i, row := range g.rows[:n] {
		if row == nil {
			continue
		}
		if id := row[reading.EntryColumn].Int(); id >= from && id <= spec.Entries.To && hasKey(g.payloads[i]) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// decode makes rows have at least the first n. Later ones may be of a wider type than r knows.
func (g *sentGroup) decode(r *reading.Stream, n int) (err error) {
	if schema := r.Planned().Schema; g.rows == nil || g.schema != schema {
		g.schema, g.decoder, g.rows, g.next = schema, rowcodec.NewDecoder(schema, nil), nil, g.first
	}
	for i := len(g.rows); i < n; i++ {
		var row []query.Value
		if g.versions == nil || g.versions[i] != 0 {
			if row, err = g.next.with(g.payloads[i], g.decoder, len(r.Desc().Columns)); err != nil {
				return err
			}
			if column, ok := g.schema.VersionIndex(); ok && g.versions != nil {
				row[reading.DataColumn+column] = number(g.versions[i])
			}
			g.next.id++
		}
		g.rows = append(g.rows, row)
	}
	return nil
}
