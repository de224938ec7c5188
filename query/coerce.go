package query

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// coerce converts e to type t, or fails with 42804 or 42846 as PostgreSQL does. The parameter at is the position for
// the error message.
func (a *analyzer) coerce(e expr, t OID, typmod int32, ctx overload.CastContext, at int32) (expr, error) {
	out, err := a.coerceType(e, t, typmod, ctx, at)
	if err != nil {
		return nil, err
	}
	if out == nil {
		err := pgerror.Newf(pgerrcode.CannotCoerce, "cannot cast type %s to %s", datum.TypeName(e.typ()), datum.TypeName(t))
		return nil, hintConversion(err.At(at), e.typ(), t)
	}
	return a.applyTypmod(out, t, typmod, ctx), nil
}

// coerceType converts e to type t, and leaves the type modifier to the caller. It returns nil if no cast exists.
func (a *analyzer) coerceType(e expr, t OID, typmod int32, ctx overload.CastContext, at int32) (expr, error) {
	source := e.typ()
	if isOpenParam(e) && t != datum.AnyOID && t != datum.UnknownOID && !datum.IsPolymorphic(t) {
		return a.coerceOpen(e.(*paramRef), t, typmod, ctx, at)
	}
	if source == t || t == datum.AnyOID || datum.IsPolymorphic(t) && source != datum.UnknownOID {
		return e, nil
	}
	if source == datum.UnknownOID {
		return a.coerceUnknown(e, t, typmod, at)
	}
	path, cast := overload.FindCastPath(source, t, ctx)
	switch path {
	case overload.RelabelPath:
		return newRelabel(e, t), nil
	case overload.FunctionPath:
		return a.castCall(e, t, typmod, cast, ctx)
	case overload.ArrayPath:
		return a.arrayCast(e, t, typmod, ctx, at)
	case overload.TextPath:
		return &textCast{arg: e, t: t}, nil
	}
	return nil, nil
}

// coerceUnknown gives a literal or a parameter its type.
func (a *analyzer) coerceUnknown(e expr, t OID, typmod int32, at int32) (expr, error) {
	switch e := e.(type) {
	case *constant:
		if e.value.IsNull() {
			return newConstant(Value{}, t), nil
		}
		v, err := a.parseLiteral(t, typmod, e.value.Str())
		if err != nil {
			return nil, pgerror.At(err, at)
		}
		return newConstant(v, t), a.constants.Add(v)
	case *paramRef:
		a.params.types[e.number-1] = t
		return e, nil
	}
	return &textCast{arg: e, t: t}, nil
}

func (a *analyzer) parseLiteral(t OID, typmod int32, s string) (Value, error) {
	if t == datum.IntervalOID && typmod >= 0 {
		iv, err := a.codec.ParseInterval(s, datum.IntervalFieldsOf(typmod))
		if err != nil {
			return Value{}, err
		}
		return datum.IntervalValue(iv), nil
	}
	return a.env.parseText(a.codec, t, s)
}

// castCall calls the function of pg_cast.
func (a *analyzer) castCall(e expr, t OID, typmod int32, cast *pgdata.Cast, ctx overload.CastContext) (expr, error) {
	fn, ok := builtins.Load().ByCast(cast)
	if !ok {
		return nil, pgerror.Unsupported("cast from %s to %s", datum.TypeName(OID(cast.Source)), datum.TypeName(t))
	}
	if _, isParam := e.(*paramRef); isParam {
		a.params.cast = true
	}
	args := []expr{e}
	if cast.Args > 1 {
		args = append(args, newConstant(datum.Int(int64(typmod)), datum.Int4OID))
	}
	if cast.Args > 2 {
		args = append(args, newConstant(datum.Bool(ctx == overload.ExplicitCast), datum.BoolOID))
	}
	out, err := newCall(datum.TypeName(t), fn, true, false, args, t)
	if err != nil {
		return nil, err
	}
	proc := pgdata.Load().ProcByOID(cast.Func)
	noteProc(out, proc)
	if t == datum.OIDOID || datum.IsReg(t) {
		out = newRelabel(out, t) // the function makes an int4
	}
	return a.fold(out, proc != nil && proc.Volatile == 'i')
}

