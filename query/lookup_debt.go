package query

import (
	"math"

	"github.com/walle-log/walle/query/relation"
)

// lookupDebt decides when a step should stop looking up entries one by one, and read all of them into memory instead.
// The step switches once the lookups have cost as much as the full read would. It thus takes at most twice as long as
// the better of the two strategies.
type lookupDebt struct {
	spent int64 // the cost of the lookups so far, in the unit of entryCost
	limit int64 // the cost of the full read; 0 until the entries have been counted
	count int64 // the number of the relation's entries
}

// leastDebt is the cost that lookups must reach before the relation's entries are counted.
const leastDebt = 2048

// expectedRows returns how many rows to preallocate before a scan is read into memory.
func (d *lookupDebt) expectedRows(all *scanNode, r *run) int {
	const roomPerRow = 1024 // several times the uncounted memory that is preallocated for each row
	if len(all.filter)+len(all.bounds) > 0 {
		return 0
	}
	return int(min(d.count, r.WorkMem/roomPerRow))
}

// isDue reports whether the lookups have cost as much as reading the whole relation. It returns true only once.
func (d *lookupDebt) isDue(rel relation.Relation, r *run) bool {
	if d.limit == 0 && d.spent >= leastDebt {
		d.limit = math.MaxInt64
		// Count the relation itself, and not the snapshot's view of it. At SERIALIZABLE, a count of the view is
		// recorded as a read.
		if stats, counts := implements[relation.RangeStats](rel); counts {
			if kept, err := stats.CountRange(r.Ctx, relation.FullSpan()); err == nil {
				d.count, d.limit = kept.Count, 1+kept.Count*int64(entryCost(r.view(rel), r))
			}
		}
	}
	if d.limit == 0 || d.spent < d.limit {
		return false
	}
	d.limit = math.MaxInt64
	return true
}
