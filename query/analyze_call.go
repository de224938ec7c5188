package query

import (
	"cmp"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// funcCall analyzes name(…): a scalar function, an aggregate, a window function, a
// set-returning function, or a cast in the form of a call.
func (a *analyzer) funcCall(c *pg_query.FuncCall, s *scope) (expr, error) {
	if syntax.IsAggregate(c) {
		if level := a.aggregateLevel(c, s); level > 0 {
			return a.outerAggregate(c, s, level)
		}
	}
	full := syntax.Names(c.Funcname)
	name, ok := overload.FunctionName(full)
	if c.AggWithinGroup {
		return a.orderedSet(name, c, s)
	}
	args, names, err := a.callArguments(c, s)
	if err != nil {
		return nil, err
	}
	types := typesOf(args)
	if !ok {
		if pgcatalog.SchemaOID(full[0]) == 0 {
			return nil, pgerror.Newf(pgerrcode.InvalidSchemaName, "schema \"%s\" does not exist", full[0]).At(c.Location)
		}
		return nil, overload.ErrNoFunction(name, types, c.Location)
	}
	switch {
	case len(args) != 1:
	case name == "pg_typeof": // this function and the next are not in package builtins
		return newConstant(datum.Int(int64(types[0])), datum.RegtypeOID), checkPlainCall(name, c)
	case name == "pg_column_size":
		e, err := a.columnSize(args[0], s, c.Location)
		return e, cmp.Or(err, checkPlainCall(name, c))
	case names == nil && !overload.TakesExactly(name, types):
		if e, err := a.castByCall(name, args, c); e != nil || err != nil {
			return e, cmp.Or(err, checkPlainCall(name, c))
		}
	}
	f, err := overload.FindFunction(name, types, names, c.FuncVariadic, c.Location)
	if err != nil {
		return nil, err
	}
	if args, err = a.inOrder(f, args, names, c.Location); err != nil {
		return nil, err
	}
	return a.dispatchCall(f, args, c, s)
}

func (a *analyzer) dispatchCall(f *overload.Function, args []expr, c *pg_query.FuncCall, s *scope) (expr, error) {
	switch {
	case c.Over != nil && (f.Kind == 'a' || f.Kind == 'w'):
		return a.windowCall(f, args, c, s)
	case f.Kind == 'a':
		return a.aggregate(f, args, c, s)
	case f.Kind == 'w':
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "window function %s requires an OVER clause", f.Name).At(c.Location)
	}
	switch err := checkPlainCall(f.Name, c); {
	case err != nil:
		return nil, err
	case f.Set:
		return a.setFunction(f, args, c, s)
	case c.FuncVariadic && OID(f.Variadic) == datum.AnyOID:
		return a.spreadCall(f, args, c.Location)
	}
	return a.applyFunction(f, args, c.Location)
}

// checkPlainCall refuses the clauses that only a call of an aggregate or a window function may have.
func checkPlainCall(name string, c *pg_query.FuncCall) error {
	clause, kind := "", "an aggregate function"
	switch {
	case c.Over != nil:
		clause, kind = "OVER", "a window function nor an aggregate function"
	case c.AggStar:
		clause = name + "(*)"
	case c.AggDistinct:
		clause = "DISTINCT"
	case c.AggOrder != nil:
		clause = "ORDER BY"
	case c.AggFilter != nil:
		clause = "FILTER"
	default:
		return nil
	}
	return pgerror.Newf(pgerrcode.WrongObjectType, "%s specified, but %s is not %s", clause, name, kind).At(c.Location)
}

// callArguments analyzes the arguments of a call. The result names is nil if all arguments are positional.
func (a *analyzer) callArguments(c *pg_query.FuncCall, s *scope) (args []expr, names []string, err error) {
	inner := s
	if c.AggWithinGroup {
		inner = s.within(clauseAggArgs) // direct arguments are evaluated once for each group, and not for each row
	} else if syntax.IsAggregate(c) {
		inner = s.aggregateArguments()
	}
	for i, n := range c.Args {
		name := ""
		if named := n.GetNamedArgExpr(); named != nil {
			name, n = named.Name, named.Arg
			if names == nil {
				names = make([]string, i, len(c.Args))
			}
		}
		e, err := a.expr(n, inner)
		if err != nil {
			return nil, nil, err
		}
		args = append(args, e)
		if names != nil {
			names = append(names, name)
		}
	}
	return args, names, nil
}

// castByCall analyzes a call such as int8(x) or text(x) as a cast, if the function's name is also the name of a type.
func (a *analyzer) castByCall(name string, args []expr, c *pg_query.FuncCall) (expr, error) {
	info := pgdata.Load().TypeByName(name)
	if info == nil || c.AggStar || c.AggDistinct || c.Over != nil {
		return nil, nil
	}
	t := OID(info.OID)
	source := args[0].typ()
	path, _ := overload.FindCastPath(source, t, overload.ExplicitCast)
	if source != datum.UnknownOID && source != t && path != overload.RelabelPath &&
		!(path == overload.TextPath && (datum.Category(source) == 'S' || datum.Category(t) == 'S')) {
		return nil, nil
	}
	return a.coerce(args[0], t, -1, overload.ExplicitCast, c.Location)
}

// columnSize is pg_column_size. In a row on disk a short value has a header of 1 byte instead of 4.
func (a *analyzer) columnSize(arg expr, s *scope, at int32) (expr, error) {
	const longest = 126 // bytes with a short header
	entry, _ := relationColumn(asWritten(arg), s)
	t, stored := arg.typ(), entry != nil
	size := func(_ *builtins.Call, v Value) (Value, error) {
		n, ok := datum.Size(t, v)
		if !ok {
			return Value{}, pgerror.Unsupported("the size of a value of type %s", datum.TypeName(t)).At(at)
		}
		if stored && datum.TypeSize(t) < 0 && n-4 <= longest {
			n -= 3
		}
		return datum.Int(int64(n)), nil
	}
	return newCall("pg_column_size", builtins.Fn1(size), true, false, []expr{arg}, datum.Int4OID)
}

// valueFunctions maps each keyword to the function that it calls, and to the type to which the result is cast, if any.
var valueFunctions = map[string]struct {
	function string
	cast     OID
}{
	"current_date":      {"now", datum.DateOID},
	"current_timestamp": {"now", datum.TimestamptzOID},
	"localtimestamp":    {"now", datum.TimestampOID},
	"localtime":         {"now", datum.TimeOID},
	"current_role":      {function: "current_user"},
	"current_user":      {function: "current_user"},
	"user":              {function: "current_user"},
	"session_user":      {function: "session_user"},
	"current_catalog":   {function: "current_database"},
	"current_schema":    {function: "current_schema"},
}

// valueFunction analyzes keywords such as CURRENT_DATE, which call a function without parentheses.
func (a *analyzer) valueFunction(v *pg_query.SQLValueFunction) (expr, error) {
	keyword, ok := valueFunctions[syntax.ValueFunctionName(v.Op)]
	if !ok {
		return nil, pgerror.Unsupported("%s", strings.TrimPrefix(v.Op.String(), "SVFOP_")).At(v.Location)
	}
	f, err := overload.FindFunction(keyword.function, nil, nil, false, v.Location)
	if err != nil {
		return nil, err
	}
	e, err := a.applyFunction(f, nil, v.Location)
	if err != nil || keyword.cast == 0 {
		return e, err
	}
	return a.coerce(e, keyword.cast, v.Typmod, overload.ExplicitCast, v.Location)
}
