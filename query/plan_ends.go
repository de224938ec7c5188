package query

import (
	"context"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// onlyEnds returns a cheaper input for aggregates that are all min or max of columns that rise along a scan, or have an
// index: they need only the first or the last row that passes its filter. For other aggregates, it returns input itself.
func onlyEnds(input planNode, calls []*aggCall) planNode {
	if len(calls) == 0 {
		return input
	}
	filter, alike := commonFilter(calls)
	scan, ok := maybeWrappedScan(filtered(input, filter))
	if !alike || !ok {
		return input
	}
	minima, maxima := risingArguments("min", calls, scan), risingArguments("max", calls, scan)
	switch len(calls) {
	case len(minima):
		return endOf(scan, minima, false)
	case len(maxima):
		return endOf(scan, maxima, true)
	case len(minima) + len(maxima):
		all := slices.Concat(minima, maxima)
		return &endsNode{first: endOf(scan, all, false), last: endOf(scan, all, true)}
	}
	switch first, last := indexedEnd(scan, calls[0]), indexedEnd(scan, calls[len(calls)-1]); {
	case first == nil || last == nil || len(calls) > 2: // each reads all entries if its values are scattered
		return input
	case len(calls) == 1:
		return first
	default:
		return &endsNode{first, last}
	}
}

// indexedEnd returns the first row in the order of a min or max, or nil if no index can find it.
func indexedEnd(w wrappedScan, call *aggCall) planNode {
	isMax := strings.HasPrefix(call.text, "max(")
	if !isMax && !strings.HasPrefix(call.text, "min(") || mayHaveEffects(call.args[0]) || !mayBeIndexed(w.rel, w.below(call.args[0]), false) {
		return nil
	}
	one := newConstant(datum.Int(1), datum.Int8OID)
	return &sortNode{input: w.around(*w.scanNode), keys: []sortKey{{e: call.args[0], desc: isMax}}, limit: []expr{one, nil}}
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

// risingArguments returns those arguments of an aggregate's calls that are columns which rise along the scan.
func risingArguments(aggregate string, calls []*aggCall, scan wrappedScan) (args []expr) {
	rising := []int{scan.rel.Desc().EntryID, scan.rel.Desc().AppendedAt, scan.versionColumn()}
	for _, c := range calls {
		if !strings.HasPrefix(c.text, aggregate+"(") {
			continue
		}
		if index, ok := scan.maybeColumn(c.args[0]); ok && slices.Contains(rising, index) {
			args = append(args, c.args[0])
		}
	}
	return args
}

// endOf returns the plan for the first or the last values of some rising columns.
func endOf(w wrappedScan, columns []expr, last bool) planNode {
	scan, one := *w.scanNode, newConstant(datum.Int(1), datum.Int8OID)
	scan.desc = last
	if len(w.steps) == 0 {
		scan.limit = []expr{one}
	}
	return &endNode{input: w.around(scan), columns: columns}
}

// endNode has the first row of its input, which is the minimum or the maximum of some columns.
type endNode struct {
	input   planNode
	columns []expr
}

func (n *endNode) children() []planNode              { return []planNode{n.input} }
func (n endNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *endNode) needs(columns columnSet) columnSet { return columns.with(n.columns...) }
func (n *endNode) pass(h hint) (hint, bool)          { return h, false }

func (n *endNode) estimate(x *explainer) Estimate {
	return (&limitNode{input: n.input, limit: newConstant(datum.Int(1), datum.Int8OID)}).estimate(x)
}

func (n *endNode) explain(x *explainer) *ExplainNode { return x.over("Limit", &n.input) }

func (n *endNode) open(r *run, outer *frame) (Rows, error) {
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	return &endRows{Rows: in}, nil
}

type endRows struct {
	Rows
	done bool
}

func (it *endRows) Next(ctx context.Context) bool {
	if it.done {
		return false
	}
	it.done = true
	return it.Rows.Next(ctx)
}

// endsNode has the first and the last row of a scan. If there is no first row, it does not search the entries again.
type endsNode struct{ first, last planNode }

func (n *endsNode) children() []planNode              { return []planNode{n.first, n.last} }
func (n endsNode) with(in []planNode) planNode        { n.first, n.last = in[0], in[1]; return &n }
func (n *endsNode) needs(columns columnSet) columnSet { return columns }
func (n *endsNode) pass(h hint) (hint, bool)          { return h, false }
func (n *endsNode) estimate(x *explainer) Estimate    { return x.estimateInputs(n) }

func (n *endsNode) explain(x *explainer) *ExplainNode { return x.over("Append", &n.first, &n.last) }

func (n *endsNode) open(r *run, outer *frame) (Rows, error) {
	var rows [][]Value
	keep := func(row []Value) (bool, error) {
		rows = append(rows, datum.CloneRow(row))
		return true, nil
	}
	err := eachRow(n.first, r, outer, keep)
	if err == nil && rows != nil {
		err = eachRow(n.last, r, outer, keep)
	}
	return relation.RowsOf(rows...), err
}
