package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// operatorName reads an operator's name, which may be written OPERATOR(pg_catalog.~).
func operatorName(x *pg_query.A_Expr) (string, error) {
	names := syntax.Names(x.Name)
	if len(names) > 1 && names[0] != "pg_catalog" {
		return "", pgerror.Newf(pgerrcode.UndefinedFunction, "operator does not exist: %s.%s", names[0], names[len(names)-1]).At(x.Location)
	}
	return names[len(names)-1], nil
}

// operatorExpr analyzes an A_Expr, which is the parser's node for operators and for forms such as IN and BETWEEN.
func (a *analyzer) operatorExpr(x *pg_query.A_Expr, s *scope) (expr, error) {
	name, err := operatorName(x)
	if err != nil {
		return nil, err
	}
	switch x.Kind {
	case pg_query.A_Expr_Kind_AEXPR_OP, pg_query.A_Expr_Kind_AEXPR_LIKE, pg_query.A_Expr_Kind_AEXPR_ILIKE,
		pg_query.A_Expr_Kind_AEXPR_SIMILAR:
		return a.plainOperator(name, x, s)
	case pg_query.A_Expr_Kind_AEXPR_OP_ANY, pg_query.A_Expr_Kind_AEXPR_OP_ALL:
		return a.anyAll(name, x, s)
	case pg_query.A_Expr_Kind_AEXPR_DISTINCT, pg_query.A_Expr_Kind_AEXPR_NOT_DISTINCT:
		return a.distinctFrom(x, s)
	case pg_query.A_Expr_Kind_AEXPR_NULLIF:
		return a.nullIf(x, s)
	case pg_query.A_Expr_Kind_AEXPR_IN:
		return a.inList(name, x, s)
	case pg_query.A_Expr_Kind_AEXPR_BETWEEN, pg_query.A_Expr_Kind_AEXPR_NOT_BETWEEN,
		pg_query.A_Expr_Kind_AEXPR_BETWEEN_SYM, pg_query.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM:
		return a.between(x, s)
	}
	return nil, pgerror.Unsupported("operator %s", x.Kind).At(x.Location)
}

func (a *analyzer) plainOperator(name string, x *pg_query.A_Expr, s *scope) (expr, error) {
	if x.Lexpr == nil {
		arg, err := a.expr(x.Rexpr, s)
		if err != nil {
			return nil, err
		}
		return a.prefix(name, arg, x.Location)
	}
	if link := x.Rexpr.GetSubLink(); x.Lexpr.GetRowExpr() != nil && link != nil && link.SubLinkType == pg_query.SubLinkType_EXPR_SUBLINK {
		return a.rowQuery(name, x, link, s)
	}
	if tested := a.comparedWithNull(name, x); tested != nil {
		return a.nullTest(&pg_query.NullTest{Arg: tested, Nulltesttype: pg_query.NullTestType_IS_NULL, Location: x.Location}, s)
	}
	left, right, err := a.operandPair(x, s)
	if err != nil {
		return nil, err
	}
	return a.binary(name, left, right, x.Location)
}

// comparedWithNull returns the operand e if x is e = NULL or NULL = e, and transform_null_equals turns that into e IS
// NULL. Otherwise it returns nil.
func (a *analyzer) comparedWithNull(name string, x *pg_query.A_Expr) *pg_query.Node {
	tested, other := x.Lexpr, x.Rexpr
	if !other.GetAConst().GetIsnull() {
		tested, other = other, tested
	}
	if name == "=" && other.GetAConst().GetIsnull() && a.env.setting("transform_null_equals") == "on" {
		return tested
	}
	return nil
}

func (a *analyzer) operandPair(x *pg_query.A_Expr, s *scope) (left, right expr, err error) {
	if left, err = a.expr(x.Lexpr, s); err != nil {
		return nil, nil, err
	}
	right, err = a.expr(x.Rexpr, s)
	return left, right, err
}

func (a *analyzer) distinctFrom(x *pg_query.A_Expr, s *scope) (expr, error) {
	left, right, err := a.operandPair(x, s)
	if err != nil {
		return nil, err
	}
	return a.distinct(left, right, x.Kind == pg_query.A_Expr_Kind_AEXPR_NOT_DISTINCT, x.Location)
}

