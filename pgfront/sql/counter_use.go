package sql

import (
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"
)

// noticesDraws reports whether an expression could observe at what time numbers are drawn from a counter, which is the
// sequence of a table's serial column. It could if it calls nextval() or setval(), or if it has a subquery, which may see
// the numbers of other sessions.
func noticesDraws(e *pg_query.Node) bool {
	for range nodesOf[*pg_query.SubLink](e) {
		return true
	}
	for call := range nodesOf[*pg_query.FuncCall](e) {
		if name := call.Funcname[len(call.Funcname)-1].GetString_().GetSval(); name == "nextval" || name == "setval" {
			return true
		}
	}
	return false
}

func valuesNoticeDraws(values []Value) bool {
	return slices.ContainsFunc(values, func(v Value) bool { return v.Kind == ValueExpr && noticesDraws(v.Node) })
}

// NoticesDraws reports whether the statement has a query, or calls nextval() or setval().
func (s *Insert) NoticesDraws() bool {
	return s.Query != nil || slices.ContainsFunc(s.Rows, valuesNoticeDraws) ||
		(s.Returning != nil && slices.ContainsFunc(s.Returning.Targets, noticesDraws))
}

// NoticesDraws reports whether an argument has a subquery, or calls nextval() or setval().
func (s *Execute) NoticesDraws() bool { return valuesNoticeDraws(s.Args) }
