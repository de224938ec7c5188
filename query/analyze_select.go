package query

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// query analyzes a SELECT, VALUES or set operation one level below outer.
func (a *analyzer) query(stmt *pg_query.SelectStmt, outer *scope) (*query, error) {
	return a.queryWith(stmt, outer, nil)
}

// queryWith is like the method query, but the query also sees the WITH queries in the parameter visible, which belong
// to the enclosing statement.
func (a *analyzer) queryWith(stmt *pg_query.SelectStmt, outer *scope, visible map[string]*cte) (*query, error) {
	a.work.enter()
	defer a.work.leave()
	if stmt == nil {
		return nil, pgerror.Unsupported("query of this kind")
	}
	if stmt.IntoClause != nil {
		return nil, pgerror.Unsupported("SELECT INTO")
	}
	if len(stmt.LockingClause) > 0 {
		return nil, pgerror.Unsupported("FOR UPDATE and FOR SHARE").
			WithHint("Entries never change; a plain SELECT reads what is committed.")
	}
	if a.outermost == nil {
		a.outermost = stmt
		defer func() { a.outermost = nil }()
	}
	s, volatile := &scope{outer: outer, level: &levelState{}, ctes: visible, partOf: stmt}, a.volatile
	if stmt.WithClause != nil {
		s.ctes = map[string]*cte{}
		a.work.step(len(visible))
		maps.Copy(s.ctes, visible)
	}
	if err := a.with(stmt.WithClause, s); err != nil {
		return nil, err
	}
	var q *query
	var err error
	switch {
	case stmt.Op != pg_query.SetOperation_SETOP_NONE:
		q, err = a.setOperation(stmt, s)
	case len(stmt.ValuesLists) > 0:
		q, err = a.values(stmt, s)
	default:
		q, err = a.simpleSelect(stmt, s)
	}
	if err != nil {
		return nil, err
	}
	q.plan = withRedrawn(q.plan, stmt.WithClause, s)
	q.correlated, q.volatile = s.usesOuter, a.volatile > volatile
	return q, nil
}

// target is an item of a select list.
type target struct {
	name string
	e    expr
	node *pg_query.Node // nil if it came from a star
	// firstUse and lastUse delimit the part of levelState.outerUses that this item has added.
	firstUse, lastUse int
	// isKey says that GROUP BY refers to this very item, and not just to an identical expression.
	isKey bool
	exposure
}

// simpleSelect analyzes SELECT … FROM …. It takes the clauses in dependency order, since later ones see the names of
// earlier ones.
func (a *analyzer) simpleSelect(stmt *pg_query.SelectStmt, s *scope) (*query, error) {
	steps := len(a.steps)
	p, err := a.from(stmt, s)
	if err != nil {
		return nil, err
	}
	alone := !s.usesOuter && len(a.steps) == steps
	if !a.params.isStrict() {
		if p, err = a.filtered(p, stmt.WhereClause, s, alone); err != nil {
			return nil, err
		}
	}
	s.level.after = true
	s.level.namedWindows = map[string]*pg_query.WindowDef{}
	for _, n := range stmt.WindowClause {
		// Store the definition without its own name, which would be taken for a reference to another window.
		def := n.GetWindowDef()
		if s.level.namedWindows[def.Name] != nil {
			return nil, pgerror.Newf(pgerrcode.WindowingError, "window \"%s\" is already defined", def.Name).At(def.Location)
		}
		s.level.namedWindows[def.Name] = &pg_query.WindowDef{
			Refname: def.Refname, PartitionClause: def.PartitionClause, OrderClause: def.OrderClause,
			FrameOptions: def.FrameOptions, StartOffset: def.StartOffset, EndOffset: def.EndOffset, Location: def.Location,
		}
	}
	s.clause = clauseSelect
	targets, err := a.targetList(stmt.TargetList, s)
	if err != nil {
		return nil, err
	}
	if a.params.isStrict() {
		if p, err = a.filtered(p, stmt.WhereClause, s, alone); err != nil {
			return nil, err
		}
	}
	targets = withoutSeparatingIDs(targets, stmt)
	if a.into == stmt && a.targets != nil && len(targets) != len(a.targets) {
		targets = slices.DeleteFunc(targets, target.isExposed)
	}
	if err := a.assignUnknown(stmt, targets); err != nil {
		return nil, err
	}
	b := &selectBuilder{a: a, s: s, stmt: stmt, plan: p, targets: targets}
	return b.build()
}

