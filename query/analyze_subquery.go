package query

import (
	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// subLink analyzes a subquery in an expression.
func (a *analyzer) subLink(l *pg_query.SubLink, s *scope) (expr, error) {
	q, err := a.subquery(l, s)
	if err != nil {
		return nil, err
	}
	switch l.SubLinkType {
	case pg_query.SubLinkType_EXISTS_SUBLINK:
		return &existsQuery{subplan: subplan{q.withoutList()}}, nil
	case pg_query.SubLinkType_EXPR_SUBLINK, pg_query.SubLinkType_ARRAY_SUBLINK:
		q.fit(1)
		if len(q.columns) != 1 {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "subquery must return only one column").At(l.Location)
		}
		if l.SubLinkType == pg_query.SubLinkType_ARRAY_SUBLINK {
			array, elem, err := arrayTypeOf(q.columns[0].t, l.Location)
			return &arrayQuery{subplan: subplan{q}, elem: elem, t: array}, err
		}
		a.subqueryNames.Add(l, q.columns[0].name)
		return &scalarQuery{subplan: subplan{q}, t: q.columns[0].t, typmod: q.columns[0].typmod}, nil
	case pg_query.SubLinkType_ANY_SUBLINK, pg_query.SubLinkType_ALL_SUBLINK:
		return a.quantifiedQuery(q, l, s)
	}
	return nil, pgerror.Unsupported("subquery of kind %s", l.SubLinkType).At(l.Location)
}

// withoutList returns the query without its select list, which EXISTS does not evaluate.
func (q *query) withoutList() *query {
	if p, ok := q.plan.(*projectNode); ok {
		q.plan = p.input
	}
	q.columns = nil
	return q
}

// subquery plans the query of an expression, one level below s.
func (a *analyzer) subquery(l *pg_query.SubLink, s *scope) (*query, error) {
	before, uses := len(s.original().innerReads), s.level.countOuterUses()
	q, err := a.query(l.Subselect.GetSelectStmt(), s)
	if err != nil {
		return nil, err
	}
	q.outerReads, a.subqueries = s.original().innerReads[before:], append(a.subqueries, q)
	q.firstUse, q.lastUse = uses, s.level.countOuterUses()
	s.noteTwin(q, l)
	if a.hasTail && follows(q.plan) {
		return nil, errTailInExpression
	}
	return q, nil
}

// noteTwin links a subquery to an earlier one with the same text, so that a subquery in the select list can match its twin
// in GROUP BY. Volatile subqueries are never twins, since their values differ.
func (s *scope) noteTwin(q *query, l *pg_query.SubLink) {
	if s.level == nil || !s.level.after && s.clause != clauseGroup || q.volatile || len(s.statement().GetGroupClause()) == 0 {
		return
	}
	if s.level.subqueries == nil {
		s.level.subqueries = map[string]*query{}
	}
	text := syntax.Spelling(l)
	if q.twin = s.level.subqueries[text]; q.twin == nil {
		s.level.subqueries[text] = q
	}
}

// rowQuery analyzes (x, y) op (SELECT …), a comparison with the one row of the query.
func (a *analyzer) rowQuery(name string, x *pg_query.A_Expr, l *pg_query.SubLink, s *scope) (expr, error) {
	q, err := a.subquery(l, s)
	if err != nil {
		return nil, err
	}
	left, err := a.expr(x.Lexpr, s)
	if err != nil {
		return nil, err
	}
	slots, compare, err := a.compareWithRow(name, left, q, x.Location)
	if err != nil {
		return nil, err
	}
	return &rowQuery{subplan: subplan{q}, slots: slots, compare: compare}, nil
}

// quantifiedQuery analyzes x IN (SELECT …), x op ANY/ALL (SELECT …), also of rows.
func (a *analyzer) quantifiedQuery(q *query, l *pg_query.SubLink, s *scope) (expr, error) {
	left, err := a.expr(l.Testexpr, s)
	if err != nil {
		return nil, err
	}
	var shared draws
	left = shared.share(left)
	name := "="
	if len(l.OperName) > 0 {
		names := syntax.Names(l.OperName)
		name = names[len(names)-1]
	}
	out := quantifiedQuery{subplan: subplan{q}, all: l.SubLinkType == pg_query.SubLinkType_ALL_SUBLINK}
	var compare expr
	if out.slots, compare, err = a.compareWithRow(name, left, q, l.Location); err != nil {
		return nil, err
	}
	if name != "<>" || !out.all {
		return shared.around(out.comparing(compare)), nil
	}
	// <> ALL is NOT IN, which can be hashed.
	out.all = false
	out.slots, compare, err = a.compareWithRow("=", left, q, l.Location)
	return shared.around(&negation{arg: out.comparing(compare)}), err
}

// compareWithRow builds "left op row", where row is a row of the query. The expression reads that row from the
// returned slots. left must be a row too, unless the query has a single column.
func (a *analyzer) compareWithRow(name string, left expr, q *query, at int32) (slots []*slot, compare expr, err error) {
	lefts := []expr{left}
	if row, ok := left.(*rowExpr); ok && (row.names == nil || len(q.columns) != 1 || q.columns[0].t != datum.RecordOID) {
		lefts = row.args
	}
	q.fit(len(lefts))
	if len(lefts) < len(q.columns) {
		return nil, nil, pgerror.Newf(pgerrcode.SyntaxError, "subquery has too many columns").At(at)
	}
	if len(lefts) > len(q.columns) {
		return nil, nil, pgerror.Newf(pgerrcode.SyntaxError, "subquery has too few columns").At(at)
	}
	var rights []expr
	for _, c := range q.columns {
		s := &slot{t: c.t}
		slots, rights = append(slots, s), append(rights, s)
	}
	if len(lefts) == 1 {
		compare, err = a.binary(name, lefts[0], rights[0], at)
	} else {
		compare, err = a.rowOperator(name, &rowExpr{args: lefts}, &rowExpr{args: rights}, at)
	}
	if err != nil {
		return nil, nil, err
	}
	if compare.typ() != datum.BoolOID {
		return nil, nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "row comparison operator must yield type boolean, not type %s",
			datum.TypeName(compare.typ())).At(at)
	}
	return slots, compare, nil
}
