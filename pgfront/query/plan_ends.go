package query

import (
	"cmp"
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// onlyEnds returns a cheaper input for aggregates that are all min or max of columns that rise along a scan: they need
// only the first or the last row that passes its filter. For other aggregates, it returns input itself.
func onlyEnds(input planNode, calls []*aggCall) planNode {
	if len(calls) == 0 {
		return input
	}
	filter, alike := commonFilter(calls)
	scan, ok := maybeWrappedScan(filteredAbove(input, filter))
	if !alike || !ok {
		return input
	}
	minima, maxima := countOverRising("min", calls, scan), countOverRising("max", calls, scan)
	switch len(calls) {
	case minima:
		return endOf(scan, false)
	case maxima:
		return endOf(scan, true)
	case minima + maxima:
		return &endsNode{first: endOf(scan, false), last: endOf(scan, true)}
	}
	return input
}

// commonFilter returns the conditions of FILTER. ok is false unless all calls have the same, and these may be evaluated twice.
func commonFilter(calls []*aggCall) (conds []expr, ok bool) {
	first := calls[0].filter
	if first == nil {
		return nil, !slices.ContainsFunc(calls, func(c *aggCall) bool { return c.filter != nil })
	}
	differs := func(c *aggCall) bool { return c.filter == nil || c.filter.String() != first.String() }
	return conjuncts(first), !mayHaveEffects(first) && !slices.ContainsFunc(calls, differs)
}

// countOverRising counts the calls of an aggregate whose argument is a column that rises along the scan.
func countOverRising(aggregate string, calls []*aggCall, scan wrappedScan) (count int) {
	desc := scan.rel.Desc()
	rising := []int{desc.EntryID, desc.AppendedAt}
	// A transaction's own row may have a version, but no entry_id yet, and an extreme scan that uses both leaves it out.
	// Such a scan serves only the plainest form, the first or the latest entry of a key.
	isOther := func(c *aggCall) bool { return !strings.HasPrefix(c.text, aggregate+"(") }
	usesEntry := slices.Contains(scan.used[desc.EntryID:max(desc.EntryID, desc.AppendedAt)+1], true)
	if !usesEntry || (len(scan.steps) == 0 && !slices.ContainsFunc(calls, isOther)) {
		rising = append(rising, scan.versionColumn())
	}
	for _, c := range calls {
		if isOther(c) {
			continue
		}
		if index, ok := scan.maybeColumn(c.args[0]); ok && slices.Contains(rising, index) {
			count++
		}
	}
	return count
}

// endOf returns the plan for the first or the last row of a scan.
func endOf(w wrappedScan, last bool) planNode {
	scan, one := *w.scanNode, newConstant(datum.Int(1), datum.Int8OID)
	scan.desc, scan.extreme = last, true
	if len(w.steps) == 0 {
		scan.limit = []expr{one}
	}
	return &limitNode{input: w.around(scan), limit: one}
}

// endsNode has the first and the last row of a scan. If there is no first row, it does not search the entries again.
type endsNode struct{ first, last planNode }

func (n *endsNode) children() []planNode           { return []planNode{n.first, n.last} }
func (n *endsNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *endsNode) explain(x *explainer) *ExplainNode {
	out := &ExplainNode{Type: "Append"}
	x.input(out, &n.first)
	x.input(out, &n.last)
	return out
}

func (n *endsNode) open(r *run, outer *frame) (Rows, error) {
	var rows [][]Value
	for _, end := range n.children() {
		in, err := end.open(r, outer)
		if err != nil {
			return nil, err
		}
		if in.Next(r.Ctx) {
			rows = append(rows, datum.CloneRow(in.Row()))
		}
		if err := cmp.Or(in.Err(), in.Close()); err != nil {
			return nil, err
		}
		if rows == nil {
			break
		}
	}
	return relation.RowsOf(rows...), nil
}
