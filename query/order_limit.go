package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
)

// The analyzer tells a sort about the LIMIT of its own query. This file finds other sorts whose first rows are all
// that is needed.

// limitSort passes the limit n to a sort below the limit, if each step between the two returns one row for each input
// row. This handles WITH TIES, and a LIMIT outside the subquery that has the ORDER BY.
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

// firstRanks optimizes a window below a hint such as row_number() <= 10. It returns a window whose input is limited to
// the first rows and their peers. Without such a hint, it returns n.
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

// rowCount converts the bound of a rank to a LIMIT. It never fails: the original condition raises the error if a row
// reaches it.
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
