package query

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/memory"
)

// movingAggregate computes an aggregate over a frame that moves from row to row. Rows that enter the frame are added.
// Rows that leave it are removed, if the aggregate supports that. Otherwise the aggregate starts over for the new
// frame.
type movingAggregate struct {
	call     *windowCall
	state    *aggState
	budget   memory.Budget
	from, to int  // the aggregate's state includes the rows from..to-1
	removes  bool // the aggregate can take rows out
}

func newMovingAggregate(c *windowCall) *movingAggregate {
	_, removes := c.agg.make().(builtins.Remover)
	return &movingAggregate{call: c, removes: removes && !isVolatile(c.agg.filter) && !slices.ContainsFunc(c.args, isVolatile)}
}

// value moves to the frame of w's current row.
func (m *movingAggregate) value(w *window) (Value, error) {
	if !m.reaches(w) {
		state := newAggInput(m.call.agg, false).state()
		m.state, m.budget = &state, w.f.run.NewGrowingBudget("window").At(m.call)
		m.from, m.to = w.from, w.from
	}
	for ; m.from < w.from; m.from++ {
		row, err := w.rows.row(m.from)
		if err != nil {
			return Value{}, err
		}
		w.f.row = row
		if removed, err := m.state.remove(&w.f); err != nil {
			return Value{}, err
		} else if !removed {
			m.state = nil
			return m.value(w)
		}
	}
	for ; m.to < w.to; m.to++ {
		if w.excluded(m.to) {
			continue
		}
		row, err := w.rows.row(m.to)
		if err := cmp.Or(err, w.f.run.Tick()); err != nil {
			return Value{}, err
		}
		w.f.row = row
		if err := m.state.add(&w.f, &m.budget); err != nil {
			return Value{}, err
		}
	}
	m.state.info.Statement = &w.f.run.Statement
	return m.state.agg.Result(&m.state.info)
}

// reaches reports whether the state can be updated to the frame of w, without starting over.
func (m *movingAggregate) reaches(w *window) bool {
	switch {
	case m.state == nil || m.call.frame.exclude != excludeNone || w.to < m.to:
		return false
	case w.from == m.from:
		return true
	}
	return m.removes && w.from > m.from && w.from <= m.to
}
