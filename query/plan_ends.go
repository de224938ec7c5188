package query

import (
	"context"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// onlyEnds optimizes an aggregation that consists only of min and max, over columns that rise along a scan or have an
// index. It returns a plan that reads only the first or the last row that passes the filter. For any other
// aggregation, it returns the input unchanged.
func onlyEnds(input planNode, calls []*aggCall) planNode {
	if len(calls) == 0 {
		return input
	}
	filter, alike := commonFilter(calls)
	rows := filtered(input, filter)
	if _, ok := maybeWrappedScan(rows); !alike || !ok {
		return input
	}
	minima, maxima := risingArguments("min", calls, rows), risingArguments("max", calls, rows)
	switch len(calls) {
	case len(minima):
		return endOf(rows, minima, false)
	case len(maxima):
		return endOf(rows, maxima, true)
	case len(minima) + len(maxima):
		all := slices.Concat(minima, maxima)
		return &endsNode{first: endOf(rows, all, false), last: endOf(rows, all, true)}
	}
	switch first, last := indexedEnd(rows, calls[0]), indexedEnd(rows, calls[len(calls)-1]); {
	case first == nil || last == nil || len(calls) > 2:
		// Allow at most two searches in indexes, because each search reads all entries if the values are scattered.
		return input
	case len(calls) == 1:
		return first
	default:
		return &endsNode{first, last}
	}
}

// byArgument pushes the order of an aggregate's argument down to the scan of its input.
func byArgument(input planNode, arg expr, atScan func(*scanNode, ordering) *scanNode) (planNode, bool) {
	return ordering{keys: []sortKey{{e: arg}}, exact: true, entersSubqueries: true, entersWith: true, atScan: atScan}.push(input)
}

// hasOrderOf pushes an aggregate's argument down to the scan of the input. It then calls the function test with that
// scan and the rewritten argument, and returns the result. It returns false if the argument reaches no scan.
func hasOrderOf(input planNode, arg expr, test func(*scanNode, expr) bool) (ok bool) {
	byArgument(input, arg, func(n *scanNode, o ordering) *scanNode { ok = test(n, o.keys[0].e); return nil })
	return ok
}

// indexedEnd returns the first row in the order of a min or max, or nil if no index can find it.
func indexedEnd(input planNode, call *aggCall) planNode {
	isMax := strings.HasPrefix(call.text, "max(")
	isIndexed := func(n *scanNode, e expr) bool { return mayBeIndexed(n.rel, e, false) }
	if !isMax && !strings.HasPrefix(call.text, "min(") || mayHaveEffects(call.args[0]) || !hasOrderOf(input, call.args[0], isIndexed) {
		return nil
	}
	own, _ := byArgument(input, call.args[0], func(n *scanNode, _ ordering) *scanNode { return n.clone() })
	one := newConstant(datum.Int(1), datum.Int8OID)
	return &sortNode{input: own, keys: []sortKey{{e: call.args[0], desc: isMax}}, limit: []expr{one, nil}}
}

// commonFilter returns the conditions of the calls' FILTER clause. ok is false unless all calls have the same clause,
// and evaluating it twice is harmless.
func commonFilter(calls []*aggCall) (conds []expr, ok bool) {
	first := calls[0].filter
	if first == nil {
		return nil, !slices.ContainsFunc(calls, func(c *aggCall) bool { return c.filter != nil })
	}
	differs := func(c *aggCall) bool { return c.filter == nil || c.filter.String() != first.String() }
	return conjuncts(first), !mayHaveEffects(first) && !slices.ContainsFunc(calls, differs)
}

// risingArguments examines the calls of one aggregate, min or max. It returns those of their arguments that are
// columns whose values increase along the scan.
func risingArguments(aggregate string, calls []*aggCall, input planNode) (args []expr) {
	rises := func(n *scanNode, e expr) bool {
		if key := n.rel.Desc().Key; key != nil && key.Version > 0 && input != planNode(n) { // a hint may name a single key
			s := simplifier{simplifies: true, narrows: true, work: &work{}, effort: maxEffort}
			w, _ := maybeWrappedScan(s.step(input, demand{}))
			n = w.scanNode
		}
		return n.hasOrder([]sortKey{{e: e}})
	}
	for _, c := range calls {
		if strings.HasPrefix(c.text, aggregate+"(") && hasOrderOf(input, c.args[0], rises) {
			args = append(args, c.args[0])
		}
	}
	return args
}

// endOf returns a plan for the first or the last values of columns that increase along the scan.
func endOf(input planNode, columns []expr, last bool) planNode {
	turned, _ := byArgument(input, columns[0], func(n *scanNode, _ ordering) *scanNode {
		scan := n.clone()
		scan.desc = last
		if input == planNode(n) {
			scan.limit = []expr{newConstant(datum.Int(1), datum.Int8OID)}
		}
		return scan
	})
	return &endNode{input: turned, columns: columns}
}

// endNode returns the first row of its input, which has the minimum or the maximum of the columns.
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

// endsNode returns the first and the last row of a scan. If there is no first row, it skips the search for the last.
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
