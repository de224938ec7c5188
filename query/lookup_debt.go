package query

import (
	"math"

	"github.com/walle-log/walle/query/relation"
)

// lookupDebt tells a step that looks up a few entries again and again when to read all of them into memory instead: once the
// look-ups have cost as much as that would. So the step takes at most twice as long as the better of both ways.
type lookupDebt struct {
	spent int64 // in small entries that are read into memory
	limit int64 // 0 until the entries have been counted
	count int64 // of the entries
}

// leastDebt is what look-ups have to cost before the entries are counted.
const leastDebt = 2048

// expectedRows returns for how many rows a scan should make room before it reads them into memory.
func (d *lookupDebt) expectedRows(all *scanNode, r *run) int {
	const roomPerRow = 1024 // several times what a row takes before it is there, and is counted
	if len(all.filter)+len(all.bounds) > 0 {
		return 0
	}
	return int(min(d.count, r.WorkMem/roomPerRow))
}

// isDue reports whether the look-ups have cost as much as all entries of a relation. It returns true only once.
func (d *lookupDebt) isDue(rel relation.Relation, r *run) bool {
	if d.limit == 0 && d.spent >= leastDebt {
		d.limit = math.MaxInt64
		if stats, counts := implements[relation.RangeStats](rel); counts { // not of the view, for which a count is a read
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