// filtered applies WHERE to the plan of FROM. It may be called before or after the select list is analyzed. The
// parameter alone says that the plan does not depend on a row of an enclosing query.
func (a *analyzer) filtered(p planNode, where *pg_query.Node, s *scope, alone bool) (planNode, error) {
	usesOuter, after := s.usesOuter, s.level.after
	s.usesOuter, s.level.after = false, false
	defer func() { s.usesOuter, s.level.after = s.usesOuter || usesOuter, after }()
	conds, err := a.where(where, s)
	switch {
	case err != nil:
		return nil, err
	case alone && s.usesOuter:
		return a.newLookup(p, s.width, conds), nil
	}
	return a.push(p, conds), nil
}

// where analyzes a WHERE clause, and splits it at AND.
func (a *analyzer) where(n *pg_query.Node, s *scope) ([]expr, error) {
	if n == nil {
		return nil, nil
	}
	s.clause = clauseWhere
	cond, err := a.condition(n, s, "WHERE")
	return conjuncts(cond), err
}

// targetList analyzes a select list and expands its stars.
func (a *analyzer) targetList(list []*pg_query.Node, s *scope) ([]target, error) {
	items, err := tryMapped(list, func(n *pg_query.Node) ([]target, error) {
		res := n.GetResTarget()
		items, err := a.listItem(res.Val, s)
		if err == nil && len(items) == 1 && items[0].node != nil {
			items[0].name = cmp.Or(res.Name, a.subqueryNames.ColumnName(res.Val))
		}
		return items, err
	})
	return slices.Concat(items...), err
}

// listItem analyzes an item of a select list, of ROW(…) or of VALUES. There, a star stands for several expressions.
func (a *analyzer) listItem(n *pg_query.Node, s *scope) ([]target, error) {
	if ref := n.GetColumnRef(); syntax.EndsInStar(ref.GetFields()) {
		return a.star(ref, s)
	}
	if ind := n.GetAIndirection(); syntax.EndsInStar(ind.GetIndirection()) {
		return a.recordStar(ind, s)
	}
	uses := s.level.countOuterUses()
	e, err := a.expr(n, s)
	return []target{{e: e, node: n, firstUse: uses, lastUse: s.level.countOuterUses()}}, err
}

// star expands * and alias.*.
func (a *analyzer) star(ref *pg_query.ColumnRef, s *scope) ([]target, error) {
	columns, level := s.names.columns, 0
	if n := len(ref.Fields); n > 1 {
		entry, at, err := s.table(syntax.Names(ref.Fields[:n-1]), ref.Location)
		if err != nil {
			return nil, err
		}
		columns, level = entry.columns, at
	} else if len(s.names.entries) == 0 && s.clause == clauseSelect {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "SELECT * with no tables specified is not valid").At(ref.Location)
	}
	var targets []target
	for _, c := range shown(columns) {
		c.mark()
		a.work.reuse(c.e)
		e, err := s.variable(c.e, level, ref.Location)
		if err != nil {
			return nil, err
		}
		targets = append(targets, target{name: c.name, e: e, exposure: c.exposure})
	}
	return targets, nil
}

// recordStar expands (expression).*.
func (a *analyzer) recordStar(ind *pg_query.A_Indirection, s *scope) ([]target, error) {
	if len(ind.Indirection) != 1 {
		return nil, pgerror.Unsupported("row expansion of this kind")
	}
	e, err := a.expr(ind.Arg, s)
	if err != nil {
		return nil, err
	}
	shape := selectableFields(e)
	if _, isRow := e.(*rowExpr); shape == nil && !isRow {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "record type has not been registered").At(syntax.Location(ind.Arg))
	}
	targets := make([]target, len(shape))
	for i, c := range shape {
		targets[i] = target{name: c.name, e: fieldAt(e, shape, i), exposure: c.exposure}
		a.work.reuse(targets[i].e)
	}
	return targets, nil
}

// values analyzes VALUES lists, with ORDER BY and LIMIT.
func (a *analyzer) values(stmt *pg_query.SelectStmt, s *scope) (*query, error) {
	s.clause = clauseValues
	var rows [][]expr
	for _, n := range stmt.ValuesLists {
		row, err := a.valuesRow(stmt, n.GetList().GetItems(), s)
		if err != nil {
			return nil, err
		}
		if len(rows) > 0 && len(row) != len(rows[0]) {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "VALUES lists must all be the same length").At(syntax.Location(n.GetList().GetItems()[0]))
		}
		rows = append(rows, row)
	}
	q := &query{}
	for i := range rows[0] {
		column := mapped(rows, func(row []expr) expr { return row[i] })
		list, t, err := a.unify(column, "VALUES", 0)
		if err != nil {
			return nil, err
		}
		for r := range rows {
			rows[r][i] = list[r]
		}
		q.columns = append(q.columns, outColumn{name: "column" + strconv.Itoa(i+1), t: t, typmod: commonTypmod(list)})
	}
	q.plan = &valuesNode{rows: rows}
	return a.orderAndLimit(q, stmt, s)
}