// distinct builds left IS [NOT] DISTINCT FROM right. Rows are compared field by field.
func (a *analyzer) distinct(left, right expr, not bool, at int32) (expr, error) {
	if areConstructors(left, right) || areUnlikeRows(left, right) {
		l, r := left.(*rowExpr), right.(*rowExpr)
		if len(l.args) != len(r.args) {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "unequal number of entries in row expressions").At(at)
		}
		pairs, err := pairwise(l, r, func(left, right expr) (expr, error) { return a.distinct(left, right, not, at) })
		return &junction{or: !not, args: pairs}, err
	}
	switch {
	case isNullLiteral(right):
		return &nullTest{arg: left, not: !not, whole: left.typ() == datum.RecordOID}, nil
	case isNullLiteral(left):
		return &nullTest{arg: right, not: !not, whole: right.typ() == datum.RecordOID}, nil
	}
	e, err := a.scalarEquality(left, right, at)
	if err != nil {
		return nil, err
	}
	return &distinctTest{equal: e, not: not}, nil
}

func isNullLiteral(e expr) bool { return isNull(e) && e.typ() == datum.UnknownOID }

// scalarEquality builds left = right for two operands that are not rows.
func (a *analyzer) scalarEquality(left, right expr, at int32) (*call2, error) {
	op, err := overload.FindOperator("=", left.typ(), right.typ(), at)
	if err != nil {
		return nil, err
	}
	e, err := a.applyOperator(op, left, right, at)
	if err != nil {
		return nil, err
	}
	c, ok := e.(*call2)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.InternalError, "equality of %s is not binary", datum.TypeName(left.typ()))
	}
	return c, nil
}

func (a *analyzer) nullIf(x *pg_query.A_Expr, s *scope) (expr, error) {
	left, right, err := a.operandPair(x, s)
	if err != nil {
		return nil, err
	}
	equal, err := a.scalarEquality(left, right, x.Location)
	if err != nil {
		return nil, err
	}
	markImplied(equal)
	var shared draws
	equal.left = shared.share(equal.left) // the operand after its conversion for the comparison
	return shared.around(&nullIf{arg: equal.left, equal: equal}), nil
}

// between expands BETWEEN into two comparisons, or four for SYMMETRIC. As in PostgreSQL, each comparison evaluates the
// operand again, unless the operand is large.
func (a *analyzer) between(x *pg_query.A_Expr, s *scope) (expr, error) {
	bounds := x.Rexpr.GetList().GetItems()
	if len(bounds) != 2 {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "BETWEEN needs two bounds")
	}
	var shared draws
	var v expr
	within := func(low, high *pg_query.Node, not bool) (expr, error) {
		ops := [2]string{">=", "<="}
		if not {
			ops = [2]string{"<", ">"}
		}
		var args []expr
		for i, bound := range []*pg_query.Node{low, high} {
			if shared == nil {
				var err error
				if v, err = a.expr(x.Lexpr, s); err != nil {
					return nil, err
				}
				if isLargeOperand(v) {
					v = shared.share(v)
				}
			}
			b, err := a.expr(bound, s)
			if err != nil {
				return nil, err
			}
			cmp, err := a.binary(ops[i], v, b, x.Location)
			if err != nil {
				return nil, err
			}
			args = append(args, cmp)
		}
		return &junction{or: not, args: args}, nil
	}
	not := x.Kind == pg_query.A_Expr_Kind_AEXPR_NOT_BETWEEN || x.Kind == pg_query.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM
	there, err := within(bounds[0], bounds[1], not)
	if err != nil || x.Kind == pg_query.A_Expr_Kind_AEXPR_BETWEEN || x.Kind == pg_query.A_Expr_Kind_AEXPR_NOT_BETWEEN {
		return shared.around(there), err
	}
	back, err := within(bounds[1], bounds[0], not)
	if err != nil {
		return nil, err
	}
	return shared.around(&junction{or: !not, args: []expr{there, back}}), nil
}

