package sequencer

import (
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
)

// A node makes rows with the columns that it knows, and ALTER does not wait for a node that is cut off:
//
//  1. DROP COLUMN returns, but node B has not heard of it.
//  2. An INSERT on B puts a value into the dropped column, and waits for the sequencer.
//  3. The network returns. The row is acknowledged, and its value is hidden.
//
// ALTER does wait for the sequencer, which therefore refuses such rows (S10). It must take those of statements that began
// before the change, or every ALTER would fail running writers. The two are told apart by the time of day. If B's clock
// is behind by more than catalog.ColumnsGrace, its old columns are accepted for that much longer.

// Planned is a period in which the columns of a stream must not have been redefined, for some rows to be right. The zero
// value is empty.
type Planned struct{ after, before int64 } // in microseconds

// PlannedAt returns the period for a statement that has begun at a time of day, and uses these columns.
func PlannedAt(began time.Time, columns *state.Schema) (p Planned) {
	if columns == nil {
		return p
	}
	const step = 10_000 // so that a pipe seldom has to send another period
	p.before = began.Add(-catalog.ColumnsGrace).UnixMicro() / step * step
	for i := range columns.Columns {
		if former := columns.Columns[i].Former; len(former) > 0 {
			p.after = max(p.after, former[len(former)-1].Until.UnixMicro())
		}
	}
	return p
}

// Misses reports whether one of the columns was redefined in the period.
func (p Planned) Misses(columns *state.Schema) bool {
	for i := 0; columns != nil && i < len(columns.Columns); i++ {
		former := columns.Columns[i].Former
		for n := len(former) - 1; n >= 0 && former[n].Until.UnixMicro() > p.after; n-- {
			if former[n].Until.UnixMicro() < p.before {
				return true
			}
		}
	}
	return false
}
