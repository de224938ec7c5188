package query

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// expr analyzes one expression of the tree.
func (a *analyzer) expr(n *pg_query.Node, s *scope) (expr, error) {
	a.work.enter()
	defer a.work.leave()
	if n == nil {
		return nil, pgerror.Newf(pgerrcode.InternalError, "missing expression")
	}
	switch n := n.Node.(type) {
	case *pg_query.Node_AConst:
		return a.literal(n.AConst)
	case *pg_query.Node_ColumnRef:
		e, err := a.columnRef(n.ColumnRef, s)
		if err == nil && len(e.inputs()) > 0 { // a whole row, or a column of USING
			a.work.reuse(e)
		}
		return e, err
	case *pg_query.Node_ParamRef:
		return a.param(n.ParamRef)
	case *pg_query.Node_AExpr:
		return a.operatorExpr(n.AExpr, s)
	case *pg_query.Node_BoolExpr:
		return a.boolExpr(n.BoolExpr, s)
	case *pg_query.Node_NullTest:
		return a.nullTest(n.NullTest, s)
	case *pg_query.Node_BooleanTest:
		return a.booleanTest(n.BooleanTest, s)
	case *pg_query.Node_JsonIsPredicate:
		return a.jsonTest(n.JsonIsPredicate, s)
	case *pg_query.Node_TypeCast:
		return a.typeCast(n.TypeCast, s)
	case *pg_query.Node_FuncCall:
		return a.funcCall(n.FuncCall, s)
	case *pg_query.Node_CaseExpr:
		return withoutSets(s, "CASE", n.CaseExpr.Location, func() (expr, error) { return a.caseExpr(n.CaseExpr, s) })
	case *pg_query.Node_CoalesceExpr:
		return withoutSets(s, "COALESCE", n.CoalesceExpr.Location, func() (expr, error) { return a.coalesce(n.CoalesceExpr, s) })
	case *pg_query.Node_MinMaxExpr:
		return a.minMax(n.MinMaxExpr, s)
	case *pg_query.Node_SubLink:
		return a.subLink(n.SubLink, s)
	case *pg_query.Node_RowExpr:
		return a.row(n.RowExpr, s)
	case *pg_query.Node_AArrayExpr:
		return a.arrayOf(n.AArrayExpr, s, 0, -1)
	case *pg_query.Node_AIndirection:
		return a.indirection(n.AIndirection, s)
	case *pg_query.Node_CollateClause:
		return a.collate(n.CollateClause, s)
	case *pg_query.Node_GroupingFunc:
		return a.grouping(n.GroupingFunc, s)
	case *pg_query.Node_SqlvalueFunction:
		return a.valueFunction(n.SqlvalueFunction)
	}
	return nil, unsupportedNode(n)
}

func unsupportedNode(n *pg_query.Node) error {
	switch n := n.Node.(type) {
	case *pg_query.Node_SetToDefault:
		return pgerror.Newf(pgerrcode.SyntaxError, "DEFAULT is not allowed in this context").At(n.SetToDefault.Location)
	case *pg_query.Node_XmlExpr, *pg_query.Node_XmlSerialize:
		return pgerror.Unsupported("XML")
	case *pg_query.Node_CurrentOfExpr:
		return pgerror.Unsupported("WHERE CURRENT OF")
	case *pg_query.Node_NamedArgExpr:
		return pgerror.Unsupported("named argument \"%s\" here", n.NamedArgExpr.Name).At(n.NamedArgExpr.Location)
	}
	name := strings.TrimPrefix(fmt.Sprintf("%T", n.Node), "*pg_query.Node_")
	return pgerror.Unsupported("expression %s", name)
}

func (a *analyzer) literal(c *pg_query.A_Const) (expr, error) {
	if c.Isnull {
		return newConstant(Value{}, datum.UnknownOID), nil
	}
	switch v := c.Val.(type) {
	case *pg_query.A_Const_Ival:
		return newConstant(datum.Int(int64(v.Ival.Ival)), datum.Int4OID), nil
	case *pg_query.A_Const_Fval:
		a.work.build(len(v.Fval.Fval) / textPerPart)
		return a.numberLiteral(v.Fval.Fval)
	case *pg_query.A_Const_Sval:
		a.work.build(len(v.Sval.Sval) / textPerPart)
		return newConstant(datum.String(v.Sval.Sval), datum.UnknownOID), nil
	case *pg_query.A_Const_Boolval:
		return newConstant(datum.Bool(v.Boolval.Boolval), datum.BoolOID), nil
	case *pg_query.A_Const_Bsval:
		return nil, pgerror.Unsupported("bit string literal").At(c.Location)
	}
	// The parser omits the value of a literal that is zero.
	return newConstant(datum.Int(0), datum.Int4OID), nil
}

