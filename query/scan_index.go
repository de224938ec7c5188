package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/relation"
)

// lookupsBeforeHashing returns how many rows the single lookups of a correlated subquery may examine before the
// subquery is hashed. With an index, hashing pays only after the lookups have taken about as long as a scan.
func lookupsBeforeHashing(p planNode, f *frame) (rows int) {
	walkPlan(p, func(p planNode) bool {
		rows = max(rows, lookupsOfStep(p, f))
		return true
	})
	return rows
}

func lookupsOfStep(p planNode, f *frame) int {
	const scannedPerLooked = 8
	rows := manyLooked
	n, ok := unmeasured(p).(*scanNode)
	if !ok {
		return rows
	}
	rel := f.run.view(n.rel)
	set := n.indexes(rel, f)
	correlated := func(c comparison) bool {
		return c.op == "=" && contains(c.value, isOuterColumn) && set.answering(c) != nil
	}
	// Count the relation itself, and not the snapshot's view of it. At SERIALIZABLE, a count of the view is recorded as
	// a read of all rows.
	stats, counts := implements[relation.RangeStats](n.rel)
	if counts && slices.ContainsFunc(n.terms, func(t scanTerm) bool { return t.limits(correlated) }) {
		kept, _ := stats.CountRange(f.run.Ctx, relation.FullSpan()) // the scan reports an error
		rows = max(rows, int(kept.Count/scannedPerLooked))
	}
	return rows
}

// useIndexesOf adds the indexes of the lookups to the node's description. The lookups of a join are known only when
// the statement runs.
func (n *ExplainNode) useIndexesOf(lookups []relation.Lookup) {
	for _, l := range lookups {
		if l.Index != nil && !slices.Contains(n.Indexes, l.Index.Name) {
			n.Indexes = append(n.Indexes, l.Index.Name)
			n.Type = strings.Replace(n.Type, "Stream Scan", "Index Scan", 1)
		}
		n.useIndexesOf(l.Parts)
	}
}

// narrowingConds returns those conditions of the filter that tell a stream's scan where to read. It adds the names of
// their indexes to the description.
func (n *scanNode) narrowingConds(r *run, out *ExplainNode) (conds []expr) {
	var set indexSet
	spec := relation.ScanSpec{Follow: n.follow, Columns: n.used}
	looksUp := takesLookups(n.rel) && (n.keyTerm() == nil || !spec.KeyLeads(n.rel.Desc().Key))
	if looksUp {
		set = n.indexes(n.rel, &frame{run: r})
	}
	for _, t := range n.terms {
		var found []relation.Lookup
		limits := n.rel.Desc().EntryID >= 0 && t.limits(func(c comparison) bool {
			if by := accessOf(n.rel, c); by != noAccess && !c.isPattern() {
				return by != byVersion
			}
			x := set.answering(c)
			if x != nil {
				found = append(found, relation.Lookup{Index: x})
			}
			return x != nil
		})
		isUsed := n.narrows || (n.follow && found != nil)
		if !t.inferred {
			isUsed = looksUp && !t.limits(n.isKeyValue)
		}
		if limits && isUsed {
			conds = append(conds, t.written)
			out.useIndexesOf(found)
		}
	}
	out.useIndexesOf(set.partial())
	return conds
}

// indexesOfOrder returns the names of the indexes with which the scans below a sort find its first rows.
func (n *sortNode) indexesOfOrder(r *run) (names []string) {
	if n.site == nil {
		return nil
	}
	walkPlan(n.input, func(p planNode) bool {
		if scan, ok := p.(*scanNode); ok && scan.sorted != nil && scan.sorted.site == n.site && scan.order == nil {
			if x := scan.indexes(scan.rel, &frame{run: r}).on(scan.sorted.key.e, false); x != nil {
				names = append(names, x.Name)
			}
		}
		return true
	})
	return names
}
