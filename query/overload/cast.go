package overload

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// CastContext says how freely a value may be converted.
type CastContext uint8

const (
	ImplicitCast CastContext = iota
	AssignmentCast
	ExplicitCast
)

func castAllowed(c *pgdata.Cast, ctx CastContext) bool {
	switch c.Context {
	case 'i':
		return true
	case 'a':
		return ctx >= AssignmentCast
	}
	return ctx == ExplicitCast
}

// CastPath says by which means one type becomes another.
type CastPath uint8

const (
	noPath CastPath = iota
	samePath
	RelabelPath  // the same bytes under another name
	FunctionPath // a function of pg_cast
	ArrayPath    // element by element
	TextPath     // through the text form
)

// FindCastPath is PostgreSQL's find_coercion_pathway.
func FindCastPath(source, target OID, ctx CastContext) (CastPath, *pgdata.Cast) {
	if source == target {
		return samePath, nil
	}
	if c := pgdata.Load().Cast(uint32(source), uint32(target)); c != nil {
		if !castAllowed(c, ctx) {
			return noPath, nil
		}
		switch c.Method {
		case 'b':
			return RelabelPath, c
		case 'f':
			return FunctionPath, c
		}
		return TextPath, c
	}
	// oidvector and int2vector can be cast to arrays, but arrays cannot be cast to them.
	isVector := target == datum.OIDVectorOID || target == datum.Int2VectorOID
	if se, te := datum.ElemType(source), datum.ElemType(target); se != 0 && te != 0 && !isVector {
		if p, _ := FindCastPath(se, te, ctx); p == noPath {
			return noPath, nil
		}
		return ArrayPath, nil
	}
	if ctx >= AssignmentCast && datum.Category(target) == 'S' {
		return TextPath, nil
	}
	if ctx == ExplicitCast && datum.Category(source) == 'S' {
		return TextPath, nil
	}
	return noPath, nil
}

// CanCoerce says whether values of all sources may become values of the targets.
func CanCoerce(sources, targets []OID, ctx CastContext) bool {
	generic := false
	for i, source := range sources {
		target := targets[i]
		switch {
		case source == target, target == datum.AnyOID, source == datum.UnknownOID:
		case datum.IsPolymorphic(target):
			generic = true
		case source == datum.RecordOID && datum.Category(target) == 'C':
			return false
		default:
			if p, _ := FindCastPath(source, target, ctx); p == noPath {
				return false
			}
		}
	}
	if generic {
		_, ok := resolvePolymorphic(targets, sources, 0)
		return ok
	}
	return true
}

// CommonType is PostgreSQL's select_common_type. It returns the type to which all operands of a construct such as
// CASE, UNION or ARRAY are converted. The parameter what names the construct in the error message.
func CommonType(types []OID, what string, at int32) (OID, error) {
	common := types[0]
	for _, t := range types[1:] {
		switch {
		case t == datum.UnknownOID || t == common:
		case common == datum.UnknownOID:
			common = t
		case datum.Category(t) != datum.Category(common):
			return 0, pgerror.Newf(pgerrcode.DatatypeMismatch, "%s types %s and %s cannot be matched", what,
				datum.TypeName(common), datum.TypeName(t)).At(at)
		case !datum.Preferred(common) && CanCoerce([]OID{common}, []OID{t}, ImplicitCast) &&
			!CanCoerce([]OID{t}, []OID{common}, ImplicitCast):
			common = t
		}
	}
	if common == datum.UnknownOID {
		return datum.TextOID, nil
	}
	return common, nil
}
