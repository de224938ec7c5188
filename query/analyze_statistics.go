package query

import (
	"cmp"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/syntax"
)

const statementStats, statementStatsInfo = "pg_stat_statements", "pg_stat_statements_info"

// isStatementStats recognizes pg_stat_statements(showtext) and pg_stat_statements_info().
func isStatementStats(c *pg_query.FuncCall) bool {
	name := strings.TrimPrefix(strings.Join(syntax.Names(c.Funcname), "."), "public.")
	if len(c.Args) == 0 {
		return name == statementStatsInfo
	}
	return name == statementStats && len(c.Args) == 1 && cmp.Or(c.Args[0].GetNamedArgExpr().GetName(), "showtext") == "showtext"
}

// statementStats analyzes a call of pg_stat_statements_info() as a read of its view. It analyzes
// pg_stat_statements(showtext) as
//
//	LATERAL (SELECT …, CASE WHEN showtext THEN query END AS query, … FROM walle.pg_stat_statements)
func (a *analyzer) statementStats(c *pg_query.FuncCall, as *pg_query.Alias, siblings *scope) (*source, error) {
	at, view := c.Location, statementStats
	if len(c.Args) == 0 {
		view = statementStatsInfo
	}
	rel, err := a.relation("walle", view, at)
	if err != nil {
		return nil, err
	}
	selection := &pg_query.SelectStmt{Op: pg_query.SetOperation_SETOP_NONE,
		FromClause: []*pg_query.Node{pg_query.MakeFullRangeVarNode("walle", view, view, at)}}
	for _, column := range rel.Desc().Columns {
		value := pg_query.MakeColumnRefNode([]*pg_query.Node{pg_query.MakeStrNode(column.Name)}, at)
		if column.Name == "query" {
			showText := cmp.Or(c.Args[0].GetNamedArgExpr().GetArg(), c.Args[0])
			value = pg_query.MakeCaseExprNode(nil, []*pg_query.Node{pg_query.MakeCaseWhenNode(showText, value, at)}, at)
		}
		selection.TargetList = append(selection.TargetList, pg_query.MakeResTargetNodeWithNameAndVal(column.Name, value, at))
	}
	return a.rangeSubselect(&pg_query.RangeSubselect{Lateral: true, Alias: cmp.Or(as, &pg_query.Alias{Aliasname: view}),
		Subquery: &pg_query.Node{Node: &pg_query.Node_SelectStmt{SelectStmt: selection}}}, siblings)
}
