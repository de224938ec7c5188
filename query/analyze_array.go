package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// arrayOf analyzes ARRAY[…]. want is the type of a cast directly around the expression, or 0 if there is none.
func (a *analyzer) arrayOf(x *pg_query.A_ArrayExpr, s *scope, want OID, typmod int32) (expr, error) {
	args, err := tryMapped(x.Elements, func(n *pg_query.Node) (expr, error) {
		if inner := n.GetAArrayExpr(); inner != nil {
			return a.arrayOf(inner, s, want, typmod)
		}
		return a.expr(n, s)
	})
	if err != nil {
		return nil, err
	}
	if want == 0 {
		return a.freeArray(args, x.Location)
	}
	target := datum.ElemType(want)
	if slices.ContainsFunc(args, func(e expr) bool { return datum.ElemType(e.typ()) != 0 }) {
		target = want
	}
	args, err = tryMapped(args, func(e expr) (expr, error) { return a.coerce(e, target, typmod, overload.ExplicitCast, x.Location) })
	return &arrayExpr{args: args, elem: datum.ElemType(want), t: want}, err
}

// freeArray analyzes an ARRAY[…] without a cast around it. Its type follows from its elements.
func (a *analyzer) freeArray(args []expr, at int32) (expr, error) {
	if len(args) == 0 {
		return nil, pgerror.Newf(pgerrcode.IndeterminateDatatype, "cannot determine type of empty array").
			WithHint("Explicitly cast to the desired type, for example ARRAY[]::integer[].").At(at)
	}
	args, t, err := a.unify(args, "ARRAY", at)
	if err != nil {
		return nil, err
	}
	array, elem, err := arrayTypeOf(t, at)
	return &arrayExpr{args: args, elem: elem, t: array}, err
}

// arrayTypeOf returns the type of an array whose elements have type t. If t is an array type itself, the result is t:
// only the number of dimensions grows.
func arrayTypeOf(t OID, at int32) (array, elem OID, err error) {
	if elem := datum.ElemType(t); elem != 0 {
		return t, elem, nil
	}
	if array = datum.ArrayType(t); array == 0 {
		err = pgerror.Newf(pgerrcode.UndefinedObject, "could not find array type for data type %s", datum.TypeName(t)).At(at)
	}
	return array, t, err
}

// indirection analyzes what follows an expression: .field, [i], [a:b].
func (a *analyzer) indirection(x *pg_query.A_Indirection, s *scope) (expr, error) {
	base, err := a.expr(x.Arg, s)
	if err != nil {
		return nil, err
	}
	rest := x.Indirection
	for len(rest) > 0 && err == nil {
		switch {
		case rest[0].GetAIndices() != nil:
			n := 0
			for n < len(rest) && rest[n].GetAIndices() != nil {
				n++
			}
			base, err = a.subscripts(base, rest[:n], s, syntax.Location(x.Arg))
			rest = rest[n:]
		case rest[0].GetAStar() != nil:
			return nil, pgerror.Unsupported("row expansion via \"*\" here")
		default:
			base, err = a.field(base, rest[0].GetString_().GetSval(), syntax.Location(x.Arg))
			rest = rest[1:]
		}
	}
	return base, err
}

