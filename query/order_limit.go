package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// Analysis tells a sort about the LIMIT of its own query. This file finds the other sorts of which only the first rows count.

// limitSort tells a sort about the limit n, if the steps between them have one row for each of the sort's. So it serves
// WITH TIES, and a LIMIT outside the subquery that has the ORDER BY.
func (s *simplifier) limitSort(n *limitNode, p planNode) planNode {
	switch below := p.(type) {
	case *projectNode, *frameNode, *dropColumnsNode:
		if n.ties == nil && !slices.ContainsFunc(expressionsOf(p), isVolatile) {
			return p.(step).with([]planNode{s.limitSort(n, p.children()[0])})
		}
	case *sortNode:
		isFixed := n.limit != nil && isFixedInRun(n.limit) && isFixedInRun(n.offset)
		if sort := *below; sort.limit == nil && sort.on == nil && isFixed && (n.ties == nil || s.mayReadAhead) {
			sort.limit, sort.showsOffset, sort.keepsAll = []expr{n.limit, n.offset}, true, n.ties != nil
			sort.orderScans(s.simplifies, s.mayReadAhead)
			return s.postponeSubqueries(&sort)
		}
	}
	return p
}

// firstRanks returns a window that gets only its first rows and their peers, if a hint such as row_number() <= 10 drops
// all later ones.
func (n *windowNode) firstRanks(hints []hint) step {
	first := n.calls[0]
	if len(n.passes) > 1 || len(first.partition) > 0 || len(first.order) == 0 || slices.ContainsFunc(keyExprs(first.order), mayHaveEffects) {
		return n
	}
	if margin, ok := n.marginAfter(first.order[0]); !ok || margin > 0 {
		return n
	}
	for _, h := range hints {
		for _, t := range termOf(h.cond, isFixedInRun).conjuncts() {
			if t.kind == comparedTerm && !t.isList && datum.IsInteger(t.t) && slices.Contains([]string{"<", "<=", "="}, t.op) && n.isRank(t.operand) {
				sorted := &sortNode{input: n.input, keys: first.order}
				return n.with([]planNode{&limitNode{input: sorted, limit: &rowCount{t.value}, ties: first.order}}).(step)
			}
		}
	}
	return n
}

func (n *windowNode) isRank(e expr) bool {
	result, ok := e.(*column)
	return ok && slices.ContainsFunc(n.calls, func(c *windowCall) bool {
		return c.slot == result.index && (strings.HasPrefix(c.text, "row_number(") || strings.HasPrefix(c.text, "rank("))
	})
}

// rowCount is a bound of a rank as a LIMIT. It never fails: the condition itself has the error if a row reaches it.
type rowCount struct{ expr }

func (c *rowCount) inputs() []expr      { return []expr{c.expr} }
func (c *rowCount) with(in []expr) expr { return &rowCount{in[0]} }

func (c *rowCount) eval(f *frame) (Value, error) {
	v, err := c.expr.eval(f)
	if err != nil {
		return datum.Null, nil
	}
	return datum.Int(max(v.Int(), 0)), nil
}
