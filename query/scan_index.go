package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// The steps above a scan use its indexes too: a correlated subquery, and a sort that keeps only its first rows.

// lookupsBeforeHashing returns for how many rows a correlated subquery may look before it hashes all rows. With an
// index, that pays only once the look-ups have taken about as long as a scan.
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
	stats, counts := implements[relation.RangeStats](n.rel) // not of the view, for which a count is a read of all rows
	if counts && slices.ContainsFunc(n.terms, func(t scanTerm) bool { return t.limits(correlated) }) {
		kept, _ := stats.CountRange(f.run.Ctx, relation.FullSpan()) // the scan reports an error
		rows = max(rows, int(kept.Count/scannedPerLooked))
	}
	return rows
}

// seekFirstRows lets the scan below ORDER BY … LIMIT skip the entries that cannot displace the sort's last row. An
// indexed value usually rises along the log, so the scan begins at the end that should have the first rows. If the value
// does not, the scan merely skips less.
func seekFirstRows(in Rows, s *firstRows) {
	key := s.by[0]
	in, e := below(in, key.e, isVolatile)
	scan, ok := in.(*scanRows)
	if !ok || !scan.mayNarrow() || isStopped(isVolatile, scan.conds...) || scan.ordered || scan.spec.Descending {
		return
	}
	x := scan.indexes.on(e, false)
	if x == nil {
		return
	}
	scan.spec.Descending, scan.ordering = key.desc, x
	key.nullsFirst = key.nullsFirst && !scan.indexes.holds(scan.indexes.signature(notNull(e)))
	scan.readSpans(scan.spans)
	scan.spec.Cutoff = func() relation.Lookup {
		if s.runs != nil || len(s.rows) < s.most {
			return relation.Lookup{}
		}
		return notAfter(x, key, s.rows[0].row[s.at[0]])
	}
}

// notAfter returns the rows that a key does not sort after a value.
func notAfter(x *relation.Index, key sortKey, last Value) relation.Lookup {
	values := relation.Lookup{Kind: relation.LookupRange, Index: x, High: last}
	if key.desc {
		values.Low, values.High = last, datum.Null
	}
	switch {
	case last.IsNull() && key.nullsFirst:
		return relation.Lookup{Kind: relation.LookupNull, Index: x}
	case last.IsNull() || key.nullsFirst:
		return orNull(values)
	}
	return values
}

// below returns an expression over the rows of the outermost step as one over the rows of the scan.
func (w wrappedScan) below(e expr) expr {
	for _, step := range w.steps {
		e = unprojected(e, step)
	}
	return e
}

// useIndexesOf names the indexes of look-ups. Those of a join are known only once the statement runs.
func (n *ExplainNode) useIndexesOf(lookups []relation.Lookup) {
	for _, l := range lookups {
		if l.Index != nil && !slices.Contains(n.Indexes, l.Index.Name) {
			n.Indexes = append(n.Indexes, l.Index.Name)
			n.Type = strings.Replace(n.Type, "Stream Scan", "Index Scan", 1)
		}
		n.useIndexesOf(l.Parts)
	}
}

// narrowingConds returns the conditions of the filter that tell a stream's scan where to read, and names their indexes.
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

// indexOfOrder returns the name of the index with which seekFirstRows is going to read the input, or "".
func (n *sortNode) indexOfOrder(r *run) string {
	if w, ok := maybeWrappedScan(n.input); ok && n.limit != nil && n.on == nil && w.order == nil {
		if x := w.indexes(w.rel, &frame{run: r}).on(w.below(n.keys[0].e), false); x != nil {
			return x.Name
		}
	}
	return ""
}
