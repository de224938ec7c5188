package query

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/relation"
)

// estimate counts the rows within the bounds if those are known, and guesses the share that passes the filter.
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

// rowsWithin returns how many rows lie within the bounds of a scan.
func (n *scanNode) rowsWithin(x *explainer) float64 {
	if _, counts := implements[relation.RangeStats](n.rel); !counts {
		return callRows
	}
	_, _, rows := n.counted(x)
	if !n.readsOuter() {
		return rows
	}
	for _, b := range n.bounds { // bounds that depend on the row of another relation
		switch {
		case b.op == "=" && !b.isList && !b.onTime:
			rows = min(rows, 1)
		default:
			rows *= otherShare
		}
	}
	return rows
}

// explain describes a scan. It shows the conditions that choose the entries, and also their ranges unless those depend
// on another row.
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
	for _, cond := range n.narrowingConds(x.run, out) {
		if !contains(cond, listsRows) && !slices.Contains(conds, cond) {
			conds = append(conds, cond)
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

// counted returns the ranges that the bounds ask for, the parts of those ranges that exist, and the number of rows in
// them. It ignores bounds that depend on another row. The relation must implement RangeStats.
func (n *scanNode) counted(x *explainer) (asked, existing []relation.Span, rows float64) {
	stats, _ := implements[relation.RangeStats](n.rel)
	asked = []relation.Span{relation.FullSpan()}
	if !n.readsOuter() && x.err == nil {
		asked, _, x.err = n.ranges(&frame{run: x.run})
	}
	for i := 0; i < len(asked) && x.err == nil; i++ {
		var c relation.RangeCount
		if c, x.err = stats.CountRange(x.run.Ctx, asked[i]); c.Count > 0 {
			existing, rows = append(existing, relation.Span{From: c.Min, To: c.Max}), rows+float64(c.Count)
		}
	}
	return asked, existing, rows
}

// explainEntries adds the range of entries that the scan reads to the description.
func (n *scanNode) explainEntries(x *explainer, out *ExplainNode) {
	if _, counts := implements[relation.RangeStats](n.rel); !counts || n.rel.Desc().EntryID < 0 || n.readsOuter() {
		return
	}
	if asked, existing, _ := n.counted(x); n.follow {
		out.detail("Entries", formatSpans(asked))
	} else {
		out.detail("Entries", cmp.Or(formatSpans(existing), "none"))
	}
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

func readsOuter(e expr) bool { return contains(e, isOuterColumn) || hasSubquery(e) }
