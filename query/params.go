package query

import (
	"cmp"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
)

// maxParams is the greatest number of parameters that a Bind message can carry.
const maxParams = 65535

// A parameter without a declared type takes its type from the first use that needs one. With several uses, the order
// of analysis can therefore change the value: if $1::date is analyzed before $1::timestamptz, the time of day is lost.
//
// PostgreSQL refuses uses that need different types (42P08), but WALLE accepts many of them. A statement that repeats
// such a parameter is therefore analyzed twice, with strictTyping and with lenientTyping. The strict plan is used if
// it is valid, unless it gives a parameter too narrow an integer type (see takesFewerNumbers). Otherwise the lenient
// plan is used, provided that the chosen type loses nothing that another use needs (see keepsValue).

// typing is a way to give parameters their types.
type typing uint8

const (
	// plainTyping is for the later parts of a statement: the first use decides, and the others are casts.
	plainTyping typing = iota
	// lenientTyping analyzes WHERE before the select list, and analyzes each value of VALUES together with its target
	// column.
	lenientTyping
	// strictTyping follows PostgreSQL. A use that is analyzed before the parameter has a type must later need exactly
	// that type.
	strictTyping
)

// params are the types of $1, $2 …
type params struct {
	types []OID
	cast  bool // see Prepared.CastsParams

	typing   typing
	inferred map[int]bool // the parameters that had no type at their first use, by number
	repeated bool         // an inferred parameter has been used more than once
	open     int          // counts the uses that are open: see paramRef
}

func newParams(env Env) *params {
	return &params{types: slices.Clone(env.ParamTypes)}
}

// inBestTyping analyzes a part of a statement. For the first part, it chooses between the strict and the lenient
// typing.
func inBestTyping[T any](p *Planner, analyze func(*analyzer) (T, error)) (T, error) {
	if p.begun {
		return analyze(p.a)
	}
	p.begun, p.a.params.typing = true, lenientTyping
	defer func() { p.a.params.typing = plainTyping }()
	lenient, err := analyze(p.a)
	if used := p.a.params; !used.repeated && (err == nil || used.inferred == nil) {
		return lenient, err
	}
	second := newAnalyzer(p.a.env)
	second.codec, second.params.typing = p.a.codec, strictTyping
	strict, refusal := analyze(second)
	if refusal == nil && second.params.open == 0 && (err != nil || !second.params.takesFewerNumbers(p.a.params)) {
		p.a = second
		return strict, nil
	}
	return lenient, err
}

// takesFewerNumbers reports whether some parameter has an integer type in p, and a wider numeric type in the other set
// of parameters. For example, in SELECT $1 + 1 … WHERE entry_id > $1, PostgreSQL makes $1 an int4, and so refuses ids
// from 2^31 on.
func (p *params) takesFewerNumbers(other *params) bool {
	widths := []OID{datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.NumericOID, datum.Float4OID, datum.Float8OID}
	for i, t := range p.types[:min(len(p.types), len(other.types))] {
		if datum.IsInteger(t) && slices.Index(widths, t) < slices.Index(widths, other.types[i]) {
			return true
		}
	}
	return false
}

func (p *params) isStrict() bool { return p.typing == strictTyping }

func (p *params) typeOf(n int) OID {
	if t := p.types[n-1]; t != 0 {
		return t
	}
	return datum.UnknownOID
}

// use returns a new use of $n.
func (p *params) use(n int) (*paramRef, error) {
	if n < 1 || n > maxParams {
		return nil, pgerror.Newf(pgerrcode.UndefinedParameter, "there is no parameter $%d", n)
	}
	for len(p.types) < n {
		p.types = append(p.types, 0)
	}
	ref := &paramRef{params: p, number: n, open: p.typing == lenientTyping && p.inferred[n]}
	p.repeated = p.repeated || p.inferred[n]
	if p.typeOf(n) == datum.UnknownOID && p.typing != plainTyping {
		if p.inferred == nil {
			p.inferred = map[int]bool{}
		}
		p.inferred[n], ref.open = true, true
	}
	if ref.open {
		p.open++
	}
	return ref, nil
}

// anyType is like unknownToText for an argument that accepts any type. With strictTyping, a parameter without a type
// is an error there, as in PostgreSQL.
func (a *analyzer) anyType(e expr) (expr, error) {
	if a.params.isStrict() && isOpenParam(e) {
		return nil, pgerror.Newf(pgerrcode.IndeterminateDatatype, "could not determine data type of parameter %s", e)
	}
	return a.unknownToText(e)
}

// coerceOpen is coerceType for an open use of a parameter.
func (a *analyzer) coerceOpen(ref *paramRef, t OID, typmod int32, ctx overload.CastContext, at int32) (expr, error) {
	ref.open = false
	a.params.open--
	source := ref.typ()
	if a.params.isStrict() && source != datum.UnknownOID && source != t {
		return nil, errInconsistent(ref, source, t)
	}
	cast, err := a.coerceType(ref, t, typmod, ctx, at)
	if cast == nil || err != nil {
		return nil, err
	}
	if source != datum.UnknownOID && !keepsValue(source, cast.typ()) {
		return nil, errInconsistent(ref, source, cast.typ())
	}
	return cast, nil
}

// widthOrders lists types from narrow to wide. Parsing a text as a later type keeps all the information that an
// earlier type would keep.
var widthOrders = [][]OID{
	{datum.Int2OID, datum.Int4OID, datum.Int8OID, datum.Float8OID, datum.NumericOID},
	{datum.Float4OID, datum.Float8OID, datum.NumericOID},
	{datum.DateOID, datum.TimestampOID, datum.TimestamptzOID},
	{datum.JSONBOID, datum.JSONOID},
}

// keepsValue reports whether a parameter of the source type keeps all the information that a use with the target type
// needs. A driver converts the program's value to the parameter's type, so a date loses the time of day, and an
// integer loses the zeros of '007'.
func keepsValue(source, target OID) bool {
	from, to := cmp.Or(datum.ElemType(source), source), cmp.Or(datum.ElemType(target), target)
	if from == to || from == datum.TextOID || from == datum.VarcharOID || (datum.IsInteger(from) && datum.IsInteger(to)) {
		return true
	}
	return slices.ContainsFunc(widthOrders, func(order []OID) bool {
		return slices.Contains(order[:max(slices.Index(order, from), 0)], to)
	})
}

func errInconsistent(ref *paramRef, source, target OID) error {
	return pgerror.Newf(pgerrcode.AmbiguousParameter, "inconsistent types deduced for parameter %s", ref).
		WithDetail("%s versus %s", datum.TypeName(source), datum.TypeName(target)).
		WithHint("Give each use a parameter of its own.")
}

// finish returns the types of all parameters. It fails if no use of a parameter has given it a type.
func (p *params) finish() ([]OID, error) {
	for i, t := range p.types {
		if t == 0 || t == datum.UnknownOID {
			return nil, pgerror.Newf(pgerrcode.IndeterminateDatatype, "could not determine data type of parameter $%d", i+1)
		}
	}
	return p.types, nil
}

// IsParam reports whether expression i is a bare parameter, apart from the type modifier of its target.
func (e *Exprs) IsParam(i int) bool {
	arg := e.exprs[i]
	if m, ok := arg.(*modifier); ok && !m.explicit {
		arg = m.arg
	}
	_, is := arg.(*paramRef)
	return is
}
