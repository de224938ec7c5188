package query

import (
	"slices"
	"strings"
)

// maxMargin is the most rows that a window may look ahead if an ordering is to pass it.
const maxMargin = 1000

// marginAfter returns how many later rows, in the order of key, may affect the window results of a row. The row's
// peers are not counted. ok is false if there is no such limit.
func (n *windowNode) marginAfter(key sortKey) (margin int, ok bool) {
	key.e = slotsAsColumns(key.e)
	for _, calls := range n.passes { // a pass may use the results of an earlier one
		most := 0
		for _, c := range calls {
			ahead, ok := c.marginAfter(key)
			if !ok {
				return 0, false
			}
			most = max(most, ahead)
		}
		if margin > 0 && most > 0 { // margins do not add up: passes may put peers in different orders
			return 0, false
		}
		margin = max(margin, most)
	}
	return margin, true
}

func (c *windowCall) marginAfter(key sortKey) (margin int, ok bool) {
	if h := (hint{cond: key.e}); h.isAmong(c.partition) && treatsEqualsAlike(key.e) {
		return 0, true
	}
	if len(c.order) == 0 {
		return 0, false
	}
	first := c.order[0]
	isAlike := first.desc == key.desc && first.nullsFirst == key.nullsFirst && slotsAsColumns(first.e).String() == key.e.String()
	margin, ok = c.rowsAhead()
	return margin, ok && isAlike && (margin == 0 || len(c.partition) == 0)
}

// rowsAhead returns how far the call looks beyond the peers of the current row. ok is false if that may be far.
func (c *windowCall) rowsAhead() (rows int, ok bool) {
	distance := func(e expr, sign int64) (int, bool) {
		n, ok := e.(*constant)
		if !ok || n.value.Int() < -maxMargin || n.value.Int() > maxMargin {
			return 0, false
		}
		return int(max(sign*n.value.Int(), 0)), true
	}
	name, _, _ := strings.Cut(c.text, "(")
	switch sign, end := map[string]int64{"lag": -1, "lead": 1}[name], c.frame.end; {
	case sign != 0 && len(c.args) > 1:
		return distance(c.args[1], sign)
	case sign != 0:
		return int(max(sign, 0)), true
	case c.agg == nil && !slices.Contains([]string{"first_value", "last_value", "nth_value"}, name):
		return 0, slices.Contains([]string{"row_number", "rank", "dense_rank"}, name)
	case end.unbounded:
		return 0, false
	case end.offset == nil || end.preceding:
		return 0, true
	case c.frame.mode == rowsFrame:
		return distance(end.offset, 1)
	}
	return 0, false
}

// impliedOrder returns the order in which a window step returns its rows, or nil. Under a LIMIT, the planner adds that
// order as an ORDER BY, so that the scans can stop early.
func impliedOrder(p planNode) []sortKey {
	n, ok := p.(*windowNode)
	if !ok {
		return nil
	}
	last := n.passes[len(n.passes)-1][0]
	if len(last.partition) > 0 || len(last.order) == 0 || mayHaveEffects(last.order[0].e) {
		return nil
	}
	if _, passes := n.marginAfter(last.order[0]); !passes {
		return nil
	}
	return last.order[:1]
}