func (a *analyzer) subscripts(base expr, list []*pg_query.Node, s *scope, at int32) (expr, error) {
	if base.typ() == datum.JSONBOID {
		return a.jsonSubscripts(base, list, s, at)
	}
	if first := list[0].GetAIndices(); base.typ() == datum.NameOID && len(list) == 1 && !first.IsSlice {
		position, err := a.bound(first.Uidx, s)
		if err != nil {
			return nil, err
		}
		return newCall("name_subscript", nameByte, true, false, []expr{base, position}, datum.CharOID)
	}
	elem := datum.AnyElemType(base.typ())
	if elem == 0 {
		return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting",
			datum.TypeName(base.typ())).At(at)
	}
	if len(list) > 6 {
		return nil, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "number of array dimensions (%d) exceeds the maximum allowed (6)", len(list)).At(at)
	}
	out := &subscript{array: base, t: elem}
	out.slice = slices.ContainsFunc(list, func(n *pg_query.Node) bool { return n.GetAIndices().IsSlice })
	if out.slice {
		out.t = base.typ()
	}
	for _, n := range list {
		ind := n.GetAIndices()
		upper, err := a.bound(ind.Uidx, s)
		if err != nil {
			return nil, err
		}
		lower, err := a.bound(ind.Lidx, s)
		if err != nil {
			return nil, err
		}
		if out.slice && !ind.IsSlice { // a[2][1:3] means a[1:2][1:3]
			lower = newConstant(datum.Int(1), datum.Int4OID)
		}
		out.upper = append(out.upper, upper)
		if out.slice {
			out.lower = append(out.lower, lower)
		}
	}
	return out, nil
}

// nameByte is name[i]. A name is an array of bytes that counts from 0, and is padded with zeros.
func nameByte(_ *builtins.Call, name, position Value) (Value, error) {
	switch text, i := name.Str(), int(position.Int()); {
	case i < 0 || i > datum.NameLen:
		return Value{}, nil
	case i < len(text):
		return datum.String(text[i : i+1]), nil
	}
	return datum.String(""), nil
}

// bound analyzes a subscript. It returns nil if the subscript was left out.
func (a *analyzer) bound(n *pg_query.Node, s *scope) (expr, error) {
	if n == nil {
		return nil, nil
	}
	e, err := a.expr(n, s)
	if err != nil {
		return nil, err
	}
	out, err := a.coerceType(e, datum.Int4OID, -1, overload.AssignmentCast, syntax.Location(n))
	if err == nil && out == nil {
		err = pgerror.Newf(pgerrcode.DatatypeMismatch, "array subscript must have type integer").At(syntax.Location(n))
	}
	return out, err
}

// jsonSubscripts rewrites j['a'][0] as the path operator j #> '{a,0}'.
func (a *analyzer) jsonSubscripts(base expr, list []*pg_query.Node, s *scope, at int32) (expr, error) {
	var keys []expr
	for _, n := range list {
		ind := n.GetAIndices()
		if ind.IsSlice {
			return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "jsonb subscript does not support slices").At(at)
		}
		e, err := a.expr(ind.Uidx, s)
		if err != nil {
			return nil, err
		}
		have := []OID{e.typ()}
		if !overload.CanCoerce(have, []OID{datum.Int4OID}, overload.ImplicitCast) && !overload.CanCoerce(have, []OID{datum.TextOID}, overload.ImplicitCast) {
			return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "subscript type %s is not supported", datum.TypeName(e.typ())).
				WithHint("jsonb subscript must be coercible to either integer or text.").At(syntax.Location(ind.Uidx))
		}
		if e, err = a.coerce(e, datum.TextOID, -1, overload.AssignmentCast, syntax.Location(ind.Uidx)); err != nil {
			return nil, err
		}
		keys = append(keys, e)
	}
	path := &arrayExpr{args: keys, elem: datum.TextOID, t: datum.TextArrayOID}
	return a.binary("#>", base, path, at)
}

// row analyzes ROW(…) and (a, b).
func (a *analyzer) row(x *pg_query.RowExpr, s *scope) (expr, error) {
	var args []expr
	for _, n := range x.Args {
		columns, err := a.listItem(n, s)
		if err != nil {
			return nil, err
		}
		ref := n.GetColumnRef()
		if ref != nil && slices.ContainsFunc(columns, target.isExposed) &&
			syntax.MayCompareRow(a.outermost, syntax.Names(ref.Fields)[0], ref.Location) {
			columns = slices.DeleteFunc(columns, target.isExposed)
		}
		for _, c := range columns {
			args = append(args, c.e)
		}
	}
	return &rowExpr{args: args}, nil
}
