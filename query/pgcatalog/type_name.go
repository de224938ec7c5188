package pgcatalog

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/syntax"
)

// Type resolves a type name of the parse tree to a type and its modifier.
func (cat Catalog) Type(n *pg_query.TypeName) (t OID, typmod int32, err error) {
	names := syntax.Names(n.Names)
	if n.PctType || n.Setof {
		return 0, -1, pgerror.Unsupported("type %s%%TYPE", strings.Join(names, ".")).At(n.Location)
	}
	if len(names) == 0 {
		return 0, -1, pgerror.Newf(pgerrcode.InternalError, "type without a name")
	}
	full := strings.Join(names, ".")
	schema, name, err := cat.qualified(names)
	if err != nil {
		return 0, -1, pgerror.At(err, n.Location)
	}
	if !inPgCatalog(schema) {
		name = schema + "." + name
	}
	isArray := len(n.ArrayBounds) > 0
	info := pgdata.Load().TypeByName(name)
	if info != nil {
		if typmod, err = readTypmod(info, n); err != nil {
			return 0, -1, err
		}
		t = OID(info.OID)
		if isArray {
			t = datum.ArrayType(t)
		}
	}
	if t == 0 {
		if isArray {
			full += "[]"
		}
		return 0, -1, pgerror.Newf(pgerrcode.UndefinedObject, "type \"%s\" does not exist", full).At(n.Location)
	}
	return t, typmod, nil
}

// RowType returns the relation that the name of a type refers to, or nil.
func (cat Catalog) RowType(n *pg_query.TypeName) *relation.Desc {
	schema, name, err := cat.qualified(syntax.Names(n.Names))
	if err != nil || n.Typmods != nil {
		return nil
	}
	if rel := cat.Relation(schema, name); rel != nil {
		return rel.Desc()
	}
	return nil
}

// intervalMasks are the values that the grammar produces as the first modifier of interval, one for each range of
// fields. They must be checked, because a client can pass any number there by quoting the type's name.
var intervalMasks = []int{0x7fff, 0x4, 0x2, 0x8, 0x400, 0x800, 0x1000, 0x6, 0x408, 0xc08, 0x1c08, 0xc00, 0x1c00, 0x1800}

// readTypmod reads the modifiers of varchar(n), numeric(p, s), timestamp(p) …
func readTypmod(info *pgdata.Type, n *pg_query.TypeName) (int32, error) {
	if len(n.Typmods) == 0 {
		return max(n.Typemod, -1), nil
	}
	if info.IsArray() && info.Modifiable { // as in _varchar(20), which means varchar(20)[]
		info = pgdata.Load().TypeByOID(info.Elem)
	}
	var mods []int
	for _, m := range n.Typmods {
		c := m.GetAConst()
		if c == nil || c.GetIval() == nil && c.Val != nil {
			return -1, pgerror.Newf(pgerrcode.SyntaxError, "type modifiers must be simple constants or identifiers").At(n.Location)
		}
		mods = append(mods, int(c.GetIval().GetIval()))
	}
	bad := func(format string, args ...any) (int32, error) {
		return -1, pgerror.Newf(pgerrcode.InvalidParameterValue, format, args...).At(n.Location)
	}
	switch t := OID(info.OID); t {
	case datum.VarcharOID, datum.BPCharOID:
		name := map[OID]string{datum.VarcharOID: "varchar", datum.BPCharOID: "char"}[t]
		if mods[0] < 1 {
			return bad("length for type %s must be at least 1", name)
		}
		if mods[0] > 10485760 {
			return bad("length for type %s cannot exceed 10485760", name)
		}
		return int32(mods[0]) + 4, nil
	case datum.NumericOID:
		if len(mods) > 2 {
			return bad("invalid NUMERIC type modifier")
		}
		if mods[0] < 1 || mods[0] > 1000 {
			return bad("NUMERIC precision %d must be between 1 and 1000", mods[0])
		}
		scale := 0
		if len(mods) > 1 {
			scale = mods[1]
		}
		if scale < -1000 || scale > 1000 {
			return bad("NUMERIC scale %d must be between -1000 and 1000", scale)
		}
		return int32(mods[0]<<16|scale&0x7ff) + 4, nil
	case datum.TimestampOID, datum.TimestamptzOID, datum.TimeOID:
		return int32(min(max(mods[0], 0), 6)), nil
	case datum.IntervalOID:
		if !slices.Contains(intervalMasks, mods[0]) {
			return bad("invalid INTERVAL type modifier")
		}
		return datum.IntervalTypmod(mods), nil
	}
	if !info.Modifiable {
		return -1, pgerror.Newf(pgerrcode.SyntaxError, "type modifier is not allowed for type \"%s\"", info.Name).At(n.Location)
	}
	return int32(mods[0]), nil
}