// fold evaluates a call of an immutable function over constants at once.
func (a *analyzer) fold(e expr, immutable bool) (expr, error) {
	for _, in := range e.inputs() {
		if _, ok := in.(*constant); !ok {
			return e, nil
		}
	}
	if len(e.inputs()) == 0 || !immutable {
		return e, nil
	}
	r := &run{env: a.env, Statement: builtins.Statement{Catalog: a.catalog, Codec: a.codec, Memory: a.env.Memory}}
	if slices.ContainsFunc(e.inputs(), func(in expr) bool { return mayBeLarge(in.(*constant).value) }) {
		r.Ctx = a.work.context() // it may take long
	}
	v, err := e.eval(&frame{run: r})
	a.work.step(1)
	if err != nil {
		// Report the error only at run time: the call may be in a branch of CASE that is never taken.
		return e, nil
	}
	if outgrows(v, e.inputs()) {
		return e, nil
	}
	return newConstant(v, e.typ()), a.constants.Add(v)
}

// outgrows reports whether v is much larger than the constants that it was computed from, as 'x'::char(10000000) is.
// Such a value is not folded into the plan, because a plan's size must stay proportional to the length of its
// statement.
func outgrows(v Value, from []expr) bool {
	size := int64(1 << 10)
	for _, in := range from {
		given := in.(*constant).value
		if given.Kind() == datum.KindString && v.Kind() != datum.KindString {
			return false // it was parsed from that text
		}
		size += given.Size()
	}
	return v.Size() > size
}

func (a *analyzer) arrayCast(e expr, t OID, typmod int32, ctx overload.CastContext, at int32) (expr, error) {
	slot := &slot{t: datum.ElemType(e.typ())}
	elem, err := a.coerce(slot, datum.ElemType(t), typmod, ctx, at)
	if err != nil {
		return nil, err
	}
	return &arrayCast{arg: e, slot: slot, elem: elem, t: t}, nil
}

// coerceToBool converts a condition to boolean. The parameter what names the condition's clause, such as WHERE, in the
// error message.
func (a *analyzer) coerceToBool(e expr, what string, at int32) (expr, error) {
	if t := e.typ(); t != datum.BoolOID && t != datum.UnknownOID {
		return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "argument of %s must be type boolean, not type %s", what, datum.TypeName(t)).At(at)
	}
	return a.coerceType(e, datum.BoolOID, -1, overload.AssignmentCast, at)
}

// unknownToText converts e to text if its type is still unknown.
func (a *analyzer) unknownToText(e expr) (expr, error) {
	if e.typ() != datum.UnknownOID {
		return e, nil
	}
	return a.coerce(e, datum.TextOID, -1, overload.ImplicitCast, 0)
}

// coerceCommon converts operands to their common type t.
func (a *analyzer) coerceCommon(list []expr, t OID, what string, at int32) ([]expr, error) {
	return tryMapped(list, func(e expr) (expr, error) {
		out, err := a.coerceType(e, t, -1, overload.ImplicitCast, at)
		if err == nil && out == nil {
			err = pgerror.Newf(pgerrcode.CannotCoerce, "%s could not convert type %s to %s", what, datum.TypeName(e.typ()), datum.TypeName(t)).At(at)
		}
		return out, err
	})
}

// unify converts all operands to their common type.
func (a *analyzer) unify(list []expr, what string, at int32) ([]expr, OID, error) {
	t, err := overload.CommonType(typesOf(list), what, at)
	if err != nil {
		return nil, 0, err
	}
	list, err = a.coerceCommon(list, t, what, at)
	return list, t, err
}

// assign converts e to the type of a column of INSERT.
func (a *analyzer) assign(e expr, target Target, at int32) (expr, error) {
	out, err := a.coerceType(e, target.Type, target.Typmod, overload.AssignmentCast, at)
	if err != nil {
		return nil, err
	}
	if out == nil {
		err := pgerror.Newf(pgerrcode.DatatypeMismatch, "column \"%s\" is of type %s but expression is of type %s", target.Name,
			datum.TypeName(target.Type), datum.TypeName(e.typ())).
			WithHint("You will need to rewrite or cast the expression.")
		return nil, hintConversion(err.At(at), e.typ(), target.Type)
	}
	return a.applyTypmod(out, target.Type, target.Typmod, overload.AssignmentCast), nil
}