// numberLiteral returns a number as the first of int4, int8 and numeric that can hold it. The only int4 that gets here
// is the smallest one, which the parser does not treat as an integer.
func (a *analyzer) numberLiteral(s string) (expr, error) {
	if v, err := datum.ParseInt(datum.Int8OID, s); err == nil && v.Int() == int64(int32(v.Int())) {
		return newConstant(v, datum.Int4OID), nil
	} else if err == nil {
		return newConstant(v, datum.Int8OID), nil
	}
	d, err := datum.ParseNumeric(s)
	if err != nil {
		return nil, err
	}
	return newConstant(datum.Numeric(d), datum.NumericOID), a.constants.Add(datum.Numeric(d))
}

func (a *analyzer) param(p *pg_query.ParamRef) (expr, error) {
	ref, err := a.params.use(int(p.Number))
	if err != nil {
		return nil, pgerror.At(err, p.Location)
	}
	return ref, nil
}

func (a *analyzer) columnRef(c *pg_query.ColumnRef, s *scope) (expr, error) {
	parts := make([]string, 0, len(c.Fields))
	for i, f := range c.Fields {
		if f.GetAStar() != nil {
			if i == 0 || i < len(c.Fields)-1 {
				return nil, pgerror.Newf(pgerrcode.SyntaxError, "row expansion via \"*\" is not supported here").At(c.Location)
			}
			return a.wholeRowRef(parts, s, c.Location)
		}
		parts = append(parts, f.GetString_().GetSval())
	}
	if len(parts) > 4 {
		return nil, pgerror.Newf(pgerrcode.SyntaxError, "improper qualified name (too many dotted names): %s", strings.Join(parts, ".")).At(c.Location)
	}
	if len(parts) == 4 {
		parts = parts[1:]
	}
	if len(parts) == 1 {
		if e, err := a.coveredColumn(parts[0], s, c.Location); e != nil || err != nil {
			return e, err
		}
	}
	e, err := s.column(parts, c.Location, a.outermost)
	if err == nil || len(parts) < 2 {
		return e, err
	}
	return a.fieldOrColumn(parts, s, c.Location, err)
}

// fieldOrColumn reads a.b as field b of the composite column a, if there is no table a.
func (a *analyzer) fieldOrColumn(parts []string, s *scope, at int32, original error) (expr, error) {
	base, err := s.column(parts[:len(parts)-1], at, a.outermost)
	if err != nil {
		return nil, original
	}
	field, err := a.field(base, parts[len(parts)-1], at)
	if err != nil {
		return nil, original
	}
	return field, nil
}

func (a *analyzer) wholeRowRef(parts []string, s *scope, at int32) (expr, error) {
	entry, level, err := s.table(parts[len(parts)-1:], at)
	if err != nil {
		return nil, err
	}
	return s.variable(entry.wholeRow(a.outermost, at), level, at)
}

func (a *analyzer) exprs(nodes []*pg_query.Node, s *scope) ([]expr, error) {
	return tryMapped(nodes, func(n *pg_query.Node) (expr, error) { return a.expr(n, s) })
}

func (a *analyzer) boolExpr(b *pg_query.BoolExpr, s *scope) (expr, error) {
	word := strings.TrimSuffix(b.Boolop.String(), "_EXPR") // AND, OR or NOT
	args, err := tryMapped(b.Args, func(n *pg_query.Node) (expr, error) { return a.condition(n, s, word) })
	if err != nil {
		return nil, err
	}
	if word == "NOT" {
		return &negation{arg: args[0]}, nil
	}
	return newJunction(word == "OR", args), nil
}

func (a *analyzer) nullTest(t *pg_query.NullTest, s *scope) (expr, error) {
	e, err := a.expr(t.Arg, s)
	if err != nil {
		return nil, err
	}
	if _, isParam := e.(*paramRef); isParam {
		if e, err = a.anyType(e); err != nil {
			return nil, err
		}
	}
	return &nullTest{arg: e, not: t.Nulltesttype == pg_query.NullTestType_IS_NOT_NULL}, nil
}

func (a *analyzer) booleanTest(t *pg_query.BooleanTest, s *scope) (expr, error) {
	form := strings.ReplaceAll(t.Booltesttype.String(), "_", " ") // such as IS NOT TRUE
	arg, err := a.condition(t.Arg, s, form)
	out := &boolTest{arg: arg, not: strings.HasPrefix(form, "IS NOT ")}
	if !strings.HasSuffix(form, "UNKNOWN") {
		out.want = datum.Bool(strings.HasSuffix(form, "TRUE"))
	}
	return out, err
}

