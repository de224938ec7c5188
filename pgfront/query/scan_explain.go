package query

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// estimate counts the rows between the bounds where they are known, and guesses at what
// the filter lets through.
func (n *scanNode) estimate(x *explainer) Estimate {
	e := Estimate{Rows: n.rowsWithin(x)}
	key := n.keyTerm()
	if key != nil {
		e.Rows = min(e.Rows, keyRows)
	}
	e.Total = e.Rows * rowCost
	var types []OID
	for i, c := range n.rel.Desc().Columns {
		if n.used[i] {
			types = append(types, c.Type)
		}
	}
	e.Width = widthOfTypes(types)
	for _, cond := range n.filter {
		if key == nil || cond != key.written {
			e = e.filtered(cond)
		}
	}
	return e
}

// keyRows is a guess at how many entries a look-up finds.
const keyRows = 10

// rowsWithin is how many rows the bounds of a scan leave.
func (n *scanNode) rowsWithin(x *explainer) float64 {
	stats, counts := implements[relation.RangeStats](n.rel)
	if !counts {
		return callRows
	}
	spans := []relation.Span{relation.FullSpan()}
	outer := n.readsOuter()
	if !outer {
		var err error
		if spans, _, err = n.ranges(&frame{run: x.run}); err != nil {
			x.err = err
			return 0
		}
	}
	rows := 0.0
	for _, s := range spans {
		c, err := stats.CountRange(x.run.Ctx, s)
		if err != nil {
			x.err = err
			return 0
		}
		rows += float64(c.Count)
	}
	if !outer {
		return rows
	}
	for _, b := range n.bounds { // on what is known only with another row
		switch {
		case b.op == "=" && !b.isList && !b.onTime:
			rows = min(rows, 1)
		default:
			rows *= otherShare
		}
	}
	return rows
}

// explain describes the reading of a relation: what of it is read is told by
// conditions, and in numbers where they do not depend on another row.
func (n *scanNode) explain(x *explainer) *ExplainNode {
	desc := n.rel.Desc()
	out := &ExplainNode{Type: "Relation Scan", Relation: desc.Name}
	if desc.Schema != "public" {
		out.Relation = desc.Schema + "." + desc.Name
	}
	if desc.EntryID >= 0 {
		out.Type = "Stream Scan"
	}
	var conds []expr
	filter := n.filter
	if key := n.keyTerm(); key != nil {
		out.Type, conds = "Key Index Scan", []expr{key.written}
		filter = slices.DeleteFunc(slices.Clone(filter), func(e expr) bool { return e == key.written })
	}
	if name := n.nameCondition(); name != nil {
		conds = []expr{name}
		filter = slices.DeleteFunc(slices.Clone(filter), func(e expr) bool { return e == expr(name) })
	}
	switch {
	case n.follow:
		out.Type = "Stream Tail"
	case n.desc:
		out.Type += " Backward"
	}
	if n.name != nil {
		out.detail("Stream", x.text(n.name))
	}
	for _, b := range n.bounds {
		conds = append(conds, b.cond)
	}
	looked, indexes := n.indexTerms(x.run)
	for _, index := range indexes {
		out.useIndex(index)
	}
	for _, cond := range looked {
		if !contains(cond, listsRows) && !slices.Contains(conds, cond) {
			conds = append(conds, cond)
		}
	}
	withoutIndex := func(c comparison) bool { return n.finds(byEntry, byTime)(c) || n.isKeyValue(c) }
	for _, t := range n.terms {
		narrows := n.narrows && t.inferred && desc.EntryID >= 0 && t.limits(withoutIndex)
		if narrows && !slices.Contains(conds, t.written) && !contains(t.written, listsRows) {
			conds = append(conds, t.written)
		}
	}
	out.detail("Index Cond", x.all(conds))
	n.explainEntries(x, out)
	out.detail("Filter", x.all(filter))
	x.subqueries(out, append(conds, filter...)...)
	if x.analyze && n.name == nil {
		read := &ReadActual{}
		out.Actual = &ExplainActual{Read: read}
		n.rel = &instrumentedRelation{Relation: n.rel, read: read, node: out}
	}
	return out
}

// explainEntries tells the range that is read.
func (n *scanNode) explainEntries(x *explainer, out *ExplainNode) {
	stats, counts := implements[relation.RangeStats](n.rel)
	if !counts || n.rel.Desc().EntryID < 0 || n.readsOuter() {
		return
	}
	spans, _, err := n.ranges(&frame{run: x.run})
	if err != nil {
		x.err = err
		return
	}
	if n.follow {
		out.detail("Entries", formatSpans(spans))
		return
	}
	var shown []relation.Span
	for _, s := range spans {
		c, err := stats.CountRange(x.run.Ctx, s)
		if err != nil {
			x.err = err
			return
		}
		if c.Count > 0 {
			shown = append(shown, relation.Span{From: c.Min, To: c.Max})
		}
	}
	if shown == nil {
		out.detail("Entries", "none")
		return
	}
	out.detail("Entries", formatSpans(shown))
}

// spansShown is how many ranges are listed.
const spansShown = 8

func formatSpans(spans []relation.Span) string {
	var parts []string
	for i, s := range spans {
		switch {
		case i == spansShown:
			return strings.Join(append(parts, fmt.Sprintf("… (%d ranges)", len(spans))), ", ")
		case s.From == s.To:
			parts = append(parts, fmt.Sprint(s.From))
		case s.To == relation.FullSpan().To && s.From == relation.FullSpan().From:
			parts = append(parts, "new ones")
		case s.To == relation.FullSpan().To:
			parts = append(parts, fmt.Sprintf("%d..", s.From))
		default:
			parts = append(parts, fmt.Sprintf("%d..%d", s.From, s.To))
		}
	}
	return strings.Join(parts, ", ")
}

// String lists ranges of entry_id.
func (r *ReadActual) String() string { return formatSpans(r.Spans) }

// readsOuter tells whether the bounds depend on the row of another relation.
func (n *scanNode) readsOuter() bool {
	return slices.ContainsFunc(n.bounds, func(b bound) bool { return readsOuter(b.value) }) || n.from != nil && readsOuter(n.from)
}

func readsOuter(e expr) bool {
	return contains(e, func(e expr) bool {
		_, outer := e.(*outerColumn)
		return outer || queryOf(e) != nil
	})
}
