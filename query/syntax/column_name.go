package syntax

import (
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"
)

// SubqueryNames holds the name of the result column of each scalar subquery that has been analyzed. The tree alone
// does not reveal that name for a subquery with SELECT *.
type SubqueryNames map[*pg_query.SubLink]string

// Add notes the name of a subquery's column.
func (known *SubqueryNames) Add(l *pg_query.SubLink, name string) {
	if *known == nil {
		*known = SubqueryNames{}
	}
	(*known)[l] = name
}

const unnamed = "?column?"

// ColumnName is PostgreSQL's FigureColname: the name of an unnamed column.
func ColumnName(n *pg_query.Node) string { return SubqueryNames(nil).ColumnName(n) }

// ColumnName is like the function ColumnName, but knows the names of analyzed subqueries.
func (known SubqueryNames) ColumnName(n *pg_query.Node) string {
	if name, _ := known.colname(n); name != "" {
		return name
	}
	return unnamed
}

// colname returns a name for an expression, and the name's priority: 2 for a name that the statement has written, 1
// for the name of a construct or a type, and 0 if there is no name.
func (known SubqueryNames) colname(n *pg_query.Node) (string, int) {
	last := func(names []string) string { return names[len(names)-1] }
	switch n := n.GetNode().(type) {
	case *pg_query.Node_ColumnRef:
		for i := len(n.ColumnRef.Fields) - 1; i >= 0; i-- {
			if s := n.ColumnRef.Fields[i].GetString_(); s != nil {
				return s.Sval, 2
			}
		}
	case *pg_query.Node_AIndirection:
		for i := len(n.AIndirection.Indirection) - 1; i >= 0; i-- {
			if s := n.AIndirection.Indirection[i].GetString_(); s != nil {
				return s.Sval, 2
			}
		}
		return known.colname(n.AIndirection.Arg)
	case *pg_query.Node_FuncCall:
		return last(Names(n.FuncCall.Funcname)), 2
	case *pg_query.Node_AExpr:
		if n.AExpr.Kind == pg_query.A_Expr_Kind_AEXPR_NULLIF {
			return "nullif", 2
		}
	case *pg_query.Node_TypeCast:
		if name, strength := known.colname(n.TypeCast.Arg); strength > 1 {
			return name, strength
		}
		return last(Names(n.TypeCast.TypeName.Names)), 1
	case *pg_query.Node_CollateClause:
		return known.colname(n.CollateClause.Arg)
	case *pg_query.Node_CaseExpr:
		if name, strength := known.colname(n.CaseExpr.Defresult); strength > 1 {
			return name, strength
		}
		return "case", 1
	case *pg_query.Node_AArrayExpr:
		return "array", 2
	case *pg_query.Node_RowExpr:
		return "row", 2
	case *pg_query.Node_CoalesceExpr:
		return "coalesce", 2
	case *pg_query.Node_MinMaxExpr:
		if n.MinMaxExpr.Op == pg_query.MinMaxOp_IS_LEAST {
			return "least", 2
		}
		return "greatest", 2
	case *pg_query.Node_SubLink:
		return known.subLinkName(n.SubLink)
	case *pg_query.Node_SqlvalueFunction:
		return ValueFunctionName(n.SqlvalueFunction.Op), 2
	case *pg_query.Node_GroupingFunc:
		return "grouping", 2
	}
	return "", 0
}

func (known SubqueryNames) subLinkName(l *pg_query.SubLink) (string, int) {
	switch l.SubLinkType {
	case pg_query.SubLinkType_EXISTS_SUBLINK:
		return "exists", 2
	case pg_query.SubLinkType_ARRAY_SUBLINK:
		return "array", 2
	case pg_query.SubLinkType_EXPR_SUBLINK:
		if name := known[l]; name != "" && name != unnamed {
			return name, 2
		}
		list := l.Subselect.GetSelectStmt().GetTargetList()
		if len(list) == 0 {
			return "", 0
		}
		if name := list[0].GetResTarget().GetName(); name != "" {
			return name, 2
		}
		return known.colname(list[0].GetResTarget().GetVal())
	}
	return "", 0
}

// ValueFunctionName returns a keyword such as current_time. The parser adds _N to the form that has a precision.
func ValueFunctionName(op pg_query.SQLValueFunctionOp) string {
	return strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(op.String(), "SVFOP_"), "_N"))
}
