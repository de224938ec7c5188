package sql

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// insert converts an INSERT. A plain VALUES list becomes Rows, and any other source becomes a Query. A form that
// streams do not support becomes an Unsupported.
func (p piece) insert(src Source, n *pg_query.InsertStmt) (Statement, *pgerror.Error) {
	if hint := insertHint(n); hint != "" {
		return &Unsupported{Source: src, What: "this form of INSERT", Hint: hint}, nil
	}
	stream, err := p.relation(n.GetRelation())
	if err != nil {
		return nil, err
	}
	s := &Insert{
		Source:              src,
		Stream:              stream,
		Alias:               n.GetRelation().GetAlias().GetAliasname(),
		OverridingSystem:    n.GetOverride() == pg_query.OverridingKind_OVERRIDING_SYSTEM_VALUE,
		OnConflictDoNothing: n.GetOnConflictClause() != nil,
	}
	for _, column := range n.GetCols() {
		target := column.GetResTarget()
		s.Columns = append(s.Columns, Column{Name: target.GetName(), Location: target.GetLocation()})
	}
	infer := n.GetOnConflictClause().GetInfer()
	s.ConflictConstraint = infer.GetConname()
	for _, element := range infer.GetIndexElems() {
		column := Column{Name: element.GetIndexElem().GetName(), Location: infer.GetLocation()}
		s.ConflictColumns = append(s.ConflictColumns, column)
	}
	if len(n.GetReturningList()) > 0 {
		s.Returning = &ReturningList{Targets: n.GetReturningList()}
	}
	return s, p.rows(s, n)
}

// insertHint returns the hint for an INSERT that streams do not support, or "" if it is supported.
func insertHint(n *pg_query.InsertStmt) string {
	conflict := n.GetOnConflictClause()
	switch {
	case conflict.GetAction() == pg_query.OnConflictAction_ONCONFLICT_UPDATE:
		return "Entries never change. Use ON CONFLICT DO NOTHING."
	case conflict.GetInfer().GetWhereClause() != nil:
		return "Use ON CONFLICT DO NOTHING, with no target or only the columns of a unique key."
	case n.GetOverride() == pg_query.OverridingKind_OVERRIDING_USER_VALUE:
		return "Leave out entry_id or the identity column to have it given."
	case writesData(n.GetWithClause()):
		return "Only SELECT may stand in WITH."
	case n.GetWithClause() != nil && returningReadsWith(n):
		return "RETURNING cannot read a WITH query. Write that query as a subquery in RETURNING."
	}
	for _, column := range n.GetCols() {
		if len(column.GetResTarget().GetIndirection()) > 0 {
			return "Columns of streams have no fields and no elements."
		}
	}
	for _, element := range conflict.GetInfer().GetIndexElems() {
		if element.GetIndexElem().GetName() == "" {
			return "Use ON CONFLICT DO NOTHING, with no target or only the columns of a unique key."
		}
	}
	return ""
}

// writesData reports whether a WITH clause contains INSERT or another statement that is not a query.
func writesData(with *pg_query.WithClause) bool {
	for _, cte := range with.GetCtes() {
		if cte.GetCommonTableExpr().GetCtequery().GetSelectStmt() == nil {
			return true
		}
	}
	return false
}

// returningReadsWith reports whether a subquery in RETURNING refers to a query of the WITH clause that precedes INSERT.
func returningReadsWith(n *pg_query.InsertStmt) bool {
	returning := &pg_query.SelectStmt{TargetList: n.GetReturningList()}
	return slices.ContainsFunc(n.GetWithClause().GetCtes(), func(cte *pg_query.Node) bool {
		return syntax.RefersTo(returning, cte.GetCommonTableExpr().GetCtename())
	})
}

// relation returns the name of a relation that a statement refers to. PostgreSQL's parser has already truncated the name
// to 63 bytes, so its length is checked on the original tokens.
func (p piece) relation(r *pg_query.RangeVar) (Name, *pgerror.Error) {
	n := Name{
		Database: r.GetCatalogname(),
		Schema:   r.GetSchemaname(),
		Name:     r.GetRelname(),
		Location: r.GetLocation(),
	}
	first := slices.IndexFunc(p.tokens, func(t token) bool { return t.start-p.base >= n.Location })
	for i := first; i >= 0 && i < len(p.tokens); i += 2 {
		t := p.tokens[i]
		if err := p.checkIdentifier(t, unquote(p.text(t))); err != nil {
			return n, err
		}
		if i+1 == len(p.tokens) || !p.is(p.tokens[i+1], '.') {
			break
		}
	}
	return n, nil
}

// rows sets s.Rows for a plain VALUES list, and s.Query for any other source of rows.
func (p piece) rows(s *Insert, n *pg_query.InsertStmt) *pgerror.Error {
	query := n.GetSelectStmt().GetSelectStmt()
	if query == nil {
		s.Rows = [][]Value{{}}
		return nil
	}
	if n.GetWithClause() != nil || !isPlainValues(query) {
		s.Query = query
		return p.addWith(query, n.GetWithClause())
	}
	s.Rows = make([][]Value, len(query.GetValuesLists()))
	for i, list := range query.GetValuesLists() {
		items := list.GetList().GetItems()
		row := make([]Value, len(items))
		for j, item := range items {
			row[j] = p.valueOf(item)
		}
		if len(row) != len(s.Rows[0]) && i > 0 {
			return p.errRagged(row)
		}
		s.Rows[i] = row
	}
	return nil
}

// errRagged returns the error for a row of VALUES whose length differs from the previous row's. PostgreSQL's grammar
// has no empty rows, so row[0] exists.
func (p piece) errRagged(row []Value) *pgerror.Error {
	return &pgerror.Error{
		Code:     pgerrcode.SyntaxError,
		Message:  "VALUES lists must all be the same length",
		Position: position(p.query, int(p.base+max(row[0].Location, 0))),
	}
}

// isPlainValues tells whether a query is VALUES (…), (…) and nothing besides.
func isPlainValues(q *pg_query.SelectStmt) bool {
	return len(q.GetValuesLists()) > 0 && q.GetSortClause() == nil && q.GetLimitCount() == nil &&
		q.GetLimitOffset() == nil && q.GetWithClause() == nil && q.GetLockingClause() == nil
}

// addWith moves a WITH clause from before INSERT into the INSERT's query. The meaning is the same, unless the query
// has its own WITH.
func (p piece) addWith(query *pg_query.SelectStmt, with *pg_query.WithClause) *pgerror.Error {
	if with == nil {
		return nil
	}
	if query.GetWithClause() != nil {
		return &pgerror.Error{
			Code:     pgerrcode.FeatureNotSupported,
			Message:  "WITH both before INSERT and in its query is not supported",
			Hint:     "Write one WITH, in front of INSERT.",
			Position: position(p.query, int(p.base+query.GetWithClause().GetLocation())),
		}
	}
	query.WithClause = with
	return nil
}
