package query

import "github.com/walle-log/walle/query/relation"

// guessHorizon narrows a scan to the first values of a sorted index, before the scan has read a row. The index knows
// nothing of the scan's filter, so too few rows with those values may pass the filter. The sort then reads its input
// again: see horizon.wider.
func (it *scanRows) guessHorizon(h *scanHorizon) {
	log, isLog := implements[relation.Log](it.rel)
	x := it.ordering
	if !isLog || x == nil || !x.Sorted || h.of.rows == 0 || h.path.changesRows || len(it.spec.Keys) > 0 {
		return
	}
	first := relation.First{Index: x, Count: h.of.rows, Greatest: h.key.desc, NullsFirst: it.nullsFirst(h.key)}
	first.Filtered = it.filter != nil
	reach := log.Reach(it.f.run.Ctx, it.spec, it.spans, first)
	if reach == nil {
		return
	}
	h.of.guesses = append(h.of.guesses, reach)
	// The scan's first part then has all rows of the reach, unless many of them are ties.
	it.spec.CutoffAfter = 2 * h.of.rows
	it.narrow(selection{lookups: []relation.Lookup{{Kind: relation.LookupReach, Index: x, Reach: reach}}})
}
