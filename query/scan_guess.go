package query

import "github.com/walle-log/walle/query/relation"

// guessHorizon narrows a scan to the first values of a sorted index, before it has read a row. The index knows nothing of
// the scan's filter, so those values may make too few rows. The sort then reads its input again: see horizon.wider.
func (it *scanRows) guessHorizon(h *scanHorizon) {
	log, isLog := implements[relation.Log](it.rel)
	x := it.ordering
	if !isLog || x == nil || !x.Sorted || h.of.rows == 0 || h.path.changesRows || len(it.spec.Keys) > 0 {
		return
	}
	first := relation.First{Index: x, Count: h.of.rows, Greatest: h.key.desc, NullsFirst: it.nullsFirst(h.key)}
	reach := log.Reach(it.f.run.Ctx, it.spec, it.spans, first)
	if reach == nil {
		return
	}
	h.of.guesses = append(h.of.guesses, reach)
	it.spec.CutoffAfter = 2 * h.of.rows // the first part then has all rows of the reach, unless many are ties
	it.narrow(selection{lookups: []relation.Lookup{{Kind: relation.LookupReach, Index: x, Reach: reach}}})
}