// inList analyzes x IN (list). The list becomes an array if it has several items with a common type, and no item has a
// column or a subquery. Otherwise each item gets its own comparison, and these are joined by OR, or by AND for NOT IN.
func (a *analyzer) inList(name string, x *pg_query.A_Expr, s *scope) (expr, error) {
	left, err := a.expr(x.Lexpr, s)
	if err != nil {
		return nil, err
	}
	items, err := a.exprs(x.Rexpr.GetList().GetItems(), s)
	if err != nil {
		return nil, err
	}
	all := name == "<>"
	t, err := a.unifyInList(left, items, x.Location)
	if err != nil {
		return nil, err
	}
	if t != 0 && !slices.ContainsFunc(items, func(item expr) bool { return isVariable(item) || hasSubquery(item) }) {
		return a.arrayComparison(name, left, &arrayExpr{args: items, elem: t, t: datum.ArrayType(t)}, all, x.Location)
	}
	var args []expr
	var shared draws
	left = shared.share(left)
	for i, item := range items {
		if i > 0 && shared == nil { // each comparison converts its own left operand
			if left, err = a.expr(x.Lexpr, s); err != nil {
				return nil, err
			}
		}
		cmp, err := a.binary(name, left, item, x.Location)
		if err != nil {
			return nil, err
		}
		args = append(args, cmp)
	}
	if len(args) == 1 {
		return shared.around(args[0]), nil
	}
	if shared == nil && s.clause == clauseWhere {
		if hashed, ok := a.maybeHashedRows(args, all, x.Location); ok {
			return hashed, nil
		}
	}
	return shared.around(&junction{or: !all, args: args}), nil
}

// unifyInList converts the items that read no column to their common type with left, and returns that type. As in
// PostgreSQL, it does so only if there are at least two such items. It returns 0 if it converts nothing.
func (a *analyzer) unifyInList(left expr, items []expr, at int32) (OID, error) {
	fixed := slices.DeleteFunc(slices.Clone(items), isVariable)
	if len(fixed) < 2 {
		return 0, nil
	}
	types := typesOf(append([]expr{left}, fixed...))
	t, err := overload.CommonType(types, "IN", at)
	if err != nil || datum.ArrayType(t) == 0 || t == datum.RecordOID ||
		!overload.CanCoerce(types[1:], slices.Repeat([]OID{t}, len(fixed)), overload.ImplicitCast) {
		return 0, nil // each comparison then resolves its own operator, or fails
	}
	if fixed, err = a.coerceCommon(fixed, t, "IN", at); err != nil {
		return 0, err
	}
	for i, item := range items {
		if !isVariable(item) {
			items[i], fixed = fixed[0], fixed[1:]
		}
	}
	return t, nil
}

// isVariable reports whether e reads a column of the row.
func isVariable(e expr) bool {
	return reads(e, func(e expr) bool { _, is := e.(*column); return is })
}

// anyAll analyzes expression op ANY (array).
func (a *analyzer) anyAll(name string, x *pg_query.A_Expr, s *scope) (expr, error) {
	left, right, err := a.operandPair(x, s)
	if err != nil {
		return nil, err
	}
	return a.arrayComparison(name, left, right, x.Kind == pg_query.A_Expr_Kind_AEXPR_OP_ALL, x.Location)
}

// arrayComparison builds "left op ANY (right)" or "left op ALL (right)", where left is a scalar and right is an array.
func (a *analyzer) arrayComparison(name string, left, right expr, all bool, at int32) (expr, error) {
	elem := datum.UnknownOID
	if right.typ() != datum.UnknownOID {
		if elem = datum.AnyElemType(right.typ()); elem == 0 {
			return nil, pgerror.Newf(pgerrcode.WrongObjectType, "op ANY/ALL (array) requires array on right side").At(at)
		}
	}
	op, err := overload.FindOperator(name, left.typ(), elem, at)
	if err != nil {
		return nil, err
	}
	if op.ResultType != datum.BoolOID {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "op ANY/ALL (array) requires operator to yield boolean").At(at)
	}
	declared := op.RightType
	if datum.IsPolymorphic(declared) {
		declared = elem
	}
	if right, err = a.coerce(right, datum.ArrayType(declared), -1, overload.ImplicitCast, at); err != nil {
		return nil, err
	}
	slot := &slot{t: declared}
	cmp, err := a.applyOperator(op, left, slot, at)
	if err != nil {
		return nil, err
	}
	c, ok := cmp.(*call2)
	if !ok {
		return nil, pgerror.Unsupported("operator %s with ANY or ALL", name).At(at)
	}
	return newQuantified(c.left, right, c, slot, all), nil
}

func noComparison(t OID, at int32) *pgerror.Error {
	return pgerror.Newf(pgerrcode.UndefinedFunction, "could not identify a comparison function for type %s", datum.TypeName(t)).At(at)
}