// valuesRow analyzes one row of VALUES. In WITH … INSERT … VALUES, each value is assigned to its column.
func (a *analyzer) valuesRow(stmt *pg_query.SelectStmt, items []*pg_query.Node, s *scope) ([]expr, error) {
	plain := stmt.SortClause == nil && stmt.LimitCount == nil && stmt.LimitOffset == nil
	if a.into != stmt || !plain || len(items) > len(a.targets) {
		return a.declaredValues(items, s)
	}
	return a.assignedRow(items, a.targets, s)
}

// declaredValues analyzes a row of VALUES in which a star stands for the declared columns of a table.
func (a *analyzer) declaredValues(items []*pg_query.Node, s *scope) ([]expr, error) {
	row := make([]expr, 0, len(items))
	for _, item := range items {
		columns, err := a.listItem(item, s)
		if err != nil {
			return nil, err
		}
		for _, c := range slices.DeleteFunc(columns, target.isExposed) {
			row = append(row, c.e)
		}
	}
	return row, nil
}

func commonTypmod(list []expr) int32 {
	typmod := typmodOf(list[0])
	for _, e := range list[1:] {
		if typmodOf(e) != typmod {
			return -1
		}
	}
	return typmod
}

// setOperation analyzes UNION, INTERSECT and EXCEPT.
func (a *analyzer) setOperation(stmt *pg_query.SelectStmt, s *scope) (*query, error) {
	left, err := a.queryWith(stmt.Larg, s.outer, s.ctes)
	if err != nil {
		return nil, err
	}
	right, err := a.queryWith(stmt.Rarg, s.outer, s.ctes)
	if err != nil {
		return nil, err
	}
	s.usesOuter = s.usesOuter || left.correlated || right.correlated
	word := strings.TrimPrefix(stmt.Op.String(), "SETOP_") // UNION, INTERSECT or EXCEPT
	alignIDs(left, right, syntax.ComparesSides(stmt))
	if len(left.columns) != len(right.columns) {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "each %s query must have the same number of columns", word)
	}
	left, right, err = a.matchColumns(left, right, word)
	if err != nil {
		return nil, err
	}
	q := &query{columns: left.columns}
	types := make([]OID, len(q.columns))
	for i := range q.columns {
		c := &q.columns[i]
		types[i], c.origin = c.t, relation.Origin{}
		if (word != "UNION" || !stmt.All) && !datum.Comparable(c.t) {
			return nil, noEquality(c.t, 0)
		}
	}
	switch {
	case word == "UNION" && stmt.All:
		q.plan = newAppend(left.plan, right.plan)
	case word == "UNION":
		q.plan = &distinctNode{input: newAppend(withDuplicates(left.plan), withDuplicates(right.plan)), types: types}
	default:
		q.plan = newSetOp(&setOpNode{left: left.plan, right: right.plan, except: word == "EXCEPT", all: stmt.All, types: types})
	}
	return a.orderAndLimit(q, stmt, s)
}

// matchColumns converts both sides to common types.
func (a *analyzer) matchColumns(left, right *query, word string) (*query, *query, error) {
	a.work.build(len(left.columns))
	lefts, rights := make([]expr, len(left.columns)), make([]expr, len(left.columns))
	out := &query{columns: slices.Clone(left.columns)}
	for i := range left.columns {
		pair := []expr{left.outExpr(i), right.outExpr(i)}
		list, t, err := a.unify(pair, word, 0)
		if err != nil {
			return nil, nil, err
		}
		lefts[i], rights[i] = list[0], list[1]
		out.columns[i].t, out.columns[i].typmod, out.columns[i].literal = t, commonTypmod(list), nil
	}
	out.plan = projected(left.plan, lefts)
	return out, &query{columns: out.columns, plan: projected(right.plan, rights)}, nil
}

// outExpr returns an expression for column i of the query's result. A literal of unknown type is returned as it is, so
// that the other side of a UNION can decide its type.
func (q *query) outExpr(i int) expr {
	if literal := q.columns[i].literal; literal != nil {
		return literal
	}
	return q.columnExpr(i)
}

// projected returns a plan that computes exprs over the rows of p. If exprs are just the columns of p, it returns p.
func projected(p planNode, exprs []expr) planNode {
	for i, e := range exprs {
		if c, ok := e.(*column); !ok || c.index != i {
			return &projectNode{input: p, exprs: exprs}
		}
	}
	return p
}

