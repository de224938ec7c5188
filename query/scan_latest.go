package query

import (
	"math"

	"github.com/walle-log/walle/query/relation"
)

// maybeReadLatest optimizes the scan below ORDER BY key DESC LIMIT n. If the key's index shows that the last n entries
// have the greatest keys, in order, it makes the scan read just those entries backwards, and tells the sort that
// nothing is left to do. Otherwise it returns false.
//
// The check is repeated for each execution, since any new row may have a lower key. It requires that all rows of the
// stream reach the sort, and that no step in between depends on their number.
func (n *scanNode) maybeReadLatest(it *scanRows) (ok bool) {
	o := n.sorted
	if o == nil || !o.key.desc || !o.site.mayFix || o.path.changesRows || n.order != nil || len(n.filter)+len(n.bounds) > 0 {
		return false
	}
	h, isLimited := it.f.run.shared[o.site].(*horizon)
	rising, mayRise := implements[relation.Rising](it.rel)
	if !isLimited || !mayRise {
		return false
	}
	it.indexes = n.indexes(it.rel, &it.f)
	x := it.indexes.on(o.key.e, false)
	if x == nil {
		return false
	}
	first, ok := rising.MaybeLatest(it.f.run.Ctx, x, h.needed, o.key.nullsFirst)
	if ok {
		h.isInOrder, it.ordering = true, x
		it.spec.Descending, it.spec.Limit = true, int64(h.needed)
		it.readSpans(relation.Spans{{From: first, To: math.MaxInt64}})
	}
	return ok
}
