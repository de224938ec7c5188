package insert

import (
	pg_query "github.com/pganalyze/pg_query_go/v5"
)

// expressions returns the expressions that compute the value at the given index in each row. An element is nil if the
// value comes from a query and has no identifiable expression.
func (p *Plan) expressions(value int) (list []*pg_query.Node) {
	for _, row := range p.stmt.Rows {
		if row[value].Node != nil { // not DEFAULT
			list = append(list, row[value].Node)
		}
	}
	if p.stmt.Query == nil {
		return list
	}
	for _, row := range p.stmt.Query.GetValuesLists() { // the VALUES list may run as a query, as it does after WITH
		list = append(list, row.GetList().GetItems()[value])
	}
	if list != nil {
		return list
	}
	if targets := p.stmt.Query.GetTargetList(); len(targets) == len(p.given.places) {
		return append(list, targets[value].GetResTarget().GetVal())
	}
	return append(list, nil)
}

// withoutCasts returns an expression with its outer casts removed.
func withoutCasts(n *pg_query.Node) *pg_query.Node {
	for n.GetTypeCast() != nil {
		n = n.GetTypeCast().GetArg()
	}
	return n
}