func (a *analyzer) typeCast(c *pg_query.TypeCast, s *scope) (expr, error) {
	t, typmod, err := a.catalog.Type(c.TypeName)
	if err != nil {
		if d := a.catalog.RowType(c.TypeName); d != nil {
			return a.rowCast(c, d, s)
		}
		return nil, err
	}
	if arr := c.Arg.GetAArrayExpr(); arr != nil && datum.ElemType(t) != 0 {
		return a.arrayOf(arr, s, t, typmod)
	}
	e, err := a.expr(c.Arg, s)
	if err != nil {
		return nil, err
	}
	at := c.Location
	if e.typ() == datum.UnknownOID {
		at = syntax.Location(c.Arg)
	}
	return a.coerce(e, t, typmod, overload.ExplicitCast, at)
}

func (a *analyzer) caseExpr(c *pg_query.CaseExpr, s *scope) (expr, error) {
	var operand expr
	var err error
	if c.Arg != nil {
		if operand, err = a.typedExpr(c.Arg, s); err != nil {
			return nil, err
		}
	}
	var shared draws
	operand = shared.share(operand)
	out := &caseExpr{}
	var results []expr
	for _, w := range c.Args {
		when := w.GetCaseWhen()
		cond, err := a.caseCondition(operand, when, s)
		if err != nil {
			return nil, err
		}
		result, err := a.expr(when.Result, s)
		if err != nil {
			return nil, err
		}
		out.conds, results = append(out.conds, cond), append(results, result)
	}
	fallback := expr(newConstant(Value{}, datum.UnknownOID))
	if c.Defresult != nil {
		if fallback, err = a.expr(c.Defresult, s); err != nil {
			return nil, err
		}
	}
	// Put ELSE first, because PostgreSQL gives it precedence when it chooses the common type.
	list, t, err := a.unify(append([]expr{fallback}, results...), "CASE", c.Location)
	if err != nil {
		return nil, err
	}
	out.fallback, out.results, out.t = list[0], list[1:], t
	return shared.around(out), nil
}

func (a *analyzer) caseCondition(operand expr, when *pg_query.CaseWhen, s *scope) (expr, error) {
	cond, err := a.expr(when.Expr, s)
	if err != nil {
		return nil, err
	}
	if operand != nil {
		a.work.reuse(operand)
		cond, err = a.binaryOfValues("=", operand, cond, when.Location)
		markImplied(cond)
		return cond, err
	}
	return a.coerceToBool(cond, "CASE/WHEN", syntax.Location(when.Expr))
}

func (a *analyzer) coalesce(c *pg_query.CoalesceExpr, s *scope) (expr, error) {
	args, err := a.exprs(c.Args, s)
	if err != nil {
		return nil, err
	}
	args, t, err := a.unify(args, "COALESCE", c.Location)
	if err != nil {
		return nil, err
	}
	return &coalesce{args: args, t: t}, nil
}

func (a *analyzer) minMax(m *pg_query.MinMaxExpr, s *scope) (expr, error) {
	args, err := a.exprs(m.Args, s)
	if err != nil {
		return nil, err
	}
	word, sign := "GREATEST", 1
	if m.Op == pg_query.MinMaxOp_IS_LEAST {
		word, sign = "LEAST", -1
	}
	args, t, err := a.unify(args, word, m.Location)
	if err != nil {
		return nil, err
	}
	if !datum.Comparable(t) {
		return nil, noComparison(t, m.Location)
	}
	return &extreme{args: args, t: t, sign: sign}, nil
}

func (a *analyzer) collate(c *pg_query.CollateClause, s *scope) (expr, error) {
	e, err := a.expr(c.Arg, s)
	if err != nil {
		return nil, err
	}
	return e, checkCollation(c, e.typ())
}

// checkCollation accepts the collations that compare bytes, for a type that has collations.
func checkCollation(c *pg_query.CollateClause, t OID) error {
	names := syntax.Names(c.Collname)
	name := names[len(names)-1]
	switch strings.ToLower(name) {
	case "c", "posix", "default", "ucs_basic", "c.utf8", "c.utf-8":
	default:
		return pgerror.Unsupported("collation \"%s\"", name).At(c.Location)
	}
	if t != datum.UnknownOID && t != datum.NameOID && datum.Category(t) != 'S' && datum.Category(t) != 'A' {
		return pgerror.Newf(pgerrcode.DatatypeMismatch, "collations are not supported by type %s", datum.TypeName(t)).
			At(c.Location)
	}
	return nil
}

// condition analyzes an expression that must be boolean, such as the argument of WHERE or AND.
func (a *analyzer) condition(n *pg_query.Node, s *scope, what string) (expr, error) {
	e, err := a.expr(n, s)
	if err != nil {
		return nil, err
	}
	return a.coerceToBool(e, what, syntax.Location(n))
}

// typedExpr analyzes an expression whose context gives it no type. A literal of unknown type then becomes a text.
func (a *analyzer) typedExpr(n *pg_query.Node, s *scope) (expr, error) {
	e, err := a.expr(n, s)
	if err != nil {
		return nil, err
	}
	return a.unknownToText(e)
}
