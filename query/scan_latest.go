package query

import (
	"math"

	"github.com/walle-log/walle/query/relation"
)

// maybeReadLatest turns the scan below ORDER BY key DESC LIMIT n into one of the last n entries, backwards, and tells the sort
// that it has nothing to do. It reports false unless the key's index shows that those are the sort's rows, in its order.
//
// The check is made for each execution, since any new row may have a lower key. It needs all rows of the stream to reach the
// sort, and nothing between the two to care how many there are.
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