// orderAndLimit applies ORDER BY and LIMIT to VALUES or a set operation. These clauses can refer only to the columns
// of the result.
func (a *analyzer) orderAndLimit(q *query, stmt *pg_query.SelectStmt, s *scope) (*query, error) {
	result := &scope{outer: s.outer, clause: clauseOrder, names: queryNames("", q.columns), width: len(q.columns)}
	keys, err := sortKeysOf(stmt.SortClause, func(n *pg_query.Node) (expr, error) { return a.resultKey(n, q, result) })
	if err != nil {
		return nil, err
	}
	if result.usesOuter && stmt.Op != pg_query.SetOperation_SETOP_NONE {
		outer := slices.IndexFunc(keys, func(k sortKey) bool { return contains(k.e, isOuterColumn) })
		return nil, errResultKey(stmt.SortClause[max(outer, 0)].GetSortBy().Node)
	}
	s.usesOuter = s.usesOuter || result.usesOuter
	limit, offset, err := a.limits(stmt, s)
	if err != nil {
		return nil, err
	}
	if keys != nil {
		q.plan = &sortNode{input: q.plan, keys: keys, limit: sortLimit(stmt, limit, offset)}
	}
	q.plan = limited(q.plan, stmt, limit, offset, keys)
	return q, nil
}

func (a *analyzer) resultKey(n *pg_query.Node, q *query, s *scope) (expr, error) {
	a.work.step(1)
	if i, ok, err := position(n, len(q.columns), "ORDER BY"); err != nil {
		return nil, err
	} else if ok {
		return q.columnExpr(i), nil
	}
	ref := n.GetColumnRef()
	if ref == nil || len(ref.Fields) != 1 {
		return nil, errResultKey(n)
	}
	return s.unqualified(ref.Fields[0].GetString_().GetSval(), ref.Location, nil)
}

func errResultKey(key *pg_query.Node) error {
	return pgerror.Newf(pgerrcode.FeatureNotSupported, "invalid UNION/INTERSECT/EXCEPT ORDER BY clause").
		WithDetail("Only result column names can be used, not expressions or functions.").
		WithHint("Add the expression/function to every SELECT, or move the UNION into a FROM clause.").
		At(syntax.Location(key))
}

func (q *query) columnExpr(i int) expr {
	c := q.columns[i]
	return &column{index: i, t: c.t, typmod: c.typmod, name: c.name}
}

// position reads an integer literal of ORDER BY and GROUP BY as the number of a column.
func position(n *pg_query.Node, count int, clause string) (index int, ok bool, err error) {
	c := n.GetAConst()
	if c == nil {
		return 0, false, nil
	}
	if (c.Val != nil && c.GetIval() == nil) || c.Isnull {
		return 0, false, pgerror.Newf(pgerrcode.SyntaxError, "non-integer constant in %s", clause).At(c.Location)
	}
	num := int(c.GetIval().GetIval())
	if num < 1 || num > count {
		return 0, false, pgerror.Newf(pgerrcode.InvalidColumnReference, "%s position %d is not in select list", clause, num).At(c.Location)
	}
	return num - 1, true, nil
}

// limits analyzes LIMIT and OFFSET.
func (a *analyzer) limits(stmt *pg_query.SelectStmt, s *scope) (limit, offset expr, err error) {
	count := func(n *pg_query.Node, word clause) (expr, error) {
		if n == nil {
			return nil, nil
		}
		inner := &scope{outer: s.outer, names: s.names, ctes: s.ctes, clause: word, level: &levelState{}}
		e, err := a.expr(n, inner)
		if err != nil {
			return nil, err
		}
		s.usesOuter = s.usesOuter || inner.usesOuter
		out, err := a.coerceType(e, datum.Int8OID, -1, overload.AssignmentCast, syntax.Location(n))
		if err == nil && out == nil {
			err = pgerror.Newf(pgerrcode.DatatypeMismatch, "argument of %s must be type bigint, not type %s", word, datum.TypeName(e.typ())).At(syntax.Location(n))
		}
		return out, err
	}
	if limit, err = count(stmt.LimitCount, clauseLimit); err != nil {
		return nil, nil, err
	}
	offset, err = count(stmt.LimitOffset, clauseOffset)
	return limit, offset, err
}

// sortLimit returns the LIMIT and OFFSET expressions for a step such as a sort, which can then keep fewer rows. That step
// evaluates them a second time, so the result is nil if either is volatile. It is also nil without a LIMIT, and for WITH
// TIES, which may need more rows.
func sortLimit(stmt *pg_query.SelectStmt, limit, offset expr) []expr {
	if limit == nil || stmt.LimitOption == pg_query.LimitOption_LIMIT_OPTION_WITH_TIES || isVolatile(limit) || isVolatile(offset) {
		return nil
	}
	return []expr{limit, offset}
}

func limited(p planNode, stmt *pg_query.SelectStmt, limit, offset expr, keys []sortKey) planNode {
	if limit == nil && offset == nil {
		return p
	}
	n := &limitNode{input: p, limit: limit, offset: offset}
	if stmt.LimitOption == pg_query.LimitOption_LIMIT_OPTION_WITH_TIES {
		n.ties = keys
	}
	return n
}
