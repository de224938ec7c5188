package query

import (
	"cmp"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// onlyEnds returns a cheaper input for aggregates that are all min or max of columns that rise along a scan: they need
// only the first or the last row that passes its filter. For other aggregates, it returns input itself.
func onlyEnds(input planNode, calls []*aggCall) planNode {
	if once, ok := input.(*oneTimeFilterNode); ok {
		return withInput(once, onlyEnds(once.input, calls))
	}
	scan, ok := input.(*scanNode)
	if !ok || len(calls) == 0 || scan.follow || scan.rel.Desc().EntryID < 0 {
		return input
	}
	minima, maxima := countOverRising("min", calls, scan), countOverRising("max", calls, scan)
	switch len(calls) {
	case minima:
		return endOf(*scan, false)
	case maxima:
		return endOf(*scan, true)
	case minima + maxima:
		return &endsNode{first: endOf(*scan, false), last: endOf(*scan, true)}
	}
	return input
}

// countOverRising counts the calls of an aggregate whose argument is a column that rises along the scan.
func countOverRising(aggregate string, calls []*aggCall, scan *scanNode) (count int) {
	rising := []int{scan.rel.Desc().EntryID, scan.rel.Desc().AppendedAt, scan.versionColumn()}
	for _, c := range calls {
		if slices.ContainsFunc(rising, func(i int) bool { return c.text == aggregate+"("+(&column{index: i}).String()+")" }) {
			count++
		}
	}
	return count
}

// endOf returns the plan for the first or the last row of a scan.
func endOf(scan scanNode, last bool) planNode {
	one := newConstant(datum.Int(1), datum.Int8OID)
	scan.desc, scan.limit, scan.extreme = last, []expr{one}, true
	return &limitNode{input: &scan, limit: one}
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
